/**
 * Cleans up invitation links after a restore. A backup may have a link that was withdrawn since, so
 * a restore revokes the open links (`afterRestore` in `team-state.ts`). Nobody can join by such a
 * link, even before this task has run.
 *
 * But pages do not read a team's state. They read lists that are written from it, and the restored
 * lists still show the links as open. So this task *settles* each team that has invitations, which
 * rewrites those lists from the team's state (`memberships.ts`).
 */
import { jitteredBackoffMs } from '../../dynamo/core/backoff.ts'
import { reservedKeys } from '../keys/reserved-keys.ts'
import { isStoreError } from '../../dynamo/core/errors.ts'
import { pause } from '../../store/support/pause.ts'
import { lastRestore } from '../../store/support/restore-mark.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import type { Worker } from '../runtime/durable-queue.ts'
import { forEachConcurrently, requestsAtOnce } from '../../store/support/semaphore.ts'
import type { Memberships } from './memberships.ts'
import { aboutId, allTeamsOf, teamListOf } from './stored.ts'

/**
 * A checkpoint with the time of the last restore that has been cleaned up, so that later starts
 * read no team.
 */
const doneKey = `${reservedKeys.teamState}restored`
const backoff = { firstMs: 2000, longestMs: 300_000 }

/** Runs until it has succeeded or the signal aborts, and never rejects. */
export async function settleRestoredLinks(
  memberships: Memberships,
  { signal, onError }: Worker
): Promise<void> {
  for (let failures = 1; !signal.aborted; failures++) {
    try {
      return await settleOnce(memberships, signal)
    } catch (error) {
      // A back end may start before its servers do.
      const isOutage = isStoreError(error) && ['QuorumError', 'ClosedError'].includes(error.class)
      if (!isOutage && !signal.aborted) onError(error)
    }
    await pause(realEnvironment, jitteredBackoffMs(realEnvironment, failures, backoff), signal)
  }
}

async function settleOnce(memberships: Memberships, signal: AbortSignal): Promise<void> {
  const { peer } = memberships
  const strict = { ...memberships.strict, signal }
  const restored = String((await lastRestore(peer, strict)).rolledBackAtMs)
  if ((await peer.get(doneKey, strict)).texts.includes(restored)) return
  let from = undefined as Uint8Array | undefined
  let teams = 0
  do {
    const { entries, next } = await allTeamsOf(peer).entries({ ...strict, from, limit: 200 })
    await forEachConcurrently(
      entries,
      requestsAtOnce,
      async ({ id }) => {
        const { value } = await teamListOf(peer, id).get(aboutId, strict)
        // The empty array names no user whose rows must be written even if they are unchanged.
        if ((value?.invitations ?? []).length > 0) await memberships.settle(id, [])
      },
      'continue'
    )
    teams += entries.length
    from = next
  } while (from !== undefined)
  // A store without teams gets no checkpoint, so its next start looks for teams again.
  if (teams > 0) await peer.update(doneKey, () => restored, { signal })
}
