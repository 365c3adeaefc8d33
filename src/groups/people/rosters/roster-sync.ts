/**
 * Follows a group's rosters to its newest invite link, and commits new rosters.
 *
 * To remove Cy, the owner Ada replaces the link, and announces the new one in a signed *roster*
 * (`../formats/roster.ts`). The roster has the new link once for each person who stays, *sealed*
 * (encrypted) for that person's key. Ben unseals his copy and moves to that link. Cy finds none.
 *
 * There is one rule: a device leaves its link only for a roster that the owner of that link has
 * signed, and that names the link as replaced. An older roster cannot name a newer link, so a relay
 * that is restored from a backup cannot lead a device back.
 *
 * The owners share a signing key, whose id the code calls `signer`. A roster's field `owner` is such
 * an id too: it names the key that must sign the next roster. An owner can add people or
 * invitations to a roster without replacing its link, which is an *amendment*.
 *
 * Each relay stores a signer's rosters in a *register* (`../formats/register.ts`). That is a list
 * of signed files (*segments*) with one roster each, to which an owner appends by compare-and-swap.
 * In the code, a `register` is the client object that reads and writes that list at one relay.
 *
 * The entry point is `checkRoster`, which reads the register at each relay. One relay's answer is a
 * *reading*. Its `names` list the segments, and its `document` is the newest roster. If the device
 * has read that roster before, it is not fetched again, and the reading has `isSeen` instead.
 *
 * A relay can lack rosters, as after a restore. There are three repairs:
 *
 * - Any device uploads its copies of the missing segments (`roster-log.ts`). But a segment's
 *   signature covers the list before it, so that works only if the relay's list is a prefix of the
 *   device's copy.
 * - If a relay is still behind after that, as when its list has other segments, an owner's device
 *   *signs the roster again*, as a new segment on top of that relay's list.
 * - An owner's device also merges rosters that have *forked*, which means that neither replaces the
 *   other's link. That happens when a relay loses the roster of Ada's phone, and her laptop, which
 *   has never seen it, then signs another.
 */
import { assert, StoreError } from '../../../dynamo/core/errors.ts'
import { atMost } from '../../../store/support/wait.ts'
import {
  groupWithId,
  idsIn,
  isOwner,
  membershipOf,
  movedTo,
  mustOwn,
  ownersKeyOf,
  rosterOf,
  updateGroup,
  withLinkState,
  withMembership
} from '../records/membership.ts'
import type { Forward, KnownGroup, LinkState, PeopleHost } from '../records/host.ts'
import { isOpenIn } from '../formats/invitation-list.ts'
import { afterRoster } from '../records/lockout-keys.ts'
import { isShutOut } from '../records/removal.ts'
import { movedAside } from '../records/set-aside.ts'
import type { KeyPair } from '../keys/person-key.ts'
import { attemptsMax, busyError, fromAnyRelay, stragglerMsMax } from '../formats/register.ts'
import { withAmendments, withEntries, type Entries } from '../formats/roster-amendment.ts'
import { skippedRosters, wouldShutOut, type RegisterReadings } from './missed-removal.ts'
import { latestAfter, newestRoster } from './roster-chain.ts'
import { keepLog, logOf, restoreLog, rosterRegisters, type RosterReading } from './roster-log.ts'
import {
  formerRegistersMax,
  haveForked,
  historyMax,
  inviteIn,
  isRoster,
  linkIdOf,
  peopleIn,
  type Roster
} from '../formats/roster.ts'
import { draftOf, firstRoster, mergedPlan, type Draft } from './roster-plan.ts'
import { hasSameJsonText } from '../../../dynamo/core/json-shapes.ts'

export interface RosterCheck {
  /** The group after the check. It has its newest link, unless this person was removed. */
  readonly group: KnownGroup
  /** One reading for each relay that has answered. */
  readonly readings: readonly RosterReading[]
}

/**
 * Reads the group's roster, and follows it from link to link until no newer link is announced. If
 * nothing has changed, that takes one request to each relay. Rejects if no relay answers.
 */
export async function checkRoster(host: PeopleHost, id: string): Promise<RosterCheck> {
  let group = await groupWithId(host, id)
  for (let step = 0; step < historyMax; step++) {
    const { roster: signer, relays, cluster } = group.invite
    if (signer === undefined) return { group, readings: [] }
    const { seen } = membershipOf(group).link
    const atDroppedRelays = newerAtDroppedRelays(host, group, signer)
    const found = await fromAnyRelay(
      host.environment,
      rosterRegisters(host, group, { signer, relays }).map(async register => ({
        register,
        ...(await register.read(seen))
      }))
    )
    const restored = await restoreLog(host, group, signer, found)
    const readings = await followOrRepair(host, group, signer, [
      ...restored,
      ...(await atDroppedRelays)
    ])
    group = await groupWithId(host, id)
    if (membershipOf(group).link.isAwaited) group = await followNewest(host, group)
    if (readings !== undefined && group.invite.cluster === cluster) return { group, readings }
  }
  throw busyError()
}

/**
 * Ada has removed Cy, and the app has then replaced its relay. If Ben visits before Ada does, only
 * the dropped relay has that roster. So until his first sync at the new relay, his device asks the
 * dropped one too. Resolves to the readings that announce a newer link, and never rejects.
 */
async function newerAtDroppedRelays(
  host: PeopleHost,
  group: KnownGroup,
  signer: string
): Promise<readonly RosterReading[]> {
  const relays = host.newlyDroppedRelays?.(group) ?? []
  const read = async (register: RosterReading['register']): Promise<readonly RosterReading[]> => {
    const reading = await atMost(host.environment, stragglerMsMax, register.read([]))
    const isNewer = reading?.document && latestAfter(linkIdOf(group.invite), [reading.document])
    return isNewer ? [{ register, ...reading }] : []
  }
  const registers = rosterRegisters({ ...host, relays }, group, { signer, relays })
  return (await Promise.all(registers.map(register => read(register).catch(() => [])))).flat()
}

/**
 * Acts on what the relays have answered. Any device follows a roster that replaces its link. A
 * device of the owner also merges a fork, and repairs the relays that are behind.
 *
 * Resolves to the readings after those repairs, or to `undefined` if the caller must read again.
 */
async function followOrRepair(
  host: PeopleHost,
  group: KnownGroup,
  signer: string,
  readings: readonly RosterReading[]
): Promise<readonly RosterReading[] | undefined> {
  const link = linkIdOf(group.invite)
  const rosters = readings.flatMap(({ document }) => document ?? [])
  const newer = latestAfter(link, rosters)
  const newestLink = newer?.link ?? link
  // The device keeps a copy of the register's *log*, its signed rosters in order, so that it can
  // refill a relay that loses them. It copies from a relay that has the roster of the newest link,
  // or else from one whose log is longer than the device's.
  const readingToCopy =
    readings.find(({ document }) => document?.link === newestLink) ??
    readings.find(({ isSeen, names }) => isSeen && names.length > logOf(group, signer).length)
  // The copy is awaited only before a move to a newer link. Otherwise it runs in the background,
  // because a newcomer's page shows none of the group's data until this check has ended.
  const copied = readingToCopy && keepLog(host, group, signer, readingToCopy)
  if (newer !== undefined) {
    await copied
    await follow(host, group, signer, newer, [{ signer, readings }])
    await markSeen(host, group, readings)
    return readings
  }
  // The link is still the newest, but the device may have more to store about it. A device that has
  // just joined by this link does not have the link's roster yet, and takes it from the readings.
  // Any device may find new amendments there. `learned` has what must be stored: the roster, and
  // its signer too if the device had no roster. It is empty if nothing is new.
  const known = rosterOf(group)
  const announcing = known ?? rosters.find(each => each.link === link)
  const roster = announcing && rosters.reduce(withAmendments, announcing)
  const learned = roster === known ? {} : { roster, ...(!known && { signer }) }
  // The roster that was just learned may make this person an owner, and then has the owners'
  // signing key for her. She needs that key to repair a relay, but the readings' client objects
  // (`register`) were made without it, and cannot sign. So she stores the roster, and the caller
  // reads again with new ones.
  if (roster !== known && isOwner(withLinkState(group, learned))) {
    await updateGroup(host, group, latest => withLinkState(latest, learned))
    return undefined
  }
  if (roster === undefined || !isOwner(group)) {
    // What was learned and what was seen are stored in one write, which shortens a newcomer's wait
    // for the group's data.
    await markSeen(host, group, readings, learned)
    return readings
  }
  return repairAsOwner(host, { group, readings }, signer, roster)
}

/**
 * Merges a fork, or else signs `roster` again for each relay that is behind. Resolves as
 * `followOrRepair` does.
 */
async function repairAsOwner(
  host: PeopleHost,
  { group, readings }: RosterCheck,
  signer: string,
  roster: Roster
): Promise<readonly RosterReading[] | undefined> {
  const rosters = readings.flatMap(({ document }) => document ?? [])
  // A fork is merged only if it leaves the signing of the next roster to the same key.
  const fork = rosters.find(other => other.owner === signer && haveForked(roster, other))
  if (fork !== undefined) {
    const merge = await draftOf(
      group,
      [roster, fork],
      mergedPlan(group, roster, fork),
      host.environment
    )
    await commit(host, { group, readings }, signer, merge)
    return undefined
  }
  // A failed repair is ignored: a relay that refuses writes must not keep the owner from syncing.
  const repaired = await Promise.all(
    readings.map(reading => repair(reading, roster).catch(() => reading))
  )
  await markSeen(
    host,
    group,
    repaired.filter(reading => !isBehind(reading, roster))
  )
  return repaired
}

/**
 * Looks for a later roster that lists a *guest*, a person who has come by a personal invitation.
 * Say that Ben has accepted his invitation just as the owner replaced the link. The new roster has
 * no link for him, so he counts as removed. But it shows his invitation as open, so an owner will
 * list him at her next visit. Until then, his device's record has the flag `isAwaited`, and each
 * check calls this function.
 */
async function followNewest(host: PeopleHost, group: KnownGroup): Promise<KnownGroup> {
  const newest = await newestRoster(host, group)
  if (newest !== undefined) await follow(host, group, newest.signer, newest.roster, newest.chain)
  return groupWithId(host, group.id)
}

/**
 * Follows the group's rosters as the given relays have them. Ben has missed a change of relays, and
 * the relay that he knows is gone. Only a link or an invitation that he opens names the new one.
 * Anybody can name relays, but nobody else can sign the rosters. Rejects if no relay answers.
 */
export async function followAtRelays(
  host: PeopleHost,
  id: string,
  relays: readonly string[]
): Promise<KnownGroup> {
  return followNewest({ ...host, relays }, await groupWithId(host, id))
}

/**
 * Adds entries to the roster of the current link (`../formats/roster-amendment.ts`). A link that has
 * no roster gets its first one here. `entriesFor` runs again if another owner commits first.
 */
export async function amendRoster(
  host: PeopleHost,
  id: string,
  entriesFor: (group: KnownGroup, roster: Roster, ownersKey: KeyPair) => Entries | Promise<Entries>
): Promise<void> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const { group, readings } = await checkRoster(host, id)
    const signer = mustOwn(group)
    const [ownersKey, [first]] = [ownersKeyOf(group), readings]
    assert(ownersKey !== undefined && first !== undefined, 'a roster cannot be amended')
    const roster = rosterOf(group) ?? firstRoster(group.invite, signer, ownersKey, host.environment)
    const amended = withEntries(roster, await entriesFor(group, roster, ownersKey))
    if (amended === roster) return
    // A roster that its readers refuse would stop the group for good.
    if (!isRoster(amended))
      throw new StoreError('ERR_QUOTA', 'Nothing was changed: the group has too many people.')
    const names = await first.register.append(first.names, amended)
    if (names === undefined) continue
    await keepLog(host, group, signer, { ...first, names })
    // This check stores the amendment as any device does, and copies it to the other relays.
    await checkRoster(host, id).catch((error: unknown) =>
      host.warn('a relay lacks a roster', error)
    )
    return
  }
  throw busyError()
}

/**
 * Commits a roster by a compare-and-swap at the first relay that has answered. Resolves to false if
 * another device of the owner came first. The other relays get the roster later, from `repair`.
 */
export async function commit(
  host: PeopleHost,
  { group, readings: [first] }: RosterCheck,
  signer: string,
  { roster, newKey }: Draft
): Promise<boolean> {
  // Once the link is replaced, the old link's mailbox must be erased. That task is stored in
  // `erasing` before the commit, so that a crash right after the commit does not lose it.
  await updateGroup(host, group, latest => {
    const others = membershipOf(latest).erasing.filter(
      ({ cluster }) => cluster !== group.invite.cluster
    )
    return withMembership(latest, { erasing: [...others, group.invite] })
  })
  assert(first !== undefined, 'a roster is committed without a relay')
  const stored = await first.register.append(first.names, roster)
  if (stored === undefined) return false
  await keepLog(host, group, signer, { ...first, names: stored })
  await follow(host, group, signer, roster, [])
  if (newKey !== undefined) await openRegister(host, group, roster, newKey)
  return true
}

/**
 * Writes a roster into the register of its new owners' key, where newcomers look for it. A failure
 * is only reported, because each owner's next check repairs that register.
 */
async function openRegister(
  host: PeopleHost,
  group: KnownGroup,
  roster: Roster,
  key: KeyPair
): Promise<void> {
  const registers = rosterRegisters(host, group, { signer: key.id, relays: roster.relays, key })
  await fromAnyRelay(
    host.environment,
    registers.map(async register => repair({ register, ...(await register.read([])) }, roster))
  ).catch((error: unknown) => host.warn('a relay lacks a roster', error))
}

/** True if the relay has no roster, or has a roster that `roster` replaces or amends. */
export function isBehind({ isSeen, document }: RosterReading, roster: Roster): boolean {
  if (isSeen) return false
  if (document === undefined || roster.replaces.includes(document.link)) return true
  return withAmendments(document, roster) !== document
}

/** Signs `roster` again for a relay that is behind. Only a device of the owner can do that. */
export async function repair(reading: RosterReading, roster: Roster): Promise<RosterReading> {
  if (!isBehind(reading, roster)) return reading
  const names = await reading.register.append(reading.names, roster)
  if (names !== undefined) return { ...reading, names, document: roster }
  // The append has lost a race, usually against the same repair in another tab. The next check
  // deals with any other cause.
  const again = await reading.register.read([])
  return again.document?.link === roster.link ? { ...reading, ...again } : reading
}

/**
 * Moves the group's record to the roster's link, or marks this person as removed if the roster has
 * no link for her. `chain` has the registers in which the device may have skipped rosters.
 *
 * The next roster may be in another register, because this one names another owner or other relays.
 * The record then remembers the present register as a `Forward`. Members who have been away still
 * look there, so this device helps to keep that register alive (`link-cleanup.ts`).
 */
async function follow(
  host: PeopleHost,
  group: KnownGroup,
  signer: string,
  roster: Roster,
  chain: readonly RegisterReadings[]
): Promise<void> {
  // A person who is not listed stays where she is, so no edit of hers can come along.
  const isListed = idsIn(membershipOf(await groupWithId(host, group.id))).some(id =>
    peopleIn(roster).includes(id)
  )
  const skipped = await Promise.all(
    (isListed ? chain : []).map(each => skippedRosters(host, group, each, roster))
  )
  return updateGroup(host, group, latest => {
    // If this person has asked for a new key after losing a device, the roster may grant it. The
    // new link is then sealed for that key.
    const renewed = afterRoster(latest, roster, host.environment)
    const { keys, former, forwards, invitation } = membershipOf(renewed)
    const { relays, cluster } = latest.invite
    const invite = inviteIn(roster, latest.invite, keys)
    // A roster that leads back to an earlier link counts as having no link. The storage of that
    // earlier link may be deleted, so a move back would lose the data.
    if (invite === undefined || [cluster, ...former].includes(invite.cluster))
      return withLinkState(latest, {
        isRemoved: true,
        ...(roster.lastWrites && { lastWrites: roster.lastWrites }),
        ...(invitation && { isAwaited: isOpenIn(roster, invitation.id) })
      })
    // Cy was removed, and has come back on another device, so a roster lists her key again. But if
    // this device has got a key since it last read a roster, it may only have lacked that key.
    const isKnownOut = membershipOf(latest).link.seen.length > 0 && isShutOut(renewed)
    const wasOut = isKnownOut || skipped.flat().some(each => wouldShutOut(each, latest))
    const move = wasOut ? movedAside : movedTo
    const moved = withLinkState(move(renewed, invite), { roster, signer })
    const staysInSameRegister = roster.owner === signer && hasSameJsonText(roster.relays, relays)
    if (staysInSameRegister) return moved
    const forward = { signer, relays, ...lastRosterFor(latest, roster) }
    return withMembership(moved, { forwards: [forward, ...forwards].slice(0, formerRegistersMax) })
  })
}

/**
 * Returns the fields that only an owner's device adds to a `Forward`: the last roster of the old
 * register, and the key that signs it. If a relay loses that roster, she can then sign it
 * again, and members who have been away still find the new link.
 */
function lastRosterFor(group: KnownGroup, roster: Roster): Pick<Forward, 'roster' | 'key'> {
  const key = isOwner(group) ? ownersKeyOf(group) : undefined
  return key === undefined ? {} : { roster, key }
}

/** Remembers the newest segment of each relay, so that the next check need not fetch it. */
async function markSeen(
  host: PeopleHost,
  group: KnownGroup,
  readings: readonly RosterReading[],
  learned: Partial<LinkState> = {}
): Promise<void> {
  const { link } = membershipOf(group)
  const seen = readings.flatMap(({ names }) => names.slice(-1))
  if (seen.every(name => link.seen.includes(name))) return
  const withSeen = (latest: KnownGroup): KnownGroup => {
    // This person's keys may have changed during the check. The roster may have a link that is
    // sealed for a new key, so it is not marked as seen, and the next check reads it again.
    const hasNewKey = !hasSameJsonText(idsIn(membershipOf(latest)), idsIn(membershipOf(group)))
    return hasNewKey ? latest : withLinkState(latest, { ...learned, seen })
  }
  // On a full disk the group must still sync. The next check then fetches the roster again.
  await updateGroup(host, group, withSeen).catch(() => undefined)
}
