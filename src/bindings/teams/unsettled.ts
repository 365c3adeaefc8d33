/**
 * Finishes a back end's own changes. An action is run again after a crash, but nobody repeats a call
 * of a back end that was killed, or that a backup has only half of. So such a call leaves a note
 * while it runs, and any back end settles the team of a note that stays.
 */
import { isStoreError } from '../../core/errors.ts'
import { until } from '../../support/live.ts'
import { backoffMs, pause, realSurroundings } from '../../support/surroundings.ts'
import { majorityOf } from '../agree/paxos.ts'
import type { EraserParts } from './erasing.ts'
import { randomDigits } from './ids.ts'
import type { Memberships } from './memberships.ts'
import type { Change, Outcome } from './roster.ts'
import { unsettledOf } from './stored.ts'

/** Nearly every call has ended by then. Settling beside one that has not does no harm. */
const callMs = 10_000
const backoff = { firstMs: 2000, longestMs: 300_000 }

export async function changeByBackEnd(
  memberships: Memberships,
  team: string,
  change: Change
): Promise<Outcome> {
  const [{ peer }, id] = [memberships, randomDigits()]
  const notes = unsettledOf(peer)
  await notes.put(id, null, team, majorityOf(peer).write).catch((error: unknown) => {
    // Servers that take no new key may still take the removal of a member.
    if (!isStoreError(error) || error.code !== 'ERR_MAX_KEYS') throw error
  })
  const outcome = await memberships.agree(team, change, undefined, id)
  if (outcome.refusal === undefined) await memberships.settle(team, outcome.users)
  // The change is made. A note that stays only has the team settled once more.
  await notes.delete(id, null, { force: true }).catch(() => undefined)
  return outcome
}

/** Runs until the signal aborts, and never rejects. */
export async function settleLeftChanges({
  memberships,
  signal,
  onError
}: Pick<EraserParts, 'memberships' | 'signal' | 'onError'>): Promise<void> {
  const notes = unsettledOf(memberships.peer)
  const waiting = notes.live()
  signal.addEventListener(
    'abort',
    waiting.subscribe(() => undefined)
  )
  for (let failures = 0; !signal.aborted;) {
    await until(waiting, ({ entries }) => entries.length > 0, signal)
    const seen = new Set(waiting.snapshot().entries.map(({ id }) => id))
    const waitMs = failures > 0 ? backoffMs(realSurroundings, failures, backoff) : 0
    await pause(realSurroundings, callMs + waitMs, signal)
    let hasFailed = false
    for (const { id, value: team } of waiting.snapshot().entries)
      try {
        if (signal.aborted || !seen.has(id)) continue
        await memberships.settleAll(team)
        await notes.delete(id, null, { force: true })
      } catch (error) {
        hasFailed = true
        if (!signal.aborted) onError(error)
      }
    failures = hasFailed ? failures + 1 : 0
  }
}
