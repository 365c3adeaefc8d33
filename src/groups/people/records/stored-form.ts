/**
 * Translates a device's records of its user and her groups between the form that the code works
 * with (`host.ts`) and their form on disk. Both a browser and an *always-on copy*, which is a
 * group's member in Node.js, call it on each read and write. So no other file knows these names:
 *
 * | in the code                                  | on disk                  |
 * | -------------------------------------------- | ------------------------ |
 * | a link's `roster`, if it has format 2        | `rosterTwo`              |
 * | a link's `seen`, beside such a roster        | `seenTwo`                |
 * | a forward's `roster` and `key`               | `last`                   |
 * | a storage's `leftLinks`                      | `keptByNewerRelease`     |
 * | a storage's `setAsideLinks`                  | `setAsideByNewerRelease` |
 * | a person's `keyrings`, after a lockout       | `keyringsOfNewerRelease` |
 *
 * The fields on the left mean this:
 *
 * - A *roster* is the signed announcement of a group's new link. A relay stores rosters as
 *   *segments*, and `seen` names those that the device has acted on.
 * - A *forward* is a place where the group's rosters were stored before it got another owner or
 *   other relays. A member who has been away still looks there, and the last roster there is her
 *   forwarding address. `key` is the key that has signed that roster.
 * - A *storage* holds the group's data from an earlier link. `leftLinks` marks the storage that the
 *   group goes on using. `setAsideLinks` marks a storage whose edits must not be sent.
 * - In a *lockout*, a person whose device was stolen gets a new keyring and new keys.
 *
 * Release 0.9.0 does not know these features, and would misread the fields under their usual names.
 * The names on disk were chosen to prevent that. They must not change, because release 0.10.0 reads
 * them. `../keyrings/keyring-format.ts` does the same job for the keyring at a relay.
 */
import type { Invite } from '../../../store/api/invite.ts'
import { withKeptStorage, type LeftStorage } from '../../../store/peer/left-links.ts'
import type { Roster } from '../formats/roster.ts'
import { rosterFrom, type StoredRoster } from '../formats/stored-roster.ts'
import type { KeyPair } from '../keys/person-key.ts'
import type { Forward, KnownGroup, LinkState, Membership, OwnPerson } from './host.ts'

interface StoredStorage extends Invite {
  readonly keptByNewerRelease?: readonly Invite[]
  readonly setAsideByNewerRelease?: readonly Invite[]
}

interface StoredLinkState extends Omit<LinkState, 'roster'> {
  readonly roster?: StoredRoster | undefined
  readonly rosterTwo?: Roster | undefined
  readonly seenTwo?: readonly string[] | undefined
}

interface StoredForward extends Omit<Forward, 'roster' | 'key'> {
  readonly roster?: StoredRoster
  readonly last?: { readonly roster: StoredRoster; readonly key: KeyPair }
}

interface StoredMembership extends Omit<Membership, 'link' | 'forwards'> {
  readonly link: StoredLinkState
  readonly forwards: readonly StoredForward[]
}

/** A group's record on disk. A browser's record has further fields, which pass unchanged. */
export type StoredGroup<Group extends KnownGroup = KnownGroup> = Omit<
  Group,
  'movingFrom' | 'membership'
> & {
  readonly movingFrom: readonly StoredStorage[]
  readonly membership?: StoredMembership
}

export type StoredPerson =
  | OwnPerson
  | (Omit<OwnPerson, 'keyrings'> & { readonly keyringsOfNewerRelease: OwnPerson['keyrings'] })

/**
 * Reads a group's record. Release 0.9.0 moved a group to a new link by copying its storage, and may
 * have stopped halfway. Its record then lists plain invites in `movingFrom`, of which
 * `withKeptStorage` makes one the storage that the group keeps.
 */
export function groupFrom<Group extends KnownGroup>(stored: StoredGroup<Group>): Group {
  const { movingFrom, membership } = stored
  const group = {
    ...stored,
    movingFrom: movingFrom.map(storageFrom),
    ...(membership && {
      membership: {
        ...membership,
        forwards: membership.forwards.map(forwardFrom),
        link: linkStateFrom(membership.link)
      }
    })
  }
  // The compiler cannot see that the two replaced fields make a `Group` again.
  return withKeptStorage(group as unknown as Group)
}

export function storedGroupOf<Group extends KnownGroup>(group: Group): StoredGroup<Group> {
  const { movingFrom, membership } = group
  return {
    ...group,
    movingFrom: movingFrom.map(storedStorageOf),
    ...(membership && {
      membership: {
        ...membership,
        forwards: membership.forwards.map(storedForwardOf),
        link: storedLinkStateOf(membership.link)
      }
    })
  }
}

export function personFrom(stored: StoredPerson): OwnPerson {
  if (!('keyringsOfNewerRelease' in stored)) return stored
  const { keyringsOfNewerRelease: keyrings, ...rest } = stored
  return { ...rest, keyrings }
}

export function storedPersonOf(person: OwnPerson): StoredPerson {
  const { keyrings, ...rest } = person
  const hasLockedOut = keyrings[0]?.replaces !== undefined
  return hasLockedOut ? { ...rest, keyringsOfNewerRelease: keyrings } : person
}

function storageFrom(stored: StoredStorage): LeftStorage {
  const { keptByNewerRelease: leftLinks, setAsideByNewerRelease: setAsideLinks, ...invite } = stored
  return { ...invite, ...(leftLinks && { leftLinks }), ...(setAsideLinks && { setAsideLinks }) }
}

function storedStorageOf({ leftLinks, setAsideLinks, ...invite }: LeftStorage): StoredStorage {
  return {
    ...invite,
    ...(leftLinks && { keptByNewerRelease: leftLinks }),
    ...(setAsideLinks && { setAsideByNewerRelease: setAsideLinks })
  }
}

function linkStateFrom(stored: StoredLinkState): LinkState {
  const { rosterTwo, roster = rosterTwo, seenTwo = [], ...link } = stored
  const seen = [...link.seen, ...seenTwo]
  return { ...link, seen, ...(roster && { roster: rosterFrom(rosterTwo ?? roster) }) }
}

function storedLinkStateOf(link: LinkState): StoredLinkState {
  const { roster, seen, ...rest } = link
  if (roster?.format !== 2) return link
  return { ...rest, seen: [], rosterTwo: roster, ...(seen.length > 0 && { seenTwo: seen }) }
}

function forwardFrom({ last, roster = last?.roster, ...forward }: StoredForward): Forward {
  return {
    ...forward,
    ...(roster && { roster: rosterFrom(roster) }),
    ...(last && { key: last.key })
  }
}

function storedForwardOf(forward: Forward): StoredForward {
  const { roster, key, ...rest } = forward
  return roster && key ? { ...rest, last: { roster, key } } : forward
}
