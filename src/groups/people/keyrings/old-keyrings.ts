/**
 * Reads the *keyrings* that a lockout has dropped, until each of their relays has answered once.
 * A keyring lists the groups that a person's devices share (`keyring.ts`).
 *
 * Ada founds "Diary" on her phone, and loses it. Her laptop has no signal when she locks the phone
 * out, and must drop the old keyring all the same (`new-keyring.ts`). Only that keyring knows of
 * "Diary". So its address stays in `OwnPerson.unreadKeyrings`, and each visit asks again.
 *
 * Nothing here writes to an old keyring, since the thief reads it. He can also write it, and the
 * laptop has new keys by now. So a late read is no merge. It can only widen the lockout, by a group
 * or by an old key, and never moves a group that the laptop has.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { usesLink } from '../../../store/peer/left-links.ts'
import { fromAnyRelay } from '../formats/register.ts'
import { linkIdOf } from '../formats/roster.ts'
import type { Randomness } from '../keys/person-key.ts'
import type {
  KeyringGroup,
  KnownGroup,
  OwnPerson,
  PeopleHost,
  UnreadKeyring
} from '../records/host.ts'
import { adoptedKeys, withNewKey } from '../records/lockout-keys.ts'
import { membershipOf, withKeyState, withMembership } from '../records/membership.ts'
import { entryFor, isAhead, withEntry } from './keyring.ts'
import { groupsMax, type Keyring } from './keyring-format.ts'
import { keyringRegisters, keyringRelays, mergeIntoDevice } from './keyring-sync.ts'
import { finishMove } from './new-keyring.ts'

/**
 * Merges the keyrings a last time before they are dropped, and resolves to what is still unread.
 * The thief can overwrite a keyring with nonsense, so a failed read does not stop the lockout.
 */
export async function readBeforeDropping(host: PeopleHost): Promise<readonly UnreadKeyring[]> {
  await finishMove(host)
  // `declined` keeps the groups that this device has forgotten from coming back out of a keyring.
  // It is emptied, because the phone must be locked out of those groups too.
  const { keyrings } = await host.person.update(person => ({ ...person, declined: [] }))
  const groups = await host.groups.read()
  const dropped = droppedRelaysOf(host, groups)
  const remaining = keyrings.map(async address => {
    const relays = [...new Set([...keyringRelays(host, address, groups), ...dropped])]
    let unread: UnreadKeyring = { ...address, relays, isFound: false }
    const reads = keyringRegisters({ ...host, relays }, address, []).map(async register => {
      const { document } = await register.read([])
      if (document !== undefined) await mergeIntoDevice(host, address, document)
      return { relay: register.relay, hasKeyring: document !== undefined }
    })
    const answers = await fromAnyRelay(host.environment, reads).catch(() => [])
    for (const { relay } of answers.filter(({ hasKeyring }) => hasKeyring))
      unread = foundAt(relay, unread)
    // An empty relay counts as read only if another one has the keyring. Otherwise it may have lost
    // the keyring, which the phone puts back at its next visit.
    for (const { relay } of unread.isFound ? answers : []) unread = foundAt(relay, unread)
    return unread
  })
  return (await Promise.all(remaining)).filter(({ relays }) => relays.length > 0)
}

/**
 * Asks each relay that is still unread, and widens the lockout by what it has. Rejects if a relay
 * is away while no other has given its keyring, since nothing is then known of the phone's groups.
 */
export async function readOldKeyrings(host: PeopleHost): Promise<void> {
  const { unreadKeyrings = [] } = await host.person.read()
  if (unreadKeyrings.length === 0) return
  await finishMove(host)
  const dropped = droppedRelaysOf(host, await host.groups.read())
  // The app may have dropped or blocked a relay since the lockout has begun.
  const isAllowed = (relay: string): boolean =>
    host.relays === undefined || host.relays.includes(relay) || dropped.includes(relay)
  const failures = unreadKeyrings.map(async unread => {
    const relays = unread.relays.filter(isAllowed)
    const results = await Promise.allSettled(
      keyringRegisters({ ...host, relays }, unread, []).map(async register => {
        const { document } = await register.read([])
        if (document === undefined && !unread.isFound) return false
        if (document !== undefined) await widenLockout(host, document)
        await host.person.update(person => withRead(person, unread.id, register.relay))
        return true
      })
    )
    if (unread.isFound || results.some(each => each.status === 'fulfilled' && each.value)) return []
    const reasons = results.flatMap(each =>
      each.status === 'rejected' ? [each.reason as unknown] : []
    )
    // A keyring that the thief has spoiled stays unread, and must not keep the lockout from ending.
    return reasons.filter(error => !isStoreError(error) || error.code !== 'ERR_STORE_VERSION')
  })
  for (const failure of (await Promise.all(failures)).flat()) throw failure
}

function droppedRelaysOf(host: PeopleHost, groups: readonly KnownGroup[]): readonly string[] {
  return groups.flatMap(group => host.droppedRelays?.(group) ?? [])
}

function foundAt(relay: string, unread: UnreadKeyring): UnreadKeyring {
  return { ...unread, relays: unread.relays.filter(each => each !== relay), isFound: true }
}

function withRead(person: OwnPerson, id: string, relay: string): OwnPerson {
  const unread = (person.unreadKeyrings ?? [])
    .map(each => (each.id === id ? foundAt(relay, each) : each))
    .filter(({ relays }) => relays.length > 0)
  return { ...person, unreadKeyrings: unread.length > 0 ? unread : undefined }
}

/** Adds each group with its new key in one write, so a crash leaves none without a lockout. */
async function widenLockout(host: PeopleHost, keyring: Keyring): Promise<void> {
  const { declined } = await host.person.read()
  // She may have forgotten a group since the lockout has begun.
  const entries = keyring.groups.filter(({ keys }) => keys.some(({ id }) => !declined.includes(id)))
  await host.groups.update(known =>
    entries.reduce((groups, entry) => widenedBy(entry, groups, host.environment), known)
  )
}

function widenedBy(
  entry: KeyringGroup,
  groups: readonly KnownGroup[],
  random: Randomness
): readonly KnownGroup[] {
  // An entry's word on earlier links decides which groups are one, and which link wins. The thief
  // could claim that his link replaces a group of hers, and the new keyring would then move that
  // group's data to him. So a new record begins without such claims.
  const { invite, keys, lockout, label, isGuest, folders, roster } = entry
  const bare: KeyringGroup = {
    invite,
    keys: [...keys, ...(lockout?.newKeys ?? [])],
    label,
    isGuest,
    roster,
    former: [],
    replaced: [],
    copies: []
  }
  const isSame = (group: KnownGroup): boolean => entryFor(group, [entry, bare]) !== undefined
  if (groups.some(isSame))
    return groups.map(group => (isSame(group) ? withPhonesState(group, entry, random) : group))
  if (groups.length >= groupsMax || groups.some(group => usesLink(group, invite))) return groups
  const id = toHex(random.randomBytes(8))
  const added = { id, name: '', invite, movingFrom: [], ...(folders && { folders }) }
  return [...groups, withNewKey(withEntry(added, bare), random)]
}

/** Notes what the phone has in a group that this device has too: further keys, or a later link. */
function withPhonesState(group: KnownGroup, entry: KeyringGroup, random: Randomness): KnownGroup {
  const widened = withKeyState(group, adoptedKeys(entry, membershipOf(group), random))
  const due = widened === group ? group : withMembership(widened, { isLockoutDue: true })
  return isAhead(entry, group) ? withMembership(due, { lostLink: linkIdOf(entry.invite) }) : due
}
