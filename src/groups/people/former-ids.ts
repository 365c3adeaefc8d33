/**
 * Keeps a person from being listed twice after she leaves a group and joins it again.
 *
 * Ben *forgets* a group, which deletes it from his phone together with his private key. When he
 * rejoins, he gets a new id. So before the key goes, his phone signs a *farewell*, a statement that
 * retires the old id (`keys/farewell.ts`). When he is back, his *card*, his entry in the group's
 * list of people, publishes the farewell.
 *
 * But Ben's laptop may still use the old id. If that id were retired, the laptop would not be given
 * the group's next link. So the farewell is held back until his *keyring*, through which his
 * devices share their keys, no longer has that key.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import type { Invite } from '../../store/api/invite.ts'
import { utf8 } from '../../store/support/text.ts'
import { farewellOf, farewellsPerCardMax, type Farewell } from './keys/farewell.ts'
import type { FormerId, KnownGroup, OwnPerson, PeopleHost } from './records/host.ts'
import type { Keyring } from './keyrings/keyring-format.ts'
import { readWholeKeyring } from './keyrings/keyring-sync.ts'
import { isUnlistedViewer, membershipOf } from './records/membership.ts'

/** Each visit reads the person's record, so the record keeps only the latest ids. */
const formerIdsMax = 100

/** Remembers the person's ids in a group that this device is about to forget. */
export function withFormerIds(person: OwnPerson, group: KnownGroup): OwnPerson {
  // She has only opened a read-only link, so the group lists no id of hers.
  if (isUnlistedViewer(group)) return person
  const origin = originOf(group.invite)
  const { keys, linkedCopies } = membershipOf(group)
  const added = keys.slice(0, farewellsPerCardMax).map(key => ({
    ...farewellOf(key),
    origin,
    mayBeInUse: person.keyrings.length > 0,
    ...(linkedCopies && { linkedCopies })
  }))
  const others = (person.formerIds ?? []).filter(({ id }) => !hasKey(group, id))
  return { ...person, formerIds: [...others, ...added].slice(-formerIdsMax) }
}

/** Returns the farewells for the person's card: those of the ids that none of her devices has. */
export function farewellsIn(group: KnownGroup, person: OwnPerson): readonly Farewell[] {
  return formerIdsIn(group, person)
    .filter(({ mayBeInUse }) => !mayBeInUse)
    .slice(-farewellsPerCardMax)
    .map(({ id, signature }) => ({ id, signature }))
}

/**
 * Asks the keyring which former ids in a group no linked device has any more. Resolves to true if
 * it has found such an id, so that the person's card must be written again.
 */
export async function releaseFormerIds(host: PeopleHost, group: KnownGroup): Promise<boolean> {
  const unsure = formerIdsIn(group, await host.person.read()).filter(each => each.mayBeInUse)
  if (unsure.length === 0) return false
  const keyring = await readWholeKeyring(host)
  if (keyring === undefined) return false
  const used = new Set(keyring.groups.flatMap(({ keys }) => keys.map(({ id }) => id)))
  const unused = unsure
    .filter(each => !used.has(each.id) && !isOnSilentDevice(each, keyring))
    .map(({ id }) => id)
  if (unused.length === 0) return false
  await host.person.update(person => ({
    ...person,
    formerIds: (person.formerIds ?? []).map(each =>
      unused.includes(each.id) ? { ...each, mayBeInUse: false } : each
    )
  }))
  return true
}

/**
 * True if a linked device had this key, and has not said that it has forgotten the group. After a
 * relay was emptied, the keyring lacks Ben's laptop until that is opened again.
 */
export function isOnSilentDevice({ linkedCopies = [] }: FormerId, keyring: Keyring): boolean {
  return linkedCopies.some(copy => !keyring.forgotten.includes(copy))
}

/** An id is not a former id while the group has its key, which a keyring can bring back. */
function formerIdsIn(group: KnownGroup, { formerIds = [] }: OwnPerson): readonly FormerId[] {
  if (formerIds.length === 0) return []
  const origin = originOf(group.invite)
  return formerIds.filter(each => each.origin === origin && !hasKey(group, each.id))
}

function hasKey(group: KnownGroup, id: string): boolean {
  return membershipOf(group).keys.some(key => key.id === id)
}

/**
 * Identifies a group across changes of its link, by a hash of its first cluster name. The name
 * itself is not kept, because it would let a device that has left read the group's rosters.
 */
function originOf({ firstCluster, cluster }: Invite): string {
  return toHex(sha256(utf8(`dynamesh left group 1 ${firstCluster ?? cluster}`)).subarray(0, 16))
}
