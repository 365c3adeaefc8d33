/**
 * Stores the names of the app's cron schedules at each start, to detect those that a deploy has
 * added.
 *
 * Each schedule has a stored *checkpoint*, the time up to which it has been handled. A job that was
 * due since then, as during an outage, is caught up. But if a schedule is removed in May and put
 * back in July, its checkpoint still says May, and its June job must not be caught up. So if the
 * last start did not have a schedule, its checkpoint is moved to the time of this start.
 */
import { pause } from '../../store/support/pause.ts'
import { anyJson } from '../actions/stored.ts'
import { majorityOf, type ProposerDependencies } from '../agree/paxos.ts'
import type { Schedule } from './schedules.ts'
import { scheduleNamesKey } from './stored.ts'

const retryMs = 2000

/** Tries until the names are stored, and never rejects. False if the signal has aborted first. */
export async function publishSchedules(
  dependencies: ProposerDependencies,
  schedules: readonly Schedule[],
  startedAtMs: number
): Promise<boolean> {
  const { peer, environment, signal } = dependencies
  const names = schedules.map(({ name }) => name)
  while (!signal.aborted)
    try {
      const { read, write } = majorityOf(peer)
      const { values, context } = await peer.get(scheduleNamesKey, { ...read, signal })
      const before = new Set(values.flatMap(bytes => anyJson.decode(bytes) as readonly string[]))
      const added = schedules.filter(({ name }) => !before.has(name))
      // Release 0.6.0 stored no names. After an upgrade from it, no schedule counts as added.
      if (values.length > 0)
        for (const each of added) await each.skipUntil(dependencies, startedAtMs)
      if (added.length > 0 || before.size !== names.length)
        await peer.put(scheduleNamesKey, context, anyJson.encode(names), { ...write, signal })
      return true
    } catch {
      // An outage and a full server are reported elsewhere.
      await pause(environment, retryMs, signal)
    }
  return false
}
