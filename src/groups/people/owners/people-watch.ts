/**
 * Lets an owner's device remember who has come and who has left.
 *
 * Cy joins by writing a *card* into the group's data, and any member can delete that card. If Ben
 * did, the next link would leave Cy out. So as soon as Ada's device sees the card, it notes Cy in its
 * own record of the group. It then lists her by an *amendment* of the roster, which keeps the link,
 * so that the other owners and Ada's other devices know of Cy too.
 */
import { backoffMs } from '../../../dynamo/core/backoff.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { RangeEntry } from '../../../store/api/requests.ts'
import { cell, until, type Live } from '../../../store/support/live.ts'
import { pause } from '../../../store/support/pause.ts'
import { answerBackoff, watchItems } from '../cards/card-watch.ts'
import {
  currentEntries,
  farewellCardOf,
  isSuccessor,
  writeCard,
  type Directory
} from '../cards/directory.ts'
import { readFarewells } from '../cards/farewell-register.ts'
import { believedPeople, readDirectory } from '../cards/signed-cards.ts'
import { linkIdOf, peopleIn, peopleMax } from '../formats/roster.ts'
import { syncInvitations } from '../invitations/invitation-sync.ts'
import { needsNewLink } from '../invitations/inviting.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import {
  groupWithId,
  isOwner,
  membershipOf,
  roleOf,
  rosterOf,
  updateGroup,
  withLinkState
} from '../records/membership.ts'
import type { Decide } from '../rosters/decision.ts'
import { logOf } from '../rosters/roster-log.ts'
import { personEntryOf, sealInSlices } from '../rosters/roster-plan.ts'
import { amendRoster } from '../rosters/roster-sync.ts'

/**
 * Members can refill an emptied relay only while the log of rosters is within its bounds
 * (`../formats/register.ts`). So newcomers are listed only into about the first half of it.
 */
const listingLogMax = { segments: 50, characters: 2 ** 19 } as const

export interface PeopleWatch {
  readonly host: PeopleHost
  /** The group as it was when the peer started. */
  readonly group: KnownGroup
  readonly peer: Peer
  /** Is true while the roster counts as checked, and so while a relay answers. */
  readonly isOnline: Live<boolean>
  readonly isChanging: () => boolean
  readonly change: (decide: Decide) => Promise<void>
}

/** Runs beside an owner's peer, until `stopped` aborts or the group has another link. */
export async function watchPeople(watch: PeopleWatch, stopped: AbortSignal): Promise<void> {
  const { host, group: started, peer } = watch
  const ended = new AbortController()
  const signal = AbortSignal.any([stopped, ended.signal])
  const changes = cell(0)
  const actions = actOnChanges(watch, changes, signal)
  try {
    for await (const entries of watchItems(peer, `${linkIdOf(started.invite)} `, signal)) {
      const group = await groupWithId(host, started.id)
      if (group.invite.cluster !== started.invite.cluster) return
      await notePeople(host, group, entries)
      changes.set(changes.snapshot() + 1)
    }
  } finally {
    ended.abort()
    await actions
  }
}

/** Does the work that needs a relay, and repeats it after a failure. It never rejects. */
async function actOnChanges(
  watch: PeopleWatch,
  changes: Live<number>,
  signal: AbortSignal
): Promise<void> {
  const { host, peer } = watch
  for (let handled = 0, turn = 1; ; turn++) {
    await until(changes, count => count > handled, signal)
    await until(watch.isOnline, isOnline => isOnline, signal)
    if (signal.aborted) return
    const count = changes.snapshot()
    try {
      const group = await groupWithId(host, watch.group.id)
      if (group.invite.cluster !== watch.group.invite.cluster || !isOwner(group)) return
      // A change of the link lists everybody by itself, and an amendment would only make it retry.
      if (!watch.isChanging()) {
        await listNewcomers(host, group, await currentEntries(peer, group))
        if (handled === 0) await publishFarewells(host, group, peer)
        await dropLeftOwners(watch)
        handled = count
      }
    } catch (error) {
      if (!signal.aborted) host.warn("an owner's list of people is not up to date yet", error)
    }
    await pause(host.environment, backoffMs(turn, answerBackoff), signal)
  }
}

/** Adds the newcomers and the leavers that `entries` show to the device's record. */
export async function notePeople(
  host: PeopleHost,
  group: KnownGroup,
  entries: readonly RangeEntry[]
): Promise<void> {
  const { memberIds, leavers, isFlooded } = await readDirectory(host, group, entries)
  const { seenPeople = [], seenLeavers = [] } = membershipOf(group).link
  const known = new Set([...peopleIn(rosterOf(group)), ...seenPeople])
  const come = isFlooded ? [] : [...memberIds].filter(id => !known.has(id))
  const left = [...leavers].filter(id => known.has(id) && !seenLeavers.includes(id))
  if (come.length === 0 && left.length === 0) return
  await updateGroup(host, group, latest => {
    const { link } = membershipOf(latest)
    return withLinkState(latest, {
      seenPeople: [...new Set([...(link.seenPeople ?? []), ...come])].slice(0, peopleMax),
      seenLeavers: [...new Set([...(link.seenLeavers ?? []), ...left])]
    })
  })
}

async function listNewcomers(
  host: PeopleHost,
  group: KnownGroup,
  entries: readonly RangeEntry[]
): Promise<void> {
  const log = logOf(group, group.invite.roster)
  const characters = log.reduce((sum, { base64Url }) => sum + base64Url.length, 0)
  if (log.length >= listingLogMax.segments || characters >= listingLogMax.characters) return
  // The link of an earlier release is left as it is, because its older pages may still be open.
  if (rosterOf(group) === undefined || needsNewLink(group, 'member')) return
  // The thief of a phone can retire its key in favour of a fresh one. A lockout drops that key only
  // while no roster lists it (`../lockouts/granting.ts`).
  await listMembers(host, group, entries, (id, directory) => !isSuccessor(id, directory))
}

/** Lists the members whom only their cards or this device's record show. */
export async function listMembers(
  host: PeopleHost,
  group: KnownGroup,
  entries: readonly RangeEntry[],
  isWanted: (id: string, directory: Directory) => boolean = () => true
): Promise<void> {
  const unlistedIn = async (latest: KnownGroup): Promise<ReadonlySet<string>> => {
    const directory = await readDirectory(host, latest, entries)
    if (directory.isFlooded || latest.invite.cluster !== group.invite.cluster) return new Set()
    const listed = new Set(peopleIn(rosterOf(latest)))
    return new Set(
      [...directory.memberIds].filter(id => !listed.has(id) && isWanted(id, directory))
    )
  }
  if ((await unlistedIn(group)).size === 0) return
  // A guest has a card too. Her invitation gives her role and her name, so it goes first.
  await syncInvitations(host, group.id, 'open')
  await amendRoster(host, group.id, async (latest, _roster, ownersKey) => {
    const ids = await unlistedIn(latest)
    const { members } = await believedPeople(host, latest, entries)
    const newcomers = members
      .filter(({ id }) => ids.has(id))
      .map(({ id, name }) => ({ id, role: 'member' as const, name }))
    const people = await sealInSlices(host.environment, newcomers, person =>
      personEntryOf(person, latest.invite, ownersKey, host.environment)
    )
    return { people, invitations: [] }
  })
}

/** Writes a card for each leaver who could not, so that all members stop listing her. */
export async function publishFarewells(
  host: PeopleHost,
  group: KnownGroup,
  peer: Peer
): Promise<void> {
  const farewells = await readFarewells(host, group)
  if (farewells.length === 0) return
  const { cards, memberIds } = await readDirectory(host, group, await currentEntries(peer, group))
  const published = new Set(cards.flatMap(card => card.farewells ?? []).map(({ id }) => id))
  const listed = peopleIn(rosterOf(group))
  for (const farewell of farewells)
    if (!published.has(farewell.id) && (memberIds.has(farewell.id) || listed.includes(farewell.id)))
      await writeCard(peer, farewellCardOf(group, [farewell]))
}

/**
 * An owner who has left may have kept the owners' key, so she stays listed until a new link has
 * replaced that key. Each new roster leaves the leavers out (`roster-change.ts`).
 */
async function dropLeftOwners({ host, group: { id }, peer, change }: PeopleWatch): Promise<void> {
  const hasLeftOwner = (group: KnownGroup, { leavers }: Directory): boolean =>
    [...leavers].some(leaver => roleOf(group, leaver) === 'owner')
  const group = await groupWithId(host, id)
  const directory = await readDirectory(host, group, await currentEntries(peer, group))
  if (hasLeftOwner(group, directory))
    await change((plan, latest) =>
      hasLeftOwner(latest.group, latest.directory) ? plan : undefined
    )
}
