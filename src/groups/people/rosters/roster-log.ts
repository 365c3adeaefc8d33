/**
 * Lets any member repair a relay that has lost *rosters*, the owner's signed announcements of the
 * group's new invite links (`../formats/roster.ts`).
 *
 * Ada, the owner, removes Cy by a roster. Then the relay is restored from an older backup, which
 * lacks that roster. A member who was offline during the removal would never learn of it, and would
 * go on syncing with Cy. Ben has seen the roster. He cannot sign one himself, but he can send Ada's
 * signed bytes to the relay again.
 *
 * A relay stores the rosters of one signer in a log called a *register* (`../formats/register.ts`).
 * Each roster is one signed file of that log, a *segment*. A relay takes a segment only on top of
 * the segments that it was signed for. So an owner's rosters form an append-only log, of which each
 * device keeps a copy. A restored relay has a prefix of that log, and the device appends the rest.
 *
 * The device also repairs the *forwards*, which are the registers that the group used before it got
 * another owner or other relays. They still matter, because a member who has long been away looks
 * for rosters there.
 *
 * The parameter `host` gives this code the device's storage and its relays.
 */
import type { Forward, KnownGroup, PeopleHost } from '../records/host.ts'
import { membershipOf, ownersKeyOf, updateGroup, withMembership } from '../records/membership.ts'
import { missingFrom, Register, type Reading, type SignedSegment } from '../formats/register.ts'
import { formerRegistersMax, rosterKeys, type Roster } from '../formats/roster.ts'
import { parsedRoster } from '../formats/stored-roster.ts'
import { withSocketFallback } from './socket-fallback.ts'

/** What one relay has answered, with the register through which that relay can be written. */
export interface RosterReading extends Reading<Roster> {
  readonly register: Register<Roster>
}

/**
 * Returns the register with the rosters of `signer`, once for each relay. This device can add a new
 * roster to it only if it has the signer's private key, either as `key` or among its user's own
 * keys.
 */
export function rosterRegisters(
  host: PeopleHost,
  group: KnownGroup,
  { signer, relays, key = ownersKeyOf(group) }: Forward
): readonly Register<Roster>[] {
  const keys = rosterKeys(group.invite, signer, [key ?? [], membershipOf(group).keys].flat())
  return (host.relays ?? relays).map(relay => {
    const port = withSocketFallback(host.mailbox(relay, signer), host.environment)
    return new Register(port, keys, parsedRoster, host.isSigned)
  })
}

/** Returns this device's copy of the log that `signer` has written. */
export function logOf(group: KnownGroup, signer: string | undefined): readonly SignedSegment[] {
  return membershipOf(group).logs.find(log => log.signer === signer)?.segments ?? []
}

/**
 * Copies a relay's log to this device. It never rejects, because the device must follow a roster
 * even if it cannot keep a copy.
 */
export async function keepLog(
  host: PeopleHost,
  group: KnownGroup,
  signer: string,
  { register, names }: Pick<RosterReading, 'register' | 'names'>
): Promise<void> {
  const kept = logOf(group, signer)
  if (kept.some(({ name }) => name === names.at(-1))) return
  try {
    const segments = await register.readLog(names, kept)
    await updateGroup(host, group, latest => {
      const others = membershipOf(latest).logs.filter(log => log.signer !== signer)
      return withMembership(latest, {
        logs: [{ signer, segments }, ...others.slice(0, formerRegistersMax)]
      })
    })
  } catch (error) {
    host.warn('this device has no copy of the roster yet', error)
  }
}

/**
 * Replays this device's log at each relay that lacks the log's end. Resolves to the readings after
 * that repair.
 */
export async function restoreLog(
  host: PeopleHost,
  group: KnownGroup,
  signer: string,
  readings: readonly RosterReading[]
): Promise<readonly RosterReading[]> {
  const log = logOf(group, signer)
  if (readings.every(({ names }) => missingFrom(names, log).length === 0)) return readings
  const warn = (error: unknown): void => host.warn('a relay lacks a roster', error)
  // The relay may have lost the logs of former owners too. Nothing waits for their repair, because
  // a former relay may be gone for good. They become due for a visit first, so that the next start
  // repairs them if this page closes too soon.
  if (membershipOf(group).forwards.some(({ visitedMs }) => visitedMs !== undefined))
    await updateGroup(host, group, latest => {
      const forwards = membershipOf(latest).forwards.map(({ visitedMs: _ms, ...due }) => due)
      return withMembership(latest, { forwards })
    }).catch(warn)
  for (const forward of membershipOf(group).forwards)
    for (const register of rosterRegisters(host, group, forward))
      register.restore(logOf(group, forward.signer)).catch(warn)
  return Promise.all(
    readings.map(async reading => {
      const { register, names } = reading
      if (missingFrom(names, log).length === 0) return reading
      const restored = await register.restore(log).catch(warn)
      return restored ? { register, ...restored } : reading
    })
  )
}
