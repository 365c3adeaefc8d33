/**
 * The retention policy of the outbox: how long it keeps writes after their acknowledgement, and how
 * many. A device keeps them so that it can send them again if the key's owners lose them
 * (`delivered-writes.ts`, `restore-check.ts`).
 *
 * An old write is not safe to show or to resend. Say that Ada writes "milk", and closes her laptop.
 * Ben deletes it. After the *grace period* the owners garbage-collect (*reap*) his tombstone. When
 * Ada returns, the owners have no trace of "milk", just as if they had lost it, and a resend would
 * undo Ben's delete. So the functions here judge a write by its age.
 *
 * That age comes from the write's *receipt*, which has the times of its acknowledgement. A
 * *retained* write is kept on the disk, and any other only briefly in memory. `protocol.absences`
 * counts how often this peer was away for about a grace period.
 */
import {
  retainedWriteBytesMax,
  retainedWritesMax,
  recentWriteBytesMax,
  recentWritesMax,
  retainedWriteMsMin,
  tombstoneGraceMsMin
} from '../../../dynamo/core/limits.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { Entries } from './entries.ts'
import type { OutboxEntry } from './entry.ts'
import type { Receipt } from './entry-state.ts'

type Dependencies = Pick<Run, 'clock' | 'protocol'>

/**
 * For this long after its acknowledgement, a write is safe to show in the local view. It is half of
 * the shortest grace period that a cluster may have, so no later delete can have been reaped.
 */
const recentMs = tombstoneGraceMsMin / 2
/**
 * The longest that a continuous backup is taken to lag: several times what a commit takes to reach
 * the bucket.
 */
const backupLagMs = 10_000

/**
 * Records when a write was acknowledged. The monotonic time and the count of absences mean
 * something only in this run. A retained write outlasts a reload, so it also gets the wall time and
 * the cluster time.
 */
export function stampReceipt({ clock, protocol }: Dependencies, receipt: Receipt): void {
  receipt.monotonicMs = clock.monotonicMs()
  receipt.absences = protocol.absences
  if (!receipt.isRetained) return
  receipt.wallMs = Math.max(Math.floor(clock.wallMs()), 1)
  receipt.clusterMs = protocol.clusterMs
}

/**
 * True if a delivered write is old enough that somebody may have deleted it, and the owners may
 * have reaped the tombstone. A write counts as safe from that for half a grace period.
 *
 * A retained write is timed by two clocks, and is young only if both say so. Either alone can err:
 * the user may set the wall clock, and cluster time stands still on a device that is away.
 */
export function mayHaveBeenReaped(
  { clock, protocol }: Dependencies,
  { receipt }: OutboxEntry
): boolean {
  if (receipt === undefined) return false
  const isRecent = clock.monotonicMs() - receipt.monotonicMs < recentMs
  // A write that was acknowledged a moment ago is safe, unless the peer has noticed a long absence
  // since then.
  if (isRecent && receipt.absences === protocol.absences) return false
  const ageMs = Math.max(
    Math.abs(clock.wallMs() - receipt.wallMs),
    protocol.clusterMs - receipt.clusterMs
  )
  return !receipt.isRetained || ageMs >= protocol.tombstoneGraceMs / 2
}

/**
 * True for a retained write that a client keeps even when it is too old to show. The server may be
 * restored from a backup that is a day old. It then tells its clients the age of that backup, and
 * they resend the writes that it lacks (`restore-check.ts`).
 *
 * It is false while the write is an *unread repetition*. A repetition is an attempt to send a write
 * that the owners have already. They acknowledge it without storing anything, so their answer does
 * not say whether the write is still a value of its key. It is unread until a read has shown that.
 */
export function isRetainedForRestore(
  { protocol }: Dependencies,
  { receipt }: OutboxEntry
): boolean {
  return protocol.isClient && receipt?.isRetained === true && !receipt.isUnreadRepetition
}

/**
 * True if a retained write is so young that the server's continuous backup may still lack it. The
 * device then keeps the write even if another has superseded it, since a restore could lose both.
 *
 * It is always false for a *dependent* write, such as an app's action. The device logs those in a
 * separate journal, from which they are sent again after a restore (`journal.ts`).
 */
export function mayNotBeBackedUp(dependencies: Dependencies, entry: OutboxEntry): boolean {
  const ageMs = Math.abs(dependencies.clock.wallMs() - (entry.receipt?.wallMs ?? 0))
  return ageMs < backupLagMs && isRetainedForRestore(dependencies, entry) && !entry.isDependent
}

/**
 * True if a client may forget a write that it has kept for a restore. The write must be too old to
 * show, and at least `retainedWriteMsMin` old, so that any recent backup has it.
 */
export function isOutlived(dependencies: Dependencies, entry: OutboxEntry): boolean {
  const ageMs = Math.abs(dependencies.clock.wallMs() - (entry.receipt?.wallMs ?? 0))
  return ageMs >= retainedWriteMsMin && mayHaveBeenReaped(dependencies, entry)
}

/**
 * True for a write that was made so recently that it cannot have been deleted and reaped. That is
 * never sure if the caller has chosen the request id, because the call may then be a retry of a
 * write of any age.
 */
export function isTooYoungToBeReaped(
  { clock }: Dependencies,
  { madeAtMs, hasCallersRequestId }: OutboxEntry
): boolean {
  return !hasCallersRequestId && Math.abs(clock.wallMs() - madeAtMs) < recentMs
}

/**
 * If the delivered writes exceed a limit, gives the oldest to `forget`, until a sixteenth of the
 * limit is free. They go in batches, because a `Map` finds its oldest entry more slowly after each
 * deletion.
 */
export function forgetOldest(
  { at: { delivered } }: Entries,
  isDevice: boolean,
  forget: (entry: OutboxEntry) => void
): void {
  const countMax = isDevice ? retainedWritesMax : recentWritesMax
  const bytesMax = isDevice ? retainedWriteBytesMax : recentWriteBytesMax
  if (delivered.size <= countMax && delivered.bytes <= bytesMax) return
  for (const oldest of delivered.entries.values()) {
    if (delivered.size <= (countMax * 15) / 16 && delivered.bytes <= (bytesMax * 15) / 16) return
    forget(oldest)
  }
}
