/**
 * The wait of a script that starts with copies which its servers lack. Say that Ada's script has
 * put `bread` while it was alone, and now has `join`. Its reads ask the servers, so they would miss
 * her own `bread` until the transfer has brought it there.
 */
import { diallingMs } from '../../engine/driver/connectivity.ts'
import type { Run } from '../../engine/driver/run.ts'
import { pause } from '../../support/pause.ts'
import { partitionsUnderWay } from '../../sync/local/unsent.ts'

/** Resolves when the owners have the copies, the script is offline, or the time is up. */
export async function firstTransferred(run: Run, untilMs: number): Promise<void> {
  const { clock, connectivity } = run
  const isOver = (): boolean =>
    connectivity.isOffline || connectivity.isStopped || clock.monotonicMs() >= untilMs
  while (partitionsUnderWay(run) > 0 && !isOver()) await pause(clock, diallingMs.poll)
}
