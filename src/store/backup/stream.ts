/**
 * The continuous backup of one server, from its start to its stop. It acquires the *lease* that
 * makes it the only writer (`lease.ts`). It uploads the *commits*, which are the writes to the
 * server's own storage, in batches called *segments* (`sender.ts`), and lets callers wait for that.
 * `maintenance.ts` adds the snapshots. An outage of the bucket stops no write.
 *
 * Segments are numbered, and the bucket takes each number only once. So there is no separate lock:
 * the server that writes the next segment has the lease. The *tip* is the last segment that the
 * bucket has.
 *
 * The first segment under a lease has a `mark`, which tells a restore how it follows the earlier
 * ones (`format.ts`). `resumed` follows an ordinary start. `late` says that the server has run
 * without the bucket, so commits may be missing before it. `replaced` says that an operator has
 * restored other data, which does not follow from the earlier segments.
 *
 * `problems` has the current failures by their kind. `'segments'` means an *outage*: the bucket
 * takes no segments. `'lag'` means that an upload is overdue, or that the backup is catching up
 * after an outage. `'lease'` means that the backup has ended for good.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { streamWaitMs } from '../../dynamo/core/limits.ts'
import { isGone } from '../../dynamo/core/members/member-status.ts'
import { hooksOf, type BackupPriority } from '../extension/hooks.ts'
import { streamTimesDefault, type StreamTimes } from '../support/bucket.ts'
import { metric } from '../support/prometheus-text.ts'
import type { BackupStatus } from '../api/backup.ts'
import type { Peer } from '../api/peer.ts'
import type { Run } from '../engine/driver/run.ts'
import { atMost, within } from '../support/wait.ts'
import { runOf } from '../peer/service/direct-link.ts'
import { Alarm } from './alarm.ts'
import { names, type Row } from './format.ts'
import { acquireLease, takeoverShares } from './lease.ts'
import type { LeaseCandidate, Tip, LeaseWaitOptions } from './lease.ts'
import { endsOf } from './listing.ts'
import { readCheckpoint, writeCheckpoint, type Checkpoint } from './checkpoint.ts'
import { Problems } from './problems.ts'
import { withProgress } from './progress.ts'
import { takenOverError } from './refusals.ts'
import { overdueMs, Sender } from './sender.ts'
import { watchCommits } from './stored-rows.ts'
import { Maintenance, type StreamFiles } from './maintenance.ts'

export interface StreamOptions extends LeaseWaitOptions {
  readonly times: StreamTimes
  /**
   * Identifies this server's folder, and is stored with the lease. Only one process can run on a
   * folder. So a server that finds its own `place` in the lease knows that the holder has ended.
   */
  readonly place: string
  readonly files?: StreamFiles | undefined
}

/**
 * How long `verify` waits for the repair of the backup, which may take a whole snapshot. A stop
 * waits for that too, and systemd kills a service after 90 seconds.
 */
const repairMsMax = 60_000
/** A backup that is this much further behind than its `delayMs` counts as failing. */
const lagMsMax = 60_000
const lagging = {
  code: 'ERR_IO',
  message: 'The backup is over a minute behind. Check the speed of the link to the bucket.'
} as const

const isOutage = (error: unknown): boolean =>
  !isStoreError(error) || error.code === 'ERR_IO' || error.code === 'ERR_QUOTA'

const isLeaseRefusal = (error: unknown): boolean =>
  isStoreError(error) && error.code === 'ERR_STORE_LOCKED'

export class BackupStream {
  readonly problems: Problems
  readonly #peer: Peer
  readonly #run: Run
  readonly #options: StreamOptions
  readonly #candidate: LeaseCandidate
  readonly #startedAtMs: number
  readonly #ended = new AbortController()
  readonly #hasSnapshot = Promise.withResolvers<void>()
  /** Each of these ends one wait for the bucket. They are called when a segment fails. */
  readonly #outageListeners = new Set<() => void>()
  #sender: Sender | undefined
  #maintenance: Maintenance | undefined
  #segmentsSent = 0
  /** True once another server has the lease. */
  #isFenced = false

  constructor(peer: Peer, options: StreamOptions) {
    this.#peer = peer
    this.#run = runOf(peer)
    this.#options = options
    const { clock } = options
    this.#startedAtMs = clock.monotonicMs()
    this.#candidate = {
      ...options,
      self: { holder: peer.peerId, place: options.place, takeoverMs: options.times.takeoverMs },
      isMember: id => peer.members().some(({ peerId, status }) => peerId === id && !isGone(status))
    }
    // Each message gets the time, because the log drops a repeated line, and every outage must
    // show.
    this.problems = new Problems(clock, message => {
      const behind = `${Math.round(this.status().behindMs / 1000)} s behind`
      options.warn(`${message} (${behind} at ${new Date(clock.wallMs()).toISOString()})`)
    })
  }

  /** The last segment that the bucket has. */
  get tip(): Tip | undefined {
    return this.#sender?.tip
  }

  /**
   * Acquires the lease, and waits a few seconds for the first snapshot. If the bucket is away, the
   * server starts all the same, and the lease is acquired in the background. Throws if the bucket
   * is that of another server, secret or cluster.
   */
  async start(): Promise<void> {
    const { clock, sealed } = this.#options
    const { bucket } = sealed
    // Usually a server starts even if the bucket is away, and acquires the lease later. But it must
    // have the lease first if its folder has just been restored from the bucket's latest state. Two
    // machines may have restored the same state, and only the lease decides which of them may serve
    // it. Such a restore stores which segments it has read, as the `origin` of the local checkpoint
    // row. Otherwise `origin` is a string, or is missing.
    const isRestored = typeof (await readCheckpoint(this.#run.storage)).origin === 'object'
    const waitFor = <Result>(what: string, work: Promise<Result>): Promise<Result> =>
      withProgress(this.#options, () => `The start waits for ${bucket.location} to ${what}.`, work)
    try {
      if (!isRestored) await waitFor('answer', this.#firstAnswer())
      const { head } = await waitFor(
        'let this server write the backup',
        this.#acquireLease('resumed')
      )
      if (head.mark === 'replaced') await waitFor('take the restored data', this.#firstSnapshot())
      else await atMost(clock, streamWaitMs, this.#hasSnapshot.promise)
    } catch (error) {
      if (isRestored || !(isOutage(error) || this.#mayYetJoin(error))) throw error
      void this.#acquireLeaseLater(error)
    }
    const hooks = hooksOf(this.#peer)
    hooks.awaitBackup = priority => this.backedUp(priority)
    hooks.beginBackupBacklog = () => this.#sender?.beginBacklog()
    this.#run.protocol.serveBackupFlushes(() => this.backedUp())
  }

  /**
   * Waits a bounded time for the bucket's first answer. A silent bucket must not keep the app down
   * through all the retries of a call.
   */
  async #firstAnswer(): Promise<void> {
    const { clock, sealed } = this.#options
    const answered = sealed.bucket.read(names.label).then(() => true)
    if ((await atMost(clock, overdueMs, answered)) === undefined) throw this.#slowError(overdueMs)
  }

  /**
   * Waits for the first snapshot of restored data. Until it is there, no restore can use the later
   * segments.
   */
  async #firstSnapshot(): Promise<void> {
    const whole = this.#hasSnapshot.promise.then(() => true)
    while (this.status().state === 'starting')
      if (await atMost(this.#options.clock, streamWaitMs, whole)) return
  }

  /** Adds the row of a file to the next segment. */
  add(row: Row): void {
    this.#sender?.add([row])
  }

  /**
   * Resolves when the bucket has all commits so far. It also resolves if the bucket has an outage,
   * so that the outage holds no caller up.
   */
  async backedUp(priority: BackupPriority = 'foreground'): Promise<void> {
    // A caller in the background lets its rows wait for further ones, to share a segment. It waits
    // for the default delay, and not for the configured `delayMs`, which may be minutes.
    const lingerMs = priority === 'background' ? streamTimesDefault.delayMs : 0
    const sent = this.problems.has('segments') ? undefined : this.#sender?.flush(lingerMs)
    if (sent !== undefined) await this.#awaitOrReportOutage(sent, lingerMs)
    // If another server has taken the lease, it lacks these commits. The caller must not act as if
    // they were safe, so this never resolves, as if the process had crashed.
    if (this.#isFenced) await new Promise(() => {})
  }

  /**
   * Waits for `sent`, unless a segment fails. If it takes too long, that counts as an outage of the
   * bucket.
   */
  async #awaitOrReportOutage(sent: Promise<unknown>, lingerMs = 0): Promise<void> {
    const outcome = await this.#raceWithOutage(
      sent.then(() => true),
      lingerMs + streamWaitMs
    )
    if (outcome === undefined) this.#reportOutage(this.#slowError(streamWaitMs))
  }

  /**
   * Returns the result of `work`, or false as soon as a segment fails, or `undefined` after the
   * timeout.
   */
  #raceWithOutage(work: Promise<boolean>, timeoutMs: number): Promise<boolean | undefined> {
    return within<boolean>(this.#options.clock, timeoutMs, done => {
      const end = (outcome = false): void => {
        this.#outageListeners.delete(end)
        done(outcome)
      }
      this.#outageListeners.add(end)
      void work.then(end)
    })
  }

  status(): BackupStatus {
    // A *gap* is a time whose changes only the next snapshot will bring to the bucket. `Infinity`
    // means that there is no gap, or that nothing is unsent.
    const gapSinceMs = this.#maintenance?.gapSinceMs ?? this.#startedAtMs
    const unsent = [this.#sender, this.#options.files].map(part => part?.unsentSinceMs ?? Infinity)
    const behindMs = this.#options.clock.monotonicMs() - Math.min(gapSinceMs, ...unsent)
    const hasGap = gapSinceMs !== Infinity
    const isLagging = !hasGap && behindMs > this.#options.times.delayMs + lagMsMax
    const problem = this.problems.worst ?? (isLagging ? lagging : undefined)
    const running = hasGap ? 'starting' : 'ok'
    const healthyState = this.#ended.signal.aborted ? 'stopped' : running
    return {
      location: this.#options.sealed.bucket.location,
      state: problem ? 'failing' : healthyState,
      behindMs: Math.max(Math.round(behindMs), 0),
      problem
    }
  }

  /** Returns the backup's metrics as Prometheus text. */
  metrics(): string {
    const { behindMs, problem } = this.status()
    const behind = behindMs / 1000
    const failing = Number(problem !== undefined)
    return [
      metric('backup_behind_seconds', 'gauge', 'Age of the oldest change not backed up.', behind),
      metric('backup_failing', 'gauge', '1 while the backup has a problem.', failing),
      metric('backup_pieces_total', 'counter', 'Pieces sent to the bucket.', this.#segmentsSent),
      metric('backup_failures_total', 'counter', 'Failed attempts.', this.problems.failures)
    ].join('')
  }

  /** Sends what is due, and all that the bucket has lost. True if the bucket then has everything. */
  async verify(): Promise<boolean> {
    const sender = this.#sender
    const maintenance = this.#maintenance
    if (sender === undefined || maintenance === undefined) return false
    // `cut` sends a segment now, even an empty one. That also shows within seconds whether the
    // bucket is away.
    if (!this.problems.has('segments'))
      await this.#awaitOrReportOutage(sender.cut().catch(() => undefined))
    if (this.#ended.signal.aborted) return false
    const timeoutMs = this.problems.has('segments') ? streamWaitMs : repairMsMax
    return (await this.#raceWithOutage(maintenance.verify(), timeoutMs)) === true
  }

  /** A reader has found damage that no listing shows. The next verification repairs it. */
  noticeDamage(): void {
    this.#maintenance?.noticeLoss()
  }

  /**
   * Waits until the bucket has all data. Call it before the peer stops, because a snapshot needs
   * the storage. Resolves to false if the bucket may still lack some.
   */
  async drain(): Promise<boolean> {
    const { location } = this.#options.sealed.bucket
    const describe = (): string => `The stop waits until ${location} has all data.`
    // A backup that has ended has stopped its server, for a reason that is reported already.
    return this.#ended.signal.aborted || withProgress(this.#options, describe, this.verify())
  }

  /**
   * Sends the last commits, and lets the next server take over at once. Stop the peer first.
   * Resolves to false if commits remain unsent.
   */
  async stop(): Promise<boolean> {
    this.#ended.abort()
    if (this.#sender === undefined) return true
    this.#sender.stop()
    const end = await atMost(
      this.#options.clock,
      // A bucket that has just answered gets the time for the retries of a stalled request.
      this.problems.has('segments') ? streamWaitMs : 3 * streamWaitMs,
      this.#sender.ended.then(() => true)
    )
    const hasSentAll = end !== undefined || this.#sender.unsentSinceMs === Infinity
    this.#sender.abandon()
    return hasSentAll
  }

  /** Sends nothing more, as after a crash. */
  abandon(): void {
    this.#ended.abort()
    this.#sender?.abandon()
  }

  async #acquireLease(mark: 'resumed' | 'late'): Promise<Tip> {
    const { sealed, warn } = this.#options
    await sealed.ensureLabel(this.#peer.cluster)
    if (sealed.ignoresConditions)
      warn(
        `${sealed.bucket.location} ignores If-None-Match, so each write of the backup takes three ` +
          'requests. Prefer a bucket with conditional writes.'
      )
    const checkpoint = await this.#checkpointForLease()
    const tip = await acquireLease(
      this.#candidate,
      checkpoint,
      checkpoint.hasGap === true ? 'late' : mark
    )
    if (!this.#ended.signal.aborted) this.#startSending(tip)
    return tip
  }

  /**
   * Returns the local *checkpoint*, the row that says how this server's storage relates to the
   * bucket (`checkpoint.ts`). A server that was restored from a backup file knows nothing of the
   * logs (*streams*) in the bucket. So its first start notes where those logs end, in `replaces`.
   * The restored data may replace them only up to there, and not what another server appends later.
   */
  async #checkpointForLease(): Promise<Checkpoint> {
    const { storage } = this.#run
    const stored = await readCheckpoint(storage)
    // The origin `'chosen'` means that an operator has restored a file or an earlier point.
    if (stored.origin !== 'chosen' || stored.replaces !== undefined) return stored
    const checkpoint = { ...stored, replaces: endsOf(await this.#options.sealed.streams()) }
    await writeCheckpoint(storage, checkpoint)
    return checkpoint
  }

  /**
   * True if the lease may have been refused only because this new server has not yet met the
   * servers of its option `join`. Until then it takes the lease's holder for a stranger, so it
   * tries again later.
   */
  #mayYetJoin(error: unknown): boolean {
    const isAlone = this.#peer.members().every(({ self, durable }) => self || !durable)
    return isLeaseRefusal(error) && isAlone && this.#run.options.join.length > 0
  }

  /** Retries in the background after a start without the lease. `first` is that start's error. */
  async #acquireLeaseLater(first: unknown): Promise<void> {
    const alarm = new Alarm(this.#options.clock)
    const { signal } = this.#ended
    signal.addEventListener('abort', () => alarm.ring())
    for (let error = first; !signal.aborted;) {
      if (isLeaseRefusal(error) && !this.#mayYetJoin(error)) return this.#stepDown(error)
      this.#reportOutage(error)
      await alarm.sleep(this.#options.times.takeoverMs * takeoverShares.retry)
      try {
        signal.throwIfAborted()
        await this.#acquireLease('late')
        return
      } catch (next) {
        error = next
      }
    }
  }

  #startSending(tip: Tip): void {
    const { sealed, times, files, clock } = this.#options
    const { storage } = this.#run
    const peer = this.#peer
    const problems = this.problems
    const { signal } = this.#ended
    const takenOver = (): void => this.#stepDown(takenOverError(sealed.bucket.location))
    const sender: Sender = new Sender(
      {
        sealed,
        clock,
        times,
        takenOver,
        sent: (...segment) => {
          this.#segmentsSent++
          if (!signal.aborted) maintenance.sent(...segment)
          this.#endOutage(sender, maintenance)
        },
        // The sender waits for this write to the disk before each upload. The wait is bounded, so
        // that the last commits reach the bucket even if the disk hangs.
        checkpoint: async segment =>
          signal.aborted || atMost(clock, times.delayMs, maintenance.checkpoint(segment)),
        failed: error => this.#reportOutage(error),
        overdue: () => {
          if (!problems.has('segments')) problems.failed('lag', this.#slowError(overdueMs))
        },
        dropped: sinceMs => maintenance.noticeGap(sinceMs)
      },
      tip
    )
    const maintenance: Maintenance = new Maintenance(
      {
        candidate: this.#candidate,
        cluster: peer.cluster,
        times,
        storage,
        sender,
        problems,
        files,
        signal,
        takenOver,
        damaged: key => runOf(peer).protocol.damaged(key),
        snapshotCompleted: this.#hasSnapshot.resolve
      },
      this.#startedAtMs
    )
    this.#sender = sender
    this.#maintenance = maintenance
    problems.succeeded('segments')
    signal.addEventListener(
      'abort',
      watchCommits(storage, rows => sender.add(rows))
    )
    peer.addEventListener('storage:lost', ({ detail }) => this.#storageLost(detail.code))
    void maintenance.run()
  }

  /** Called when the bucket has taken a segment, which ends its outage, if there was one. */
  #endOutage(sender: Sender, maintenance: Maintenance): void {
    const { problems } = this
    if (problems.has('segments')) maintenance.bucketIsBack()
    // During the outage, callers have gone on without waiting for the bucket. Their commits are
    // only in the next segment, so the backup counts as behind until that is sent.
    if (problems.has('segments') && sender.flush() !== undefined)
      problems.failed('lag', 'It is catching up.')
    else problems.succeeded('lag')
    problems.succeeded('segments')
  }

  /**
   * Handles a lost storage. If the folder is gone, the backup ends, so that the snapshot of an
   * empty folder does not replace a good one.
   */
  #storageLost(code: string): void {
    this.#maintenance?.noticeGap(this.#options.clock.monotonicMs())
    if (code !== 'ERR_STORE_EVICTED') return
    const message = 'The data folder has gone. Start again, on that folder or on an empty one.'
    this.problems.failed('lease', new StoreError(code, message))
    void this.stop()
  }

  #reportOutage(error: unknown): void {
    this.problems.failed('segments', error)
    for (const end of this.#outageListeners) end()
  }

  #slowError(waitedMs: number): StoreError {
    const { location } = this.#options.sealed.bucket
    const message = `${location} has not answered in ${waitedMs / 1000} seconds. Check the network.`
    return new StoreError('ERR_IO', message)
  }

  /**
   * Stops the peer, because another server has the lease. If both went on serving without knowing
   * each other, each would decide alone, and both could give out the same invoice number.
   */
  #stepDown(reason: unknown): void {
    this.#isFenced = true
    this.problems.failed('lease', reason)
    this.abandon()
    this.#peer.stop().catch(() => undefined)
  }
}
