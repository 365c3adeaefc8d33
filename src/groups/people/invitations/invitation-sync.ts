/**
 * Reconciles the two places in which an invitation is stored. Its *register* is a compare-and-swap
 * document at a relay (`invitation-register.ts`). Its *entry* is in the *roster*, the owners'
 * signed list of the group's people (`../formats/invitation-list.ts`).
 *
 * Ada invites Ben by putting an *offer* of the group's link into the register. Ben replaces the
 * offer by his *claim*, but cannot sign a roster. So the next owner who is online lists him in the
 * roster. An invitation is *open* until it has an *ending*: used, withdrawn or expired. The table
 * shows what an owner does, and all of it is idempotent:
 *
 * | the entry is | the register has         | what an owner does                                |
 * | ------------ | ------------------------ | ------------------------------------------------- |
 * | open         | a claim                  | lists the guest, and ends the entry as used       |
 * | open         | an ending                | ends the entry                                    |
 * | open         | an old offer, or nothing | offers the current link, or ends an expired entry |
 * | ended        | an offer                 | writes the ending, as after a relay's restore     |
 *
 * `syncInvitations` does that under the current link. `withInvitations` does it as part of a change
 * of the link.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { pause } from '../../../store/support/pause.ts'
import { reasonOf } from '../../../store/support/text.ts'
import type { Directory } from '../cards/directory.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import {
  invitationEntriesIn,
  invitationMsMax,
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
  isOwnersKeyPersonal,
  ownersKeyOf,
  ownIdIn,
  rosterOf
} from '../records/membership.ts'
import { attemptsMax, busyError } from '../formats/register.ts'
import { personEntryOf, sealInSlices, type Plan } from '../rosters/roster-plan.ts'
import { amendRoster } from '../rosters/roster-sync.ts'
import {
  isEnding,
  listedIn,
  peopleIn,
  roleRanks,
  type Ending,
  type ListedPerson
} from '../formats/roster.ts'

/** What this file needs to know of a change of the link (`../owners/roster-change.ts`). */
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

/** Returns the group's invitations with their secrets, or none unless this person is an owner. */
export function invitationsOf(group: KnownGroup): readonly OwnedInvitation[] {
  if (invitationEntriesIn(rosterOf(group)).length === 0 || !isOwner(group)) return []
  return ownedInvitations(rosterOf(group), group.invite, ownersKeyOf(group))
}

/**
 * Brings one invitation's register up to date, and resolves to what has become of the invitation.
 * `wanted` ends an open invitation, unless a guest has claimed it first.
 */
export async function syncRegister(
  host: PeopleHost,
  group: KnownGroup,
  invitation: OwnedInvitation,
  wanted?: Ending
): Promise<Outcome> {
  // Callers sync all invitations at once, and deriving keys is slow. So the page gets a turn first.
  await pause(host.environment, 0)
  const register = new InvitationRegister(host, invitation)
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const reading = await register.readLeniently()
    const { document: found } = reading
    const hasExpired = register.nowMs >= invitation.expiresAtMs
    const ending = invitation.ending ?? wanted ?? (hasExpired ? 'expired' : undefined)
    const guest = claimantOf(found, invitation)
    // A claim stays in the register, since a page that has crashed must find its claim again.
    if (guest !== undefined)
      return isOpen(invitation) ? { invitation, ending: 'used', guest } : { invitation, ending }
    if (isEnding(found?.state)) return { invitation, ending: invitation.ending ?? found.state }
    // The register gets an offer if it is empty, or if this device's roster has replaced the
    // offered link. A link that merely differs is not enough: an owner whose device has missed the
    // latest link would then put an older link back.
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
 * Syncs the registers, and records their outcomes in the roster. `'open'` syncs only the open
 * invitations. `'all'` also syncs those that have ended, until the time of their expiry.
 */
export async function syncInvitations(
  host: PeopleHost,
  id: string,
  which: 'all' | 'open'
): Promise<void> {
  const group = await groupWithId(host, id)
  const all = invitationsOf(group)
  const ended =
    which === 'all'
      ? await unexpired(
          host,
          all.filter(each => !isOpen(each))
        )
      : []
  const due = [...all.filter(isOpen), ...ended]
  const results = await Promise.allSettled(due.map(each => syncRegister(host, group, each)))
  const outcomes = results.flatMap(result => (result.status === 'fulfilled' ? result.value : []))
  await recordOutcomes(host, group, outcomes)
  for (const result of results) if (result.status === 'rejected') throw result.reason
}

/**
 * Returns the invitations whose time is not over at their relay. One whose relay does not answer
 * is kept for the longest time that an invitation can have.
 */
async function unexpired(
  host: PeopleHost,
  invitations: readonly OwnedInvitation[]
): Promise<readonly OwnedInvitation[]> {
  const oneAtEachRelay = new Map(invitations.map(each => [each.relay, each]))
  const timeAt = async ([relay, each]: [string, OwnedInvitation]): Promise<[string, number]> => [
    relay,
    await new InvitationRegister(host, each)
      .fetchNowMs()
      .catch(() => host.environment.wallMs() - invitationMsMax)
  ]
  const nowMsAt = new Map(await Promise.all([...oneAtEachRelay].map(timeAt)))
  return invitations.filter(({ relay, expiresAtMs }) => (nowMsAt.get(relay) ?? 0) < expiresAtMs)
}

/** Records the outcomes by an *amendment*, which adds to the roster and keeps the link. */
export async function recordOutcomes(
  host: PeopleHost,
  { id }: KnownGroup,
  outcomes: readonly Outcome[]
): Promise<void> {
  const changed = outcomes.filter(({ invitation, ending }) => ending !== invitation.ending)
  if (changed.length === 0) return
  await amendRoster(host, id, async (latest, roster, ownersKey) => {
    // The outcomes may be stale. If another owner has listed Ben and then removed him meanwhile,
    // his claim must not list him again. So only an entry that is still open is changed.
    const recorded = changed.flatMap(outcome => {
      const entry = roster.invitations.find(each => each.id === outcome.invitation.id)
      if (entry === undefined || !isOpen(entry)) return []
      // A personal key is sealed for nobody else, so this guest waits for the next link.
      if (guestOf(outcome)?.role === 'owner' && isOwnersKeyPersonal(latest)) return []
      return { ...outcome, entry: { ...entry, ending: outcome.ending } }
    })
    // A guest who is listed already keeps her former ids, and the higher of her two roles.
    const listed = new Map(listedIn(roster, latest.invite).map(each => [each.id, each]))
    const guests = recorded
      .flatMap(outcome => guestOf(outcome) ?? [])
      .map(guest => ({ ...guest, formerIds: listed.get(guest.id)?.formerIds }))
    return {
      invitations: recorded.map(({ entry }) => entry),
      people: await sealInSlices(
        host.environment,
        guests.filter(guest => !isFormerId(guest.id, roster.people)),
        guest => personEntryOf(guest, latest.invite, ownersKey, host.environment)
      )
    }
  })
}

function guestOf({ invitation: { role, name }, guest }: Outcome): ListedPerson | undefined {
  return guest === undefined ? undefined : { id: guest, role, name }
}

/**
 * A person's id is a public key, which she replaces when she locks out a lost device. This is true
 * for such a replaced id.
 */
function isFormerId(id: string, people: readonly ListedPerson[]): boolean {
  return people.some(({ formerIds = [] }) => formerIds.includes(id))
}

/**
 * Completes the *plan*, the owner's decision about who gets the next link. It adds the guests who
 * have claimed an invitation, and the invitations that the next roster carries over. It runs after
 * the decision, because it depends on who stays an owner.
 */
export async function withInvitations(plan: Plan, context: LinkChange): Promise<Plan> {
  const { host, group } = context
  const all = invitationsOf(group)
  const outcomes = await Promise.all(
    all.filter(isOpen).map(each => outcomeFor(each, plan, context))
  )
  const carried = all.map(each => {
    const outcome = outcomes.find(({ invitation }) => invitation === each)
    return outcome?.ending === undefined ? each : { ...each, ending: outcome.ending }
  })
  // An ended invitation stays listed until it would have expired. If a relay is restored from a
  // backup with its offer, an owner then knows to end it again.
  const tombstones = (
    await unexpired(
      host,
      carried.filter(each => !isOpen(each))
    )
  ).slice(-openInvitationsMax)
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
  // If Ada removes or demotes Ben, an owner, his open invitations end. He may have kept their links,
  // and could come back by one. If he steps down by himself, a guest who has come keeps her role.
  const inviter = plan.people.find(({ id }) => id === invitation.inviter)
  const withdrawn: Outcome = { invitation, ending: 'withdrawn' }
  const staysOwner = inviter?.role === 'owner'
  if (!staysOwner && inviter?.id !== ownIdIn(group)) return withdrawn
  const outcome = await syncRegister(host, group, invitation).catch((cause: unknown): Outcome => {
    // An invitation that cannot be read must not stay open. Cy, who is being removed, may have
    // claimed it, and an owner's next visit would then list her again. So it is withdrawn if the
    // owner has said `force`, and otherwise the whole change fails.
    if (isForced) return withdrawn
    throw new StoreError(
      'ERR_MAILBOX',
      `Nothing was changed: an invitation cannot be read. Try again later, or give it up with force: true. ${reasonOf(cause)}`,
      { cause, details: { needsForce: true } }
    )
  })
  return staysOwner || outcome.ending !== undefined ? outcome : withdrawn
}

/**
 * Adds a guest to the planned people. She may be in the group already, since her device writes into
 * the group's list of people, the `directory`, as soon as it has the link. She then gets the higher
 * of her two roles, unless the owner's decision is about her.
 */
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
  // A decision removes or replaces the object of each person whom it is about, even if her role
  // stays. So if the plan still has the very same object, the decision is not about her.
  const isDecisionAboutHer = !decided.people.includes(before)
  if (planned === undefined || isDecisionAboutHer) return people
  const role = roleRanks[guest.role] > roleRanks[planned.role] ? guest.role : planned.role
  // A person can have several keys, each of which is an id of hers, and `mainId` is the one by
  // which the group knows her. If the roster lists her already, she keeps that id. Otherwise she is
  // listed under the key with which she has claimed the invitation.
  //
  // Say that Ben was removed, went on editing on his laptop, and is invited again. If his old key
  // were listed, the laptop could unseal the new link by itself, and would send those edits. As it
  // is, the laptop gets the link only from his *keyring*, the document that his devices share. The
  // keyring also tells it to hold those edits back.
  const id = peopleIn(rosterOf(group)).includes(mainId) ? mainId : guest.id
  const listed = { ...planned, id, role, name: planned.name ?? guest.name }
  return people.map(each => (each === planned ? listed : each))
}
