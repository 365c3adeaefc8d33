/**
 * Syncs a device with its person's *keyring*, the encrypted document through which her devices
 * share her name and her groups (`keyring.ts`). When Ada joins a group on her phone, this is how
 * the group reaches her laptop.
 *
 * Each relay stores the keyring in a compare-and-swap *register* (`../formats/register.ts`), which
 * is a mailbox whose newest segment, its *head*, holds the document. For each register, a sync:
 *
 * 1. reads the head, unless it has seen that head before,
 * 2. merges the document into the device's records,
 * 3. writes the merge back, if the device knew more.
 *
 * If nothing has changed, that takes one request to each relay. A keyring's *address* is its keys
 * and relays. A person adds a device by a *device link*, a URL with that address.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { deriveKey } from '../../../store/mailbox/format/key-derivation.ts'
import { utf8 } from '../../../store/support/text.ts'
import type { KeyringAddress, KeyringGroup, KnownGroup, PeopleHost } from '../records/host.ts'
import { lockedOutError } from '../rosters/missed-lockout.ts'
import { checkRoster } from '../rosters/roster-sync.ts'
import {
  isJoinedAnew,
  keyringOf,
  lacksLinkOf,
  mergeKeyrings,
  mergePerson,
  sharedPartOf,
  withKeyring
} from './keyring.ts'
import {
  isFromLockout,
  isStoredKeyring,
  keyringFrom,
  storedKeyringOf,
  type Keyring
} from './keyring-format.ts'
import { membershipOf, withSomeKey } from '../records/membership.ts'
import { finishMove, mustHold, mustNotHaveMoved } from './new-keyring.ts'
import { keyBytesOf } from '../keys/person-key.ts'
import { attemptsMax, busyError, fromAnyRelay, Register } from '../formats/register.ts'
import { hasSameJsonText, parsed } from '../../../dynamo/core/json-shapes.ts'

/**
 * A keyring is also stored at the relays of its person's groups. Each sync asks all of a keyring's
 * relays, so at most this many are taken from the groups.
 */
const groupRelaysMax = 4

/**
 * Returns the relays that store a keyring. The relays of its address are among them, because a
 * saved device link names those. But they may not last: once Ada's groups have moved to a new
 * relay, the old one may be switched off. So the keyring is also stored at the relays that her
 * groups use.
 */
export function keyringRelays(
  host: PeopleHost,
  address: KeyringAddress,
  groups: readonly KnownGroup[]
): readonly string[] {
  if (host.relays !== undefined) return host.relays
  const ofGroups = new Set(
    groups.flatMap(group => (membershipOf(group).link.isRemoved ? [] : group.invite.relays))
  )
  return [...new Set([...[...ofGroups].slice(0, groupRelaysMax), ...address.relays])]
}

/** A keyring's register at one relay. It reads and writes the stored form (`keyring-format.ts`). */
export interface KeyringRegister extends Pick<Register<Keyring>, 'read' | 'write'> {
  readonly relay: string
}

export function keyringRegisters(
  host: PeopleHost,
  address: KeyringAddress,
  groups: readonly KnownGroup[]
): readonly KeyringRegister[] {
  const { id, seed } = address
  const keys = {
    id,
    readKey: deriveKey(seed, 'dynamesh keyring 1', 'read'),
    signingKey: keyBytesOf(seed)
  }
  return keyringRelays(host, address, groups).map(relay => {
    const register = new Register(
      host.mailbox(relay, id),
      keys,
      text => parsed(text, isStoredKeyring),
      host.isSigned
    )
    return {
      relay,
      read: async seen => {
        const { document, ...reading } = await register.read(seen)
        return document === undefined ? reading : { ...reading, document: keyringFrom(document) }
      },
      write: (names, keyring, random) => register.write(names, storedKeyringOf(keyring), random)
    }
  })
}

/**
 * Merges the keyrings of all relays, and changes nothing. Resolves to `undefined` if a relay does
 * not answer or if none has a keyring, because a group may then be missing from the result.
 */
export async function readWholeKeyring(host: PeopleHost): Promise<Keyring | undefined> {
  const [person, groups] = await Promise.all([host.person.read(), host.groups.read()])
  const registers = person.keyrings.flatMap(address => keyringRegisters(host, address, groups))
  const readings = await Promise.all(registers.map(each => each.read([]))).catch(() => [])
  const keyrings = readings.flatMap(({ document }) => document ?? [])
  return keyrings.length === 0 ? undefined : keyrings.reduce(mergeKeyrings, keyringOf(person, []))
}

/** Resolves to true if a lockout is replacing the keys of these entries, or has replaced them. */
type IsRevoked = (host: PeopleHost, entries: readonly KeyringGroup[]) => Promise<boolean>

/**
 * Merges this device's groups with each register of the keyring. With `'if changed here'`, it asks
 * no relay unless the device has changed since the last sync. Rejects if no relay answers.
 */
export async function syncKeyring(
  host: PeopleHost,
  when: 'always' | 'if changed here',
  isRevoked: IsRevoked
): Promise<void> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    // After the theft of a device, the person changes to a new keyring in two writes
    // (`new-keyring.ts`). This does the second write, if a crash has come between them.
    await finishMove(host)
    const person = await host.person.read()
    if (person.keyrings.length === 0) return
    const groups = await host.groups.read()
    const hash = hashOf(keyringOf(person, groups))
    // `seenBefore` has the heads at the last sync. They count only while this device has not
    // changed since. Otherwise an unchanged head must be read too, in order to write the merge.
    const seenBefore = person.synced?.hash === hash ? person.synced.seen : undefined
    if (seenBefore !== undefined && when === 'if changed here') return
    const heads = await fromAnyRelay(
      host.environment,
      person.keyrings.flatMap(address =>
        keyringRegisters(host, address, groups).map(register =>
          syncRegister(host, address, register, seenBefore ?? [], isRevoked)
        )
      )
    )
    // Neither this device nor any register has changed since the last sync.
    if (heads.every(head => seenBefore?.includes(head))) return
    // If one register has changed this device, the other registers need that change too.
    if (hash !== hashOf(keyringOf(await host.person.read(), await host.groups.read()))) continue
    await host.person.update(latest => ({ ...latest, synced: { hash, seen: heads } }))
    return
  }
  throw busyError()
}

/** Merges in both directions, and resolves to the name of the register's newest segment. */
async function syncRegister(
  host: PeopleHost,
  address: KeyringAddress,
  register: KeyringRegister,
  seen: readonly string[],
  isRevoked: IsRevoked
): Promise<string> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const { names, isSeen, document } = await register.read(seen)
    const head = names.at(-1) ?? ''
    if (isSeen) return head
    const own = await mergeIntoDevice(host, address, document)
    const groups = await host.groups.read()
    // A relay may have lost the keyring, and then gets back at least what it had.
    const kept = document ?? sharedPartOf(own, groups)
    // Ada has locked her phone out, and has not linked this laptop again. So the thief still reads
    // this keyring, and must not find the link of a group that the laptop has joined since. A
    // keyring's first write is not checked, because no other device has that keyring yet.
    const isFirst = document === undefined && kept.groups.length === 0
    const hasNewLink = !isFirst && groups.some(group => lacksLinkOf(kept, group))
    const isWithheld = hasNewLink && (await isRevoked(host, [...kept.groups, ...own.groups]))
    if (isWithheld) host.warn('a new group stays on this device', lockedOutError())
    const merged = isWithheld ? kept : mergeKeyrings(kept, own)
    if (hasSameJsonText(merged, document)) return head
    const written = await register.write(names, merged, host.environment)
    if (written === undefined) continue
    // A group's *label* is the user's name for it, with a version number. If she has renamed a
    // group on this device, the written keyring has that label with the next version. Merging the
    // keyring back stores that version on the device too, so that her next rename gets a higher
    // one.
    await mergeIntoDevice(host, address, merged)
    return written
  }
  throw busyError()
}

/**
 * Merges a keyring into this device's records, and resolves to the device's own keyring after that.
 * A group without a key gets a key only after the merge, since another device may have made one.
 */
export async function mergeIntoDevice(
  host: PeopleHost,
  address: KeyringAddress,
  keyring: Keyring | undefined
): Promise<Keyring> {
  // In a *lockout*, a person whose device was stolen gets a new keyring and new keys. The thief can
  // still write the old keyring, and could pass it off as one from a lockout in order to plant a
  // new key of his own. So the document's claim to come from a lockout must agree with the address
  // that this device has stored.
  if (keyring !== undefined && keyring.isFromLockout !== isFromLockout(address))
    throw new StoreError('ERR_MAILBOX', 'A linked device has damaged the keyring. Lock it out.')
  // The caller writes the result into the keyring at `address`. If another tab has begun a lockout
  // meanwhile, that is the old keyring, which the thief can read, and the result would give him the
  // new keys. `mustHold` and `mustNotHaveMoved` throw in that case.
  const person = await host.person.update(own => {
    mustHold(own, address)
    return keyring ? mergePerson(own, keyring) : own
  })
  // If another device has joined a group anew, the roster tells whether this one was removed, and so
  // whether its edits may come along. A relay that is gone must not keep the keyring from working.
  for (const group of await host.groups.read())
    if (keyring?.groups.some(entry => isJoinedAnew(group, entry)))
      await checkRoster(host, group.id).catch(() => undefined)
  const groups = await host.groups.update(known => {
    mustNotHaveMoved(person, known)
    const merged = keyring ? withKeyring(known, keyring, person, host.environment) : known
    return merged.map(group => withSomeKey(group, host.environment))
  })
  return keyringOf(person, groups)
}

function hashOf(keyring: Keyring): string {
  return toHex(sha256(utf8(JSON.stringify(storedKeyringOf(keyring)))))
}
