/**
 * Validates a *keyring*, the document through which a person's devices share her groups, and
 * translates between its form at a relay and the `Keyring` that the code works with (`keyring.ts`).
 *
 * A keyring has one *entry* for each group, with the group's link, her keys in it, and the owner's
 * signed announcement of that link (the *roster*). When she loses a device, a *lockout* gives her
 * new keys and a new keyring, which the lost device cannot open.
 *
 * The stored document has a number `format`, which follows from its content:
 *
 * | format | the keyring                                                              |
 * | ------ | ------------------------------------------------------------------------ |
 * | 2      | was made by a lockout, after its person had lost a device                |
 * | 3      | has an entry with `abandoned` links, which she had before a removal      |
 * | 1      | is any other                                                             |
 *
 * The first row that applies decides, so a keyring from a lockout always has format 2. The edits
 * that she has made under an abandoned link must not reach the group if she is invited again.
 *
 * The numbers protect devices that still run release 0.9.0. That release would misread a keyring of
 * format 2 or 3. A number other than 1 makes it fail instead. It would also misread a roster of
 * format 2, so such a roster is stored in the field `rosterTwo`, where it does not look. Neither
 * the numbers nor that name may change, because release 0.10.0 reads them.
 */
import type { Invite } from '../../../store/api/invite.ts'
import { checkedInvite } from '../../../store/engine/invite/invite.ts'
import type { KeyringAddress, KeyringGroup, OwnPerson } from '../records/host.ts'
import { foldersMax } from '../records/folders.ts'
import { keysMax } from '../records/membership.ts'
import { isKey } from '../keys/person-key.ts'
import {
  historyMax,
  isRelays,
  isRoster,
  linkIdOf,
  nameLengthMax,
  type Roster
} from '../formats/roster.ts'
import { isRosterOne, rosterFrom, type StoredRoster } from '../formats/stored-roster.ts'
import {
  isCount,
  listOf,
  objectOf,
  optional,
  textUpTo,
  type Check
} from '../../../dynamo/core/json-shapes.ts'

export const keyringsMax = 8
export const forgottenMax = 4000
export const replacedKeyringsMax = 256
export const groupsMax = 1000
export const copiesMax = 64

/** What a person's devices share: her name, her groups, and the addresses of her keyrings. */
export interface Keyring extends Pick<OwnPerson, 'name' | 'keyrings' | 'forgotten'> {
  /** True if a lockout has made this keyring, so that the lost device cannot open it. */
  readonly isFromLockout: boolean
  readonly groups: readonly KeyringGroup[]
}

interface StoredEntry extends Omit<KeyringGroup, 'roster'> {
  readonly roster?: StoredRoster | undefined
  readonly rosterTwo?: Roster | undefined
}

export interface StoredKeyring extends Omit<Keyring, 'isFromLockout' | 'groups'> {
  readonly format: 1 | 2 | 3
  readonly groups: readonly StoredEntry[]
}

/** Throws for an invalid invite, so whoever validates a keyring must catch that error. */
const isInvite = (value: unknown): value is Invite =>
  checkedInvite('A keyring', value as Invite).replicas === 'all'

const isKeyPairs = listOf(objectOf({ id: isKey, seed: isKey }), keysMax)

const hasKeyringFields: Check<StoredKeyring> = objectOf<StoredKeyring>({
  format: (value): value is 1 | 2 | 3 => value === 1 || value === 2 || value === 3,
  name: objectOf({ text: textUpTo(nameLengthMax), version: isCount }),
  keyrings: listOf(
    objectOf<KeyringAddress>({
      id: isKey,
      seed: isKey,
      relays: isRelays,
      replaces: optional(listOf(isKey, replacedKeyringsMax))
    }),
    keyringsMax
  ),
  forgotten: listOf(textUpTo(64), forgottenMax),
  groups: listOf(
    objectOf<StoredEntry>({
      invite: isInvite,
      keys: isKeyPairs,
      lockout: optional(objectOf({ newKeys: isKeyPairs, strays: isKeyPairs })),
      retired: optional(listOf(isKey, historyMax)),
      former: listOf(textUpTo(64), historyMax),
      abandoned: optional(listOf(textUpTo(64), historyMax)),
      replaced: listOf(textUpTo(128), historyMax),
      copies: listOf(textUpTo(64), copiesMax),
      folders: optional(listOf(textUpTo(512), foldersMax)),
      label: objectOf({ text: textUpTo(1000), version: isCount }),
      isGuest: optional((value): value is true => value === true),
      roster: optional(isRosterOne),
      rosterTwo: optional(isRoster)
    }),
    groupsMax
  )
})

/**
 * Validates a document from a relay. Only a keyring of format 2 may have the fields that a lockout
 * sets: `replaces` in an address, and `lockout` or `retired` in an entry.
 *
 * Say that Eve has stolen Ada's phone. She can still write Ada's old keyring, and could use those
 * fields to plant a key of her own as Ada's new one. Marking the old keyring as format 2 does not
 * help her: `keyring-sync.ts` accepts that format only at an address which the reading device knows
 * to come from a lockout.
 */
export function isStoredKeyring(value: unknown): value is StoredKeyring {
  if (!hasKeyringFields(value)) return false
  if (value.format === 2) return true
  const speaksOfLockout = ({ lockout, retired }: StoredEntry): boolean =>
    Boolean(lockout ?? retired)
  return !value.keyrings.some(isFromLockout) && !value.groups.some(speaksOfLockout)
}

/** True if a lockout has made the keyring at this address. */
export function isFromLockout(address: KeyringAddress | undefined): boolean {
  return address?.replaces !== undefined
}

export function keyringFrom({ format, groups, ...person }: StoredKeyring): Keyring {
  return { ...person, isFromLockout: format === 2, groups: groups.map(entryFrom) }
}

export function storedKeyringOf(keyring: Keyring): StoredKeyring {
  const { isFromLockout: _isFromLockout, groups, ...person } = keyring
  return { format: formatOf(keyring), ...person, groups: groups.map(storedEntryOf) }
}

function formatOf(keyring: Keyring): StoredKeyring['format'] {
  if (keyring.isFromLockout) return 2
  return keyring.groups.some(({ abandoned }) => abandoned !== undefined) ? 3 : 1
}

/**
 * Drops a `rosterTwo` of another link. Release 0.9.0 leaves one behind when it changes an entry's
 * link, because it keeps the fields that it does not know.
 */
function entryFrom({ roster, rosterTwo, ...entry }: StoredEntry): KeyringGroup {
  const isCurrent = rosterTwo !== undefined && rosterTwo.link === linkIdOf(entry.invite)
  const stored = isCurrent ? rosterTwo : roster
  return stored ? { ...entry, roster: rosterFrom(stored) } : entry
}

function storedEntryOf(entry: KeyringGroup): StoredEntry {
  const { roster, ...rest } = entry
  return roster?.format === 2 ? { ...rest, rosterTwo: roster } : entry
}
