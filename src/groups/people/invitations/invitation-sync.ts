/**
 * Keeps the two halves of each invitation in step: its register at a relay, where the guest claims it
 * (`invitation-register.ts`), and its entry in the owners' *roster* (`invitation-list.ts`). Any owner
 * does this work, and all of it is idempotent.
 *
 * | the roster says | the register has      | what an owner does                                   |
 * | --------------- | --------------------- | ---------------------------------------------------- |
 * | open            | a claim               | lists the guest, and ends the entry as used          |
 * | open            | an ending             | ends the entry                                       |
 * | open            | an old offer, nothing | offers the current link, or ends an expired entry    |
 * | ended           | an offer              | writes the ending, as after a relay's restore        |
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { pause } from '../../../store/support/pause.ts'
import { reasonOf } from '../../../store/support/text.ts'
import type { Directory } from '../cards/directory.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import {
  entriesIn,
  isOpen,
  openInvitationsMax,
  ownedInvitations,
  type OwnedInvitation
} from '../formats/invitation-list.ts'
import {
  claimantOf,
  InvitationRegister,
  isGenuineOffer,
  offerOf,
  type InvitationState
} from './invitation-register.ts'
import {
  groupWithId,
  isOwner,
  ownersKeyOf,
  rosterOf,
  rosterWithRolesOf
} from '../records/membership.ts'
import { attemptsMax, busyError } from '../formats/register.ts'
import { personEntryOf, sealInSlices, type Plan } from '../rosters/roster-plan.ts'
import { amendRoster } from '../rosters/roster-sync.ts'
import { isEnding, peopleIn, roleRanks, type Ending, type ListedPerson } from '../formats/roster.ts'

/** What this file needs to know of a change of the link (`roster-change.ts`). */
interface LinkChange {
  readonly host: PeopleHost
  readonly group: KnownGroup
  readonly directory: Directory
  readonly isForced: boolean
}

/** What has become of an invitation. It is still open if `ending` is missing. */
export interface Outcome {
  readonly invitation: OwnedInvitation
  readonly ending?: Ending | undefined
  /** The id of the person who has claimed it, while the roster does not say so yet. */
  readonly guest?: string
}

export function invitationsOf(group: KnownGroup): readonly OwnedInvitation[] {
  if (entriesIn(rosterOf(group)).length === 0 || !isOwner(group)) return []
  return ownedInvitations(rosterOf(group), group.invite, ownersKeyOf(group))
}

/**
 * Brings one invitation's register up to date, and resolves to what it says. `wanted` ends an open
 * invitation, unless a guest is quicker.
 */
export async function settle(
  host: PeopleHost,
  group: KnownGroup,
  invitation: OwnedInvitation,
  wanted?: Ending
): Promise<Outcome> {
  // Callers settle all invitations at once, so each derives its keys in a task of its own.
  await pause(host.environment, 0)
  const register = new InvitationRegister(host, invitation)
  const hasExpired = host.environment.wallMs() >= invitation.expiresAtMs
  const ending = invitation.ending ?? wanted ?? (hasExpired ? 'expired' : undefined)
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const reading = await register.readLeniently()
    const { document: found } = reading
    const guest = claimantOf(found, invitation)
    // A claim stays in the register, since a page that has crashed must find its claim again.
    if (guest !== undefined)
      return isOpen(invitation) ? { invitation, ending: 'used', guest } : { invitation, ending }
    if (isEnding(found?.state)) return { invitation, ending: invitation.ending ?? found.state }
    // Only an offer of an earlier link is renewed, so that a slow owner cannot undo a renewal.
    const isOutdated =
      reading.names.length === 0 ||
      (isGenuineOffer(found, invitation) && rosterOf(group)?.replaces.includes(found.link))
    if (ending === undefined && !isOutdated) return { invitation }
    const next: InvitationState = ending
      ? { format: 1, state: ending }
      : offerOf(invitation, group.invite, host.environment)
    if (await register.replace(reading, next)) return { invitation, ending }
  }
  throw busyError()
}

/**
 * Settles the invitations, and notes their outcomes in the roster. Resolves to true if a guest waits
 * for a role that only a new link can give her. `'open'` skips the tombstones.
 */
export async function tendInvitations(
  host: PeopleHost,
  id: string,
  which: 'all' | 'open'
): Promise<boolean> {
  const group = await groupWithId(host, id)
  const nowMs = host.environment.wallMs()
  const isDue = (each: OwnedInvitation): boolean =>
    isOpen(each) || (which === 'all' && nowMs < each.expiresAtMs)
  const due = invitationsOf(group).filter(isDue)
  const results = await Promise.allSettled(due.map(each => settle(host, group, each)))
  const outcomes = results.flatMap(result => (result.status === 'fulfilled' ? result.value : []))
  await noteOutcomes(host, group, outcomes)
  for (const result of results) if (result.status === 'rejected') throw result.reason
  return outcomes.some(outcome => needsNewLink(outcome, group))
}

/** A new owner needs a new owners' key, and an amendment cannot change the entry of a listed person. */
function needsNewLink({ invitation, guest }: Outcome, group: KnownGroup): boolean {
  if (guest === undefined) return false
  const listed = rosterWithRolesOf(group)?.people.find(({ id }) => id === guest)
  if (listed === undefined) return invitation.role === 'owner'
  return roleRanks[listed.role] < roleRanks[invitation.role]
}

/** Amends the roster by the outcomes that need no new link. */
export async function noteOutcomes(
  host: PeopleHost,
  { id }: KnownGroup,
  outcomes: readonly Outcome[]
): Promise<void> {
  const news = outcomes.filter(({ invitation, ending }) => ending !== invitation.ending)
  if (news.length === 0) return
  await amendRoster(host, id, async (latest, roster) => {
    // Another owner may have ended an entry meanwhile, and have removed its guest.
    const noted = news.flatMap(outcome => {
      const entry = roster.invitations.find(each => each.id === outcome.invitation.id)
      if (entry === undefined || !isOpen(entry) || needsNewLink(outcome, latest)) return []
      return { ...outcome, entry: { ...entry, ending: outcome.ending } }
    })
    const guests = noted.flatMap(outcome => guestOf(outcome) ?? [])
    return {
      invitations: noted.map(({ entry }) => entry),
      people: await sealInSlices(
        host.environment,
        guests.filter(guest => !isFormerId(guest.id, roster.people)),
        guest => personEntryOf(guest, latest.invite, host.environment)
      )
    }
  })
}

function guestOf({ invitation: { role, name }, guest }: Outcome): ListedPerson | undefined {
  return guest === undefined ? undefined : { id: guest, role, name }
}

function isFormerId(id: string, people: readonly ListedPerson[]): boolean {
  return people.some(({ formerIds = [] }) => formerIds.includes(id))
}

/**
 * Completes the plan of a new link by the guests who have come, and by the invitations to carry over.
 * It runs after the owner's decision, because that decision ends the invitations of whoever is no
 * owner any more: she may have kept their links.
 */
export async function withInvitations(plan: Plan, context: LinkChange): Promise<Plan> {
  const { host, group } = context
  const all = invitationsOf(group)
  const outcomes = await Promise.all(
    all.filter(isOpen).map(each => outcomeFor(each, plan, context))
  )
  const nowMs = host.environment.wallMs()
  const carried = all
    .map(each => {
      const outcome = outcomes.find(({ invitation }) => invitation === each)
      return outcome?.ending === undefined ? each : { ...each, ending: outcome.ending }
    })
    .filter(each => isOpen(each) || nowMs < each.expiresAtMs)
  const tombstones = carried.filter(each => !isOpen(each)).slice(-openInvitationsMax)
  const guests = outcomes.flatMap(outcome => guestOf(outcome) ?? [])
  return {
    ...plan,
    people: guests.reduce((people, guest) => withGuest(people, guest, plan, context), plan.people),
    invitations: [...tombstones, ...carried.filter(isOpen)]
  }
}

async function outcomeFor(
  invitation: OwnedInvitation,
  plan: Plan,
  { host, group, isForced }: LinkChange
): Promise<Outcome> {
  const staysOwner = plan.people.some(
    ({ id, role }) => id === invitation.inviter && role === 'owner'
  )
  if (!staysOwner) return { invitation, ending: 'withdrawn' }
  return settle(host, group, invitation).catch((cause: unknown): Outcome => {
    // An unread claim may be that of the very person who is being removed, so it must not be left
    // for later.
    if (isForced) return { invitation, ending: 'withdrawn' }
    throw new StoreError(
      'ERR_MAILBOX',
      `Nothing was changed: an invitation cannot be read. Try again later, or give it up with force: true. ${reasonOf(cause)}`,
      { cause, details: { needsForce: true } }
    )
  })
}

/** Lists a guest, unless the owner has just removed her or has given her a role. */
function withGuest(
  people: readonly ListedPerson[],
  guest: ListedPerson,
  decided: Plan,
  { group, directory }: LinkChange
): readonly ListedPerson[] {
  if (isFormerId(guest.id, people)) return people
  const mainId = directory.mainIdOf(guest.id)
  const before = directory.people.find(({ id }) => id === mainId)
  if (before === undefined) return [...people, guest]
  const planned = people.find(({ id }) => id === mainId)
  // A decision replaces the entry of each person whom it is about, also if her role stays the same.
  if (planned === undefined || !decided.people.includes(before)) return people
  const role = roleRanks[guest.role] > roleRanks[planned.role] ? guest.role : planned.role
  // A person who comes back is listed under the key of her claim. Her other devices get that key
  // only together with the news that their unsent edits must be set aside.
  const id = peopleIn(rosterOf(group)).includes(mainId) ? mainId : guest.id
  const listed = { ...planned, id, role, name: planned.name ?? guest.name }
  return people.map(each => (each === planned ? listed : each))
}
