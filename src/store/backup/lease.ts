/**
 * The lease that gives a continuous backup one writer. Each server appends numbered segments to its
 * own log in the bucket, which the code calls a *stream*. A server acquires a stream's lease by
 * conditionally creating the next segment. That fences the previous holder: its next upload has the
 * same number, so the bucket refuses it.
 *
 * The header of the last segment (`SegmentHead` in `format.ts`) gives the state of the lease:
 *
 * | state | the last segment | a server that wants the stream |
 * | --- | --- | --- |
 * | its own | has that server's peer id (`holder`) and folder (`place`) | acquires it at once |
 * | held | is at most `takeoverMs` old | waits, and gives up if segments keep coming |
 * | expired | is older | acquires it, after a short wait for another segment |
 * | released | has the `mark` `'stopped'` | acquires it at once |
 * | retired | has the `mark` `'retired'` | ignores it, because another stream has its data |
 */
import { equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import { pause } from '../support/pause.ts'
import { names, segmentName, type SegmentHead } from './format.ts'
import { lastSegmentOf, streamsIn, type ListedStream } from './listing.ts'
import type { Checkpoint } from './checkpoint.ts'
import { foreignError, heldError, olderError, outdatedRestoreError } from './refusals.ts'
import type { SealedBucket } from './sealed-bucket.ts'

/**
 * Intervals as fractions of the lease's duration, `takeoverMs`. The holder sends a segment at least
 * every `heartbeat`, repeats a failed upload after `retry`, and checks the bucket's contents every
 * `verify`.
 *
 * A *candidate*, a server that wants the lease, watches even an expired lease for the time `look`.
 * After an outage of the bucket, the lease of a living holder looks expired too. `look` is longer
 * than `retry`, so that holder renews its lease before the candidate takes it.
 */
export const takeoverShares = {
  heartbeat: 1 / 3,
  look: 1 / 9,
  retry: 1 / 15,
  verify: 4 / 3
} as const

const attemptsMax = 5
/** How long a competing server's write may take to show, in a bucket without conditional writes. */
const rivalWriteMs = 500

/** The end of the stream `id`: the number and the header of its last segment. */
export interface Tip {
  readonly id: number
  readonly last: number
  readonly head: SegmentHead
}

export interface LeaseWaitOptions {
  readonly sealed: SealedBucket
  readonly clock: Clock
  /** How long a holder that is alive gets to stop, as in a deploy. */
  readonly waitMs: number
  readonly warn: (message: string) => void
}

export interface LeaseCandidate extends LeaseWaitOptions {
  readonly self: Pick<SegmentHead, 'holder' | 'place' | 'takeoverMs'>
  readonly isMember: (peerId: string) => boolean
}

export async function tipsOf(
  sealed: SealedBucket,
  streams: readonly ListedStream[]
): Promise<Tip[]> {
  const tips: Tip[] = []
  for (const stream of streams) {
    const head = await sealed.lastHead(stream)
    if (head !== undefined) tips.push({ id: stream.id, last: lastSegmentOf(stream), head })
  }
  return tips
}

/**
 * Waits until the leases that `isWanted` selects have expired or are released. The clocks of two
 * servers may differ, so a segment's age is measured by the bucket's clock. Throws
 * `ERR_STORE_LOCKED` if a holder still renews its lease after `waitMs`.
 */
export async function awaitLeaseExpiry(
  { sealed, clock, waitMs, warn }: LeaseWaitOptions,
  isWanted: (tip: Tip) => boolean = () => true
): Promise<void> {
  const { bucket } = sealed
  // To learn the bucket's time, this writes a small object and reads its timestamp. The loop does
  // not write it again, because R2 takes only one write a second to a key. It adds the time that
  // has passed on this server's monotonic clock.
  await bucket.replace(names.clock, Uint8Array.of(0))
  let objects = await bucket.list(names.streams)
  const bucketStartMs =
    objects.find(({ name }) => name === names.clock)?.storedAtMs ?? clock.wallMs()
  const startMs = clock.monotonicMs()
  // The tips of the held leases at the first look. A lease whose tip has moved since was renewed.
  let firstTips: readonly Tip[] | undefined
  for (;;) {
    // The time is taken before the listing, or a slow listing would make the lease seem older.
    const waitedMs = clock.monotonicMs() - startMs
    if (firstTips !== undefined) objects = await bucket.list(names.streams)
    const streams = streamsIn(objects)
    const nowMs = bucketStartMs + waitedMs
    const wasRenewed = ({ id, last }: Tip): boolean =>
      firstTips?.some(tip => tip.id === id && tip.last === last) === false
    const isHeld = ({ id, head: { mark, takeoverMs } }: Tip): boolean => {
      if (mark === 'stopped' || mark === 'retired') return false
      const { spans = [] } = streams.find(stream => stream.id === id) ?? {}
      const isRecent = spans.some(({ storedAtMs }) => nowMs - storedAtMs <= takeoverMs)
      return isRecent || waitedMs < takeoverMs * takeoverShares.look
    }
    // If no lease is held, `takeoverMs` below is `-Infinity`, and the function returns at once.
    const held = (await tipsOf(sealed, streams)).filter(isWanted).filter(isHeld)
    const takeoverMs = Math.max(...held.map(({ head }) => head.takeoverMs))
    if (held.some(wasRenewed) && waitedMs >= waitMs) throw heldError(bucket.location)
    // The wait also ends if this server has itself seen no renewal for a whole `takeoverMs`. If the
    // bucket's clock was set back, a dead server's segments would otherwise go on looking recent.
    if (!held.some(wasRenewed) && waitedMs > takeoverMs) return
    if (firstTips === undefined)
      warn(
        `Another server has been writing the backup in ${bucket.location}. Waiting until it has ` +
          `stopped, or has been silent for ${takeoverMs / 1000} seconds.`
      )
    firstTips ??= held
    await pause(clock, takeoverMs / 30)
  }
}

/**
 * Acquires this server's stream, and returns its new tip. Throws `ERR_STORE_LOCKED` if this server
 * may write no stream here.
 *
 * `mark` goes into the header of the first new segment, and tells a later restore whether commits
 * before that segment may be missing from the backup:
 * - `'resumed'`: the server has started again. Commits may be missing, unless it had stopped
 *   cleanly, with the mark `'stopped'`.
 * - `'late'`: the server has run without the bucket, because it could not write there at first, or
 *   because an earlier run had no backup. So commits may be missing even after a clean stop.
 *
 * `checkpoint` is what this server's own disk records of the backup. Its `origin` tells whether the
 * server's data comes from a restore, and is `undefined` if it does not. After a restore of the
 * latest state, `origin` is an object with the number of each stream's last segment at that time.
 * After a restore of an earlier point, which an operator has chosen, `origin` is `'chosen'`. The
 * new segment then gets the mark `'replaced'` in place of `mark`.
 */
export async function acquireLease(
  candidate: LeaseCandidate,
  checkpoint: Checkpoint,
  mark: 'resumed' | 'late'
): Promise<Tip> {
  const { sealed, self, clock } = candidate
  const isOfOthers = ({ head }: Tip): boolean =>
    head.holder !== self.holder || head.place !== self.place
  let hasWaited = false
  for (let attempts = 0; attempts < attemptsMax;) {
    const streams = await sealed.streams()
    const tips = (await tipsOf(sealed, streams)).filter(({ head }) => head.mark !== 'retired')
    const toAcquire = streamsToAcquire(candidate, checkpoint, tips)
    // A restore to the latest point has already waited for these leases, before it read the streams.
    const isRestoredToLatest = typeof checkpoint.origin === 'object'
    if (!hasWaited && !isRestoredToLatest && toAcquire.some(isOfOthers)) {
      await awaitLeaseExpiry(
        candidate,
        tip => isOfOthers(tip) && toAcquire.some(({ id }) => id === tip.id)
      )
      hasWaited = true
      continue
    }
    const newStream = { id: (streams.at(-1)?.id ?? 0) + 1, last: 0 }
    const [own = newStream, ...others] = toAcquire
    const opened = await fence(candidate, own, checkpoint.origin === 'chosen' ? 'replaced' : mark)
    if (opened !== undefined) {
      const released = await Promise.all(others.map(tip => fence(candidate, tip, 'stopped')))
      if (!released.includes(undefined)) return opened
    }
    // Another process has appended first.
    hasWaited = false
    attempts++
    await pause(clock, self.takeoverMs * takeoverShares.retry)
  }
  throw heldError(sealed.bucket.location)
}

/**
 * The streams whose leases this server needs: its own, and after a restore those of the servers that
 * it replaces. It appends to the first stream, and releases the others. If there is none, it begins
 * a new stream. Throws if the bucket has newer data than the server, or data of another cluster.
 */
function streamsToAcquire(
  { self, isMember, sealed }: LeaseCandidate,
  { origin, replaces, noted: checkpointed = 0 }: Checkpoint,
  tips: readonly Tip[]
): readonly Tip[] {
  const { location } = sealed.bucket
  const own = tips.filter(({ head }) => head.holder === self.holder)
  const others = tips.filter(tip => !own.includes(tip))
  // Before the holder sends a segment with rows, it records that segment's number on its disk. Each
  // header repeats the last recorded number (`noted`). If the bucket has a higher number than this
  // folder, the folder is an older copy of the holder's.
  if (own.some(({ head }) => head.noted > checkpointed)) throw olderError(location)
  // If any other stream belongs to a member of this server's cluster, the bucket is that cluster's.
  // The server then needs only its own stream.
  if (others.length === 0 || others.some(({ head }) => isMember(head.holder))) return own
  // The other streams belong to servers that this one does not know. It may take them over only if
  // it was restored from them (`origin` is set), and none has grown since. A stream that has grown
  // has writes which this server lacks. Where each stream ended at the restore is recorded in
  // `origin`, or in `replaces` if the operator chose an earlier point.
  if (origin === undefined) {
    if (own.length === 0) throw foreignError(location)
    return own
  }
  const endsAtRestore = origin === 'chosen' ? replaces : origin
  if (others.some(({ id, last }) => endsAtRestore?.[id] !== last))
    throw outdatedRestoreError(location)
  return tips
}

/**
 * Fences the stream's holder by creating the segment that the holder would write next. In a bucket
 * without conditional writes, an upload of the holder that is under way may overwrite that segment.
 * So such a bucket gets two segments. After each upload there, the holder checks whether the next
 * segment exists. It finds the second one, and stops.
 */
async function fence(
  candidate: LeaseCandidate,
  end: Omit<Tip, 'head'> & Partial<Tip>,
  mark: SegmentHead['mark']
): Promise<Tip | undefined> {
  const first = await append(candidate, end, mark)
  if (first === undefined || !candidate.sealed.ignoresConditions) return first
  // The mark `resumed` says that commits before its segment may be missing. The second segment does
  // not repeat that mark, or a restore would conclude that the server had crashed between these two
  // segments.
  return append(candidate, first, mark === 'resumed' ? undefined : mark)
}

/** Adds a segment without rows. `undefined` if another process was faster. */
export async function append(
  { sealed, clock, self }: LeaseCandidate,
  { id, last, head: before }: Omit<Tip, 'head'> & Partial<Tip>,
  mark: SegmentHead['mark'],
  atMs: number = timeAfter(before?.atMs ?? 0, clock)
): Promise<Tip | undefined> {
  const head = {
    ...self,
    atMs,
    noted: before?.holder === self.holder ? before.noted : 0,
    hasBase: before?.hasBase === true,
    mark
  }
  const name = segmentName(id, last + 1)
  const bytes = await sealed.sealRows(name, head, [])
  if (!(await sealed.createSegment(id, last + 1, bytes))) return undefined
  if (sealed.ignoresConditions) {
    // Without conditional writes, two servers that start at once both find the name free, and the
    // later write wins. So each waits a moment, and reads back whose segment is there.
    await pause(clock, Math.min(self.takeoverMs * takeoverShares.retry, rivalWriteMs))
    const stored = await sealed.bucket.read(name)
    if (stored === undefined || !equalBytes(stored, bytes)) return undefined
  }
  return { id, last: last + 1, head }
}

/**
 * The timestamp for a new segment. Timestamps increase strictly, so that each names one restore
 * point. But if the last one is over a minute ahead, its clock was wrong, and it is ignored.
 */
export function timeAfter(beforeMs: number, clock: Clock): number {
  const nowMs = Math.floor(clock.wallMs())
  return beforeMs - nowMs > 60_000 ? nowMs : Math.max(nowMs, beforeMs + 1)
}
