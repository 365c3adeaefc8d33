/**
 * Enforces the *retention* of the continuous backup, which is how far back a restore can go. It
 * deletes the snapshots and segments that no restore to a time in that period needs.
 *
 * A *stream* is one server's log of numbered segments. Its *spans* are the bucket's objects that
 * hold them, each with the segments `first` to `last` (`format.ts`). A stream also has snapshots,
 * whose data is in *blocks*. A restore loads a snapshot, and replays the segments after the
 * snapshot's number `from`.
 *
 * A stream's *tip* is its last segment, whose header names the server that writes the stream
 * (`holder`). A stream is *retired* by appending a segment with the `mark` `'retired'`. A restore
 * to any later time ignores that stream.
 *
 * `atMs` is a time by the machine's clock, and `storedAtMs` one by the bucket's.
 */
import { names } from './format.ts'
import { append, tipsOf, type LeaseCandidate } from './lease.ts'
import type { ListedStream } from './listing.ts'

const dayMs = 86_400_000

/**
 * An object has left the retention only if the clocks of the machine and of the bucket both say so.
 */
export interface Cutoff {
  readonly machineMs: number
  readonly bucketMs: number
  /** When the bucket stored the last segment. */
  readonly bucketNowMs: number
}

/**
 * Computes the cutoff for a stream: its retention, counted back from now by both clocks.
 *
 * If the bucket is a folder, its times come from the machine's own clock, so there is no second
 * clock. Say that this clock jumps a year ahead. All restore points would then look expired, and be
 * deleted. The jump shows as a *leap* between the times of two segments, but so does a long
 * downtime. So the time after a leap is trusted only once the new date has lasted for a day.
 */
export function cutoffOf(
  { clock, self }: LeaseCandidate,
  { spans }: ListedStream,
  retentionMs: number
): Cutoff {
  const bucketNowMs = spans.at(-1)?.storedAtMs ?? 0
  // This looks for a leap within the last day, and returns the span just before it. While a server
  // runs, it sends a segment at least every `takeoverMs`. So a span with n segments is normally
  // stored at most n times `takeoverMs` after the span before it. If it was stored more than a day
  // later than that, the time has leapt between the two.
  const beforeLeap = spans.findLast(({ storedAtMs }, at) => {
    const next = spans[at + 1]
    if (next === undefined || Math.abs(bucketNowMs - next.storedAtMs) > dayMs) return false
    return next.storedAtMs - storedAtMs > dayMs + (next.last - next.first + 1) * self.takeoverMs
  })
  const trustedMs = Math.min(beforeLeap?.storedAtMs ?? Infinity, bucketNowMs)
  return { machineMs: clock.wallMs() - retentionMs, bucketMs: trustedMs - retentionMs, bucketNowMs }
}

/**
 * Prunes this server's stream. It keeps the last snapshot before the cutoff, which the oldest
 * restore point needs, and returns that snapshot's time.
 */
export async function pruneOwn(
  { sealed }: LeaseCandidate,
  { spans, snapshots, blocks }: ListedStream,
  cutoff: Cutoff
): Promise<number> {
  const oldest = oldestNeeded(snapshots, cutoff)
  if (oldest === undefined) return 0
  const retained = new Set(snapshots.map(({ from }) => from).filter(from => from >= oldest.from))
  // A restore may ask for a time before the stream's oldest snapshot. If segment 1 is there, the
  // restore concludes that the stream only began later, which is harmless. If it is missing, the
  // restore concludes that the data was pruned, and fails. So segment 1 stays for as long as the
  // first snapshot does.
  const isUnpruned = oldest === snapshots[0] && spans[0]?.first === 1
  // A span is needless if the snapshot `oldest` has all its segments. Spans can also overlap,
  // because small ones are merged into larger ones, so a span is needless too if an earlier span of
  // the list reaches as far.
  let reached = isUnpruned ? 0 : oldest.from
  const needless = spans.filter(({ last }) => {
    const isCovered = last <= reached
    reached = Math.max(reached, last)
    return isCovered
  })
  const oldSnapshots = snapshots.filter(({ from }) => !retained.has(from))
  const oldBlocks = blocks.filter(({ from }) => !retained.has(from))
  for (const objects of [oldSnapshots, oldBlocks, needless])
    await sealed.bucket.delete(objects.map(({ name }) => name))
  return Math.min(oldest.atMs, oldest.storedAtMs)
}

/** The last snapshot before the cutoff, or else the first snapshot. */
function oldestNeeded(
  snapshots: ListedStream['snapshots'],
  { machineMs, bucketMs, bucketNowMs }: Cutoff
): ListedStream['snapshots'][number] | undefined {
  let [oldest] = snapshots
  for (const snapshot of snapshots) {
    if (snapshot.storedAtMs <= bucketMs && snapshot.atMs <= machineMs) oldest = snapshot
    // The search ends at a snapshot that was stored within the retention. All later ones are recent
    // too, even if a wrong clock has made them look old. A snapshot that is dated in the future has
    // a wrong date itself, so it does not end the search.
    else if (snapshot.storedAtMs > bucketMs && snapshot.storedAtMs <= bucketNowMs) break
  }
  return oldest
}

/**
 * Retires and deletes streams other than the one that this server writes. A retired stream is
 * deleted when its last data has left the retention.
 *
 * Two kinds of stream are retired. One is a stream from which this server was restored. The server
 * has taken it over, and so is its `holder`, but has all its data in a snapshot of its own. The
 * other is the stream of a server that is no member any more, once the retention has passed.
 */
export async function pruneOthers(
  candidate: LeaseCandidate,
  streams: readonly ListedStream[],
  { machineMs, bucketMs }: Cutoff
): Promise<void> {
  const { sealed, self, isMember } = candidate
  const { bucket } = sealed
  for (const tip of await tipsOf(sealed, streams)) {
    const { holder, mark, atMs } = tip.head
    const { snapshots, blocks, spans } = streams.find(({ id }) => id === tip.id) as ListedStream
    // The last span of a retired stream has only the mark, so the one before it dates the data.
    const lastWritten = spans.at(mark === 'retired' ? -2 : -1)
    const isExpired = atMs < machineMs && (lastWritten?.storedAtMs ?? 0) < bucketMs
    if (mark !== 'retired') {
      // A stream is first marked as retired, and deleted only in a later round. Otherwise a restore
      // could meet a half-deleted stream, and take it for damaged.
      if (holder === self.holder) await append(candidate, tip, 'retired')
      // This mark is dated just after the stream's last segment, and not now. So the stream still
      // counts as expired in the next round, and is not kept for another retention.
      else if (!isMember(holder) && isExpired) await append(candidate, tip, 'retired', atMs + 1)
    } else if (isExpired) {
      // The span with the mark goes last, so that a half-deleted stream is still a retired one.
      const files = await bucket.list(names.files(tip.id))
      for (const objects of [snapshots, blocks, files, spans.slice(0, -1), spans.slice(-1)])
        await bucket.delete(objects.map(({ name }) => name))
    }
  }
}
