/**
 * The owner's side of a lockout (`lockout.ts`). Ada's phone was stolen, and she has asked to be
 * listed under a new key. This file changes the *plan*, the list of people from which the group's
 * next signed roster is made, so that her new id takes the place of her old ids.
 *
 * It has two kinds of evidence. The request is signed by each old key, so its `oldIds` are proven.
 * A *card*, a device's entry in the group's list of people, can be written by any member, and so by
 * the thief. So a card can get a member dropped, but never decides a role or drops an owner.
 */
import { isSuccessor } from '../cards/directory.ts'
import type { Card, KnownGroup, LockoutRequest } from '../records/host.ts'
import type { ChangeContext, Decide } from '../rosters/decision.ts'
import { linkIdOf, listedIn, peopleIn, type ListedPerson } from '../formats/roster.ts'
import type { Plan } from '../rosters/roster-plan.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { knownRequests, presentIdsOf } from '../records/lockout-request.ts'
import { roleOf, rosterOf } from '../records/membership.ts'

type Request = Omit<LockoutRequest, 'signatures'>

/** The decision behind `confirmLockout`. A request's id is the id of its new key. */
export function confirming(lockoutId: string): Decide {
  return (plan, context) => {
    // A call that is repeated after a failure finds the request granted.
    if (plan.people.some(({ id, formerIds = [] }) => id === lockoutId && formerIds.length > 0))
      return undefined
    const request = knownRequests(context.group).find(({ newId }) => newId === lockoutId)
    const granted = request && planGranting(request, plan, context)
    if (granted !== undefined) return granted
    throw new StoreError(
      'ERR_NOT_FOUND',
      "No such request waits. Take an id from the lockouts of the group's people."
    )
  }
}

/**
 * Returns the plan with the new id in place of the old ones. Returns `undefined` if no old id is in
 * the group any more, as after Ada's removal.
 */
export function planGranting(
  request: Request,
  plan: Plan,
  context: ChangeContext
): Plan | undefined {
  const { group, directory } = context
  const presentIds = presentIdsOf(request, group, directory.cards)
  // `presentIds` are those of her old ids that still belong to the group, with the highest role
  // first. The new id gets the role and the name of that first one.
  const [mainId] = presentIds
  if (mainId === undefined) return undefined
  const staying = peopleWhoStay(request, plan, idsLinkedByCards(presentIds, context))
  const successor: ListedPerson = {
    id: request.newId,
    ...roleAndNameOf(mainId, group),
    formerIds: formerIdsOf(request, presentIds, group, staying)
  }
  // She keeps her position in the list.
  const position = plan.people.findIndex(({ id }) => id === directory.mainIdOf(mainId))
  return { ...plan, people: staying.toSpliced(Math.max(0, position), 0, successor) }
}

/**
 * Returns the ids under which the thief may be hiding. A person can have several keys, and is
 * listed under one of them, her *main id*. With Ada's old key, the thief can write a card that
 * makes a fresh key of his own her main id (`sameAs`), or that retires her id in favour of that key
 * (a *farewell*). He would then get the next link under the fresh key.
 */
function idsLinkedByCards(
  oldIds: readonly string[],
  { group, directory }: ChangeContext
): readonly string[] {
  const link = linkIdOf(group.invite)
  const listed = peopleIn(rosterOf(group))
  const retiresOldId = (card: Card): boolean =>
    card.link === link && (card.farewells ?? []).some(({ id }) => oldIds.includes(id))
  // `byFarewell` are the keys that claim to succeed Ada. A key that the roster lists is left out,
  // because the thief could write the farewell onto a card in Ben's name, to get Ben dropped.
  const byFarewell = directory.cards
    .filter(retiresOldId)
    .map(({ person }) => person)
    .filter(id => !listed.includes(id) && isSuccessor(id, directory))
  return [...oldIds.map(directory.mainIdOf), ...byFarewell]
}

/**
 * Returns the plan's people without the ids that have signed the request, and without `linkedIds`,
 * under which the thief may be hiding. An owner is dropped only if her own key has signed.
 * Otherwise the thief could link Ada's id to Ben, the owner, and have Ben drop himself.
 */
function peopleWhoStay(
  { newId, oldIds }: Request,
  plan: Plan,
  linkedIds: readonly string[]
): readonly ListedPerson[] {
  const hasSigned = (id: string): boolean => id === newId || oldIds.includes(id)
  return plan.people.filter(
    ({ id, role }) => !hasSigned(id) && (role === 'owner' || !linkedIds.includes(id))
  )
}

/**
 * Takes the role from the signed roster, and never from an id that a card links to this one.
 * Otherwise Ada could link her id to the owner's, ask for a lockout, and become an owner.
 */
function roleAndNameOf(id: string, group: KnownGroup): Pick<ListedPerson, 'role' | 'name'> {
  return {
    role: roleOf(group, id) ?? 'member',
    name: rosterEntriesOf(group).find(entry => entry.id === id)?.name
  }
}

/**
 * Returns the ids that Ada had before this lockout and her earlier ones. The roster lists them so
 * that her old edits still show her name. If there are too many, the roster keeps only the last
 * ones. So the request's ids come last, and in reverse, because its first id is her main one and
 * must not be cut off. An id that the roster lists as a former id of somebody else is left out.
 */
function formerIdsOf(
  { oldIds }: Request,
  presentIds: readonly string[],
  group: KnownGroup,
  staying: readonly ListedPerson[]
): readonly string[] {
  const earlier = rosterEntriesOf(group)
    .filter(({ id }) => presentIds.includes(id))
    .flatMap(({ formerIds = [] }) => formerIds)
  const ofOthers = staying.flatMap(({ formerIds = [] }) => formerIds)
  return [...new Set([...earlier, ...oldIds.toReversed()])].filter(id => !ofOthers.includes(id))
}

function rosterEntriesOf(group: KnownGroup): readonly ListedPerson[] {
  const roster = rosterOf(group)
  return roster === undefined ? [] : listedIn(roster, group.invite)
}
