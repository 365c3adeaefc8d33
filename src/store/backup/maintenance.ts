/**
 * The background loop of a continuous backup, at the server that holds the backup's lease. It runs
 * one task at a time: it sends a snapshot, verifies that the bucket still has all objects, or
 * prunes old ones. A snapshot is fuzzy: commits go on while it is read, and the segments of that
 * time make it consistent.
 *
 * A *segment* is one uploaded batch of commits, and a *stream* is one server's log of segments
 * (`README.md`). The *tip* is the stream's last segment. A *gap* is a period whose commits may be
 * in no segment. A new snapshot closes it.
 *
 * The *bucket* is the object storage that holds the backup. `candidate` is this server as a
 * contender for the lease, and has its clock and its access to the bucket. `sender` uploads the
 * segments, and `problems` has the failures that the backup's status reports.
 */
import { backoffMs } from '../../dynamo/core/backoff.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { streamLogBytesMax } from '../../dynamo/core/limits.ts'
import type { Storage } from '../../dynamo/ports/storage.ts'
import type { StreamTimes } from '../support/bucket.ts'
import { Alarm } from './alarm.ts'
import { deleted, names, type Row } from './format.ts'
import { takeoverShares, type LeaseCandidate, type Tip } from './lease.ts'
import { hasSegments, lastSegmentOf, type ListedStream } from './listing.ts'
import { Compactor } from './compaction.ts'
import { writeCheckpoint } from './checkpoint.ts'
import { damageIn } from './other-streams.ts'
import type { Problems } from './problems.ts'
import { cutoffOf, pruneOthers, pruneOwn } from './pruning.ts'
import type { Sender } from './sender.ts'
import { allRows, sendBlocks } from './stored-rows.ts'

/**
 * The backup of a server's files. Their bytes are separate objects in the bucket, and the stream
 * has only rows that name those objects.
 */
export interface StreamFiles {
  /** Sends all files that the bucket lacks, and gives the rows of all. */
  all(stream: number): Promise<Iterable<Row>>
  /** Deletes the bytes that no restore point since `oldestMs` needs. */
  prune(oldestMs: number, bucketNowMs: number): Promise<void>
  /**
   * Resolves to false if the bucket has lost a file. Listing the files is costly, so most calls
   * skip the check, unless `isDemanded` says that a caller has asked for a verification.
   */
  verify(isDemanded: boolean): Promise<boolean>
  readonly unsentSinceMs: number
}

export interface MaintenanceDependencies {
  readonly candidate: LeaseCandidate
  readonly cluster: string
  readonly times: StreamTimes
  readonly storage: Storage
  readonly sender: Sender
  readonly problems: Problems
  readonly files: StreamFiles | undefined
  readonly signal: AbortSignal
  /** Tells the peer of a stored row that a snapshot has found damaged. */
  readonly damaged: (key: Uint8Array) => void
  readonly snapshotCompleted: () => void
  /** Is called when another server has appended to this server's stream, and so has its lease. */
  readonly takenOver: () => void
}

type Task = 'snapshot' | 'verify' | 'pruning'

const hourMs = 3_600_000
const dayMs = 86_400_000
const snapshotRetryMsMax = hourMs / 6
/** A new snapshot is sent once the segments since the last one take more objects than this. */
const objectsMax = 90

export class Maintenance {
  /**
   * Since when the storage may have commits that are in no segment, or `Infinity` if there is no
   * gap. The next snapshot has those commits.
   */
  gapSinceMs: number
  readonly #dependencies: MaintenanceDependencies
  readonly #compactor: Compactor
  readonly #alarm: Alarm
  /**
   * The last snapshot that was sent. `from` is the last segment before it, and `objects` has the
   * names of its parts in the bucket.
   */
  #snapshot = { from: 0, sentAtMs: 0, rowBytes: 0, objects: [] as readonly string[] }
  /**
   * Counts the gaps that were noticed. A snapshot closes the gap only if no further one has opened
   * while it was sent.
   */
  #gapCount = 0
  /** How often objects were found missing since the last successful verification. */
  #losses = 0
  #checkpointedSegment = 0
  #lastSegmentAtMs = 0
  /**
   * The wall clock minus the monotonic clock at the start. A jump of the wall clock changes that
   * difference.
   */
  readonly #clockOffsetMs: number
  /** The bytes of the rows in the segments since the last snapshot. */
  #rowBytes = 0
  /** When each periodic task is due next. 0 means at once. */
  readonly #dueMs = { verify: 0, pruning: 0 }
  /** The callers of `verify` that wait for a verification, or for the snapshot that it causes. */
  readonly #verifyWaiters = new Set<(isWhole: boolean) => void>()
  #isIdle = false

  constructor(dependencies: MaintenanceDependencies, startedAtMs: number) {
    const { candidate, sender, signal } = dependencies
    this.#dependencies = dependencies
    this.gapSinceMs = startedAtMs
    this.#clockOffsetMs = candidate.clock.wallMs() - candidate.clock.monotonicMs()
    this.#compactor = new Compactor(candidate.sealed.bucket, sender.tip.id)
    this.#alarm = new Alarm(candidate.clock)
    signal.addEventListener('abort', () => this.#alarm.ring())
  }

  /** Call for each segment that the bucket has taken. */
  sent({ last, head }: Tip, segment: Uint8Array, rowBytes: number): void {
    // The clock has gone back, so a new snapshot is needed. A point-in-time restore stops at the
    // first segment that is later than its time. If a segment is wrongly dated 15:00, and the next
    // is dated 12:00, a restore to 13:00 would stop before both.
    if (head.atMs < this.#lastSegmentAtMs)
      this.noticeGap(this.#dependencies.candidate.clock.monotonicMs())
    this.#lastSegmentAtMs = head.atMs
    this.#rowBytes += rowBytes
    this.#compactor.add(last, segment)?.catch(this.#compactionFailed)
    if (this.#isIdle) this.#alarm.ring()
  }

  readonly #compactionFailed = (error: unknown): void => {
    this.#dependencies.problems.failed('pruning', error)
    this.#dueMs.pruning = 0
  }

  /**
   * Call after an outage. The bucket may have come back empty, so this makes a pruning due, which
   * begins with a verification.
   */
  bucketIsBack(): void {
    this.#dueMs.pruning = 0
    this.#alarm.ring()
  }

  noticeGap(sinceMs: number): void {
    this.#gapCount++
    this.gapSinceMs = Math.min(this.gapSinceMs, sinceMs)
  }

  /** Compares the bucket with what was sent, and sends what is missing. False if either fails. */
  verify(): Promise<boolean> {
    this.#alarm.ring()
    return new Promise(resolve => this.#verifyWaiters.add(resolve))
  }

  async run(): Promise<void> {
    const { candidate, signal } = this.#dependencies
    const failures = { snapshot: 0, verify: 0, pruning: 0 }
    while (!signal.aborted) {
      const task = this.#nextTask()
      const leftMs = Math.min(...Object.values(this.#dueMs)) - candidate.clock.monotonicMs()
      this.#isIdle = task === undefined
      if (task === undefined) await this.#alarm.sleep(leftMs)
      else if (await this.#attempt(task)) failures[task] = 0
      else {
        if (task !== 'pruning') this.#resolveWaiters([...this.#verifyWaiters], false)
        const retryMs = this.#retryMs(task, ++failures[task])
        // No other task runs before a failed snapshot is tried again. A failed verification has
        // already set its next time.
        if (task === 'snapshot') await this.#alarm.sleep(retryMs)
        else if (task === 'pruning') this.#dueMs.pruning = candidate.clock.monotonicMs() + retryMs
      }
    }
    this.#resolveWaiters([...this.#verifyWaiters], false)
  }

  #retryMs(task: Task, failures: number): number {
    return backoffMs(failures, {
      firstMs: this.#dependencies.times.takeoverMs * takeoverShares.retry,
      longestMs: task === 'snapshot' ? snapshotRetryMsMax : hourMs
    })
  }

  /** A caller of `verify` is served first, unless there is a gap, which only a snapshot closes. */
  #nextTask(): Task | undefined {
    const nowMs = this.#dependencies.candidate.clock.monotonicMs()
    if (this.#verifyWaiters.size > 0 && this.gapSinceMs === Infinity) return 'verify'
    if (this.#isSnapshotDue()) return 'snapshot'
    return (['pruning', 'verify'] as const).find(task => this.#dueMs[task] <= nowMs)
  }

  #resolveWaiters(waiters: readonly ((isWhole: boolean) => void)[], isWhole: boolean): void {
    for (const waiter of waiters) if (this.#verifyWaiters.delete(waiter)) waiter(isWhole)
  }

  /** False if the task has to be tried again. */
  async #attempt(task: Task): Promise<boolean> {
    const { problems, signal } = this.#dependencies
    try {
      if (task === 'snapshot') await this.#sendSnapshot()
      else if (task === 'verify') await this.#verify()
      else await this.#prune()
      problems.succeeded(task)
      return true
    } catch (error) {
      if (signal.aborted) return true
      // At a shutdown the peer closes its storage just before this loop is ended. That is no
      // problem of the backup, whose last snapshot and segments are still whole.
      if (isStoreError(error) && error.code === 'ERR_CLOSED') return false
      // If the upload of segments is failing too, the bucket's outage is reported already, so a
      // failed verification is not reported as well. `bucketIsBack` causes another after the
      // outage.
      if (task !== 'verify' || !problems.has('segments')) problems.failed(task, error)
      if (task === 'snapshot') await this.#freeSpace().catch(() => undefined)
      return false
    }
  }

  /**
   * Prunes after a failed snapshot. A full bucket takes no snapshot, so pruning must not wait for
   * one.
   */
  async #freeSpace(): Promise<void> {
    const { candidate, sender } = this.#dependencies
    const own = (await candidate.sealed.streams()).find(({ id }) => id === sender.tip.id)
    if (own !== undefined)
      await pruneOwn(candidate, own, cutoffOf(candidate, own, this.#retentionMs))
  }

  /**
   * The retention, plus any forward jump of the wall clock, which must not make all restore points
   * look old.
   */
  get #retentionMs(): number {
    const { clock } = this.#dependencies.candidate
    const { retentionMs } = this.#dependencies.times
    return retentionMs + Math.max(clock.wallMs() - clock.monotonicMs() - this.#clockOffsetMs, 0)
  }

  /**
   * A snapshot is due to close a gap, after a failed one, or when the segments since the last one
   * have become too many, too large or too old.
   */
  #isSnapshotDue(): boolean {
    const { candidate, times, problems } = this.#dependencies
    const ageMs = candidate.clock.monotonicMs() - this.#snapshot.sentAtMs
    const bytesMax = Math.min(
      streamLogBytesMax / 4 + 2 * this.#snapshot.rowBytes,
      streamLogBytesMax
    )
    return (
      this.gapSinceMs !== Infinity ||
      problems.has('snapshot') ||
      this.#compactor.objects > objectsMax ||
      this.#rowBytes > bytesMax ||
      (this.#rowBytes > 0 && ageMs > Math.min(dayMs, times.retentionMs))
    )
  }

  /**
   * Sends a snapshot while commits go on. `sender.cut()` ends a segment and returns the tip, once
   * before the scan (`from`) and once after it (`until`). The segments between those make the
   * snapshot consistent. If a new gap opens meanwhile, the snapshot does not close it, and another
   * follows.
   */
  async #sendSnapshot(): Promise<void> {
    const { candidate, storage, sender, files, signal } = this.#dependencies
    const { sealed, clock } = candidate
    // If something keeps deleting objects from the bucket, each verification finds a loss and asks
    // for a new snapshot. This backoff keeps that from becoming a busy loop.
    if (this.#losses > 1)
      await this.#alarm.sleep(
        backoffMs(this.#losses, { firstMs: 2000, longestMs: snapshotRetryMsMax })
      )
    const gapsAtStart = this.#gapCount
    await this.checkpoint(sender.tip.last)
    const fileRows = (await files?.all(sender.tip.id)) ?? []
    const { id: stream, last: from } = await sender.cut()
    this.#rowBytes = 0
    await this.#compactor.startAnew().catch(this.#compactionFailed)
    const rows = allRows(storage, fileRows, key => this.#damaged(key))
    const { blocks, objects, rowBytes } = await sendBlocks(sealed, { stream, from }, rows, signal)
    await this.checkpoint(sender.tip.last)
    const { last: until, head } = await sender.cut()
    if (gapsAtStart !== this.#gapCount) return
    const name = names.snapshot(stream, { from, until, atMs: head.atMs, blocks })
    // The snapshot is complete once this object exists. Its name says all that a restore needs, so
    // its content is empty (`deleted` is an empty array).
    await sealed.bucket.replace(name, await sealed.cipher.seal(name, deleted))
    // The headers of later segments say that this stream has had a snapshot.
    sender.headFields.hasBase = true
    this.#snapshot = { from, sentAtMs: clock.monotonicMs(), rowBytes, objects: [...objects, name] }
    this.#dueMs.pruning = 0
    if (gapsAtStart !== this.#gapCount) return
    this.gapSinceMs = Infinity
    this.#dependencies.snapshotCompleted()
  }

  /**
   * Fails the snapshot, which must not silently lack a key. The peer repairs or drops the row
   * before the next try.
   */
  #damaged(key: Uint8Array): never {
    this.#dependencies.damaged(key)
    throw new StoreError(
      'ERR_RECORD_CORRUPT',
      'A stored row is damaged. Check the disk. The earlier moments of the backup have that row.'
    )
  }

  /**
   * Records on the local disk that the stream has reached this segment. The write is also a
   * barrier: commits finish in order, so afterwards the sender knows of every commit that a scan
   * has seen.
   */
  async checkpoint(segment: number): Promise<void> {
    const { storage, sender } = this.#dependencies
    this.#checkpointedSegment = Math.max(this.#checkpointedSegment, segment)
    const noted = this.#checkpointedSegment
    // A failure is ignored, because a server with a full disk needs its backup all the more.
    await writeCheckpoint(storage, { noted }).then(
      () => (sender.headFields.noted = noted),
      () => undefined
    )
  }

  async #prune(): Promise<void> {
    const { candidate, sender, files, times } = this.#dependencies
    this.#dueMs.pruning = candidate.clock.monotonicMs() + Math.min(hourMs, times.retentionMs)
    await this.#repairLabel()
    const streams = await this.#verify()
    const own = streams.find(({ id }) => id === sender.tip.id)
    if (own === undefined) return
    const cutoff = cutoffOf(candidate, own, this.#retentionMs)
    const others = streams.filter(stream => stream !== own)
    await pruneOthers(candidate, others, cutoff)
    const oldestMs = await pruneOwn(candidate, own, cutoff)
    await files?.prune(oldestMs, cutoff.bucketNowMs)
  }

  /** Writes the *label* again if it is missing. That object names the backup's cluster. */
  async #repairLabel(): Promise<void> {
    const { sealed } = this.#dependencies.candidate
    const { cluster } = this.#dependencies
    if ((await sealed.readLabel(cluster)) === undefined) await sealed.createLabel(cluster)
  }

  /**
   * Checks that the bucket still has all of this server's stream and files. A loss opens a gap, so
   * that a new snapshot follows. Returns the bucket's streams, or none if this server's stream is
   * not whole. Then nothing is pruned.
   */
  async #verify(): Promise<readonly ListedStream[]> {
    const { candidate, sender, files, times, problems } = this.#dependencies
    const { sealed, clock } = candidate
    const waiters = [...this.#verifyWaiters]
    this.#dueMs.verify = clock.monotonicMs() + times.takeoverMs * takeoverShares.verify
    if (waiters.length > 0) await this.#repairLabel()
    const { id, last } = sender.tip
    const isWhole = (stream: ListedStream): boolean =>
      stream.id === id && this.#isWhole(stream, last)
    let streams = await sealed.streams()
    // A listing can miss the segments that are merged while it runs.
    if (!streams.some(isWhole)) streams = await sealed.streams()
    // One segment beyond the tip may be this server's own upload in flight. More than that are
    // another server's.
    if (streams.some(stream => stream.id === id && lastSegmentOf(stream) > sender.tip.last + 1)) {
      this.#dependencies.takenOver()
      return []
    }
    if (!streams.some(isWhole) || (await files?.verify(waiters.length > 0)) === false) {
      this.noticeLoss()
      return []
    }
    if (this.gapSinceMs !== Infinity) return []
    this.#losses = 0
    const others = streams.filter(stream => stream.id !== id)
    const damage = await damageIn(candidate, others)
    if (damage === undefined) problems.succeeded('others')
    else problems.failed('others', damage)
    problems.succeeded('verify')
    this.#resolveWaiters(waiters, true)
    return streams
  }

  /**
   * True if the listing has all objects of the last snapshot, and all segments after it up to
   * `last`.
   */
  #isWhole(stream: ListedStream, last: number): boolean {
    const { from, objects } = this.#snapshot
    const readable = [...stream.snapshots, ...stream.blocks].filter(
      one => one.isUnreadable !== true
    )
    const listed = new Set(readable.map(({ name }) => name))
    return objects.every(name => listed.has(name)) && hasSegments(stream, { first: from + 1, last })
  }

  /** Reports that the bucket has lost objects, and opens a gap, so that a new snapshot follows. */
  noticeLoss(): void {
    const { sealed, clock } = this.#dependencies.candidate
    const message =
      `Objects have gone from ${sealed.bucket.location}, or cannot be read, so they are sent again. ` +
      'Let nothing else delete or archive there, such as a lifecycle rule.'
    this.#dependencies.problems.failed('snapshot', new StoreError('ERR_BACKUP_CORRUPT', message))
    this.#losses++
    this.noticeGap(clock.monotonicMs())
  }
}
