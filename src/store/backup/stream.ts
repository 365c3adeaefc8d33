/** The backup stream of one server, from its start to its stop. */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { streamWaitMs } from '../../dynamo/core/limits.ts'
import { isGone } from '../../dynamo/core/members/member-status.ts'
import { hooksOf, type BackupPriority } from '../extension/hooks.ts'
import { streamTimesDefault, type StreamTimes } from '../support/bucket.ts'
import { metric } from '../support/prometheus-text.ts'
import type { BackupStatus } from '../api/backup.ts'
import type { Peer } from '../api/peer.ts'
import type { Run } from '../engine/driver/run.ts'
import { atMost, within } from '../engine/runtime/wait.ts'
import { runOf } from '../peer/service/direct-link.ts'
import { Alarm } from './alarm.ts'
import { names, type Row } from './format.ts'
import { claimStream, takeoverShares } from './holding.ts'
import type { Claimant, Tip, Waiting } from './holding.ts'
import { endsOf } from './listing.ts'
import { readNote, writeNote, type Note } from './note.ts'
import { Problems } from './problems.ts'
import { withProgress } from './progress.ts'
import { takenOverError } from './refusals.ts'
import { overdueMs, Sender } from './sender.ts'
import { watchCommits } from './stored-rows.ts'
import { Upkeep, type StreamFiles } from './upkeep.ts'

export interface StreamOptions extends Waiting {
  readonly times: StreamTimes
  /** The same only for processes that cannot run at once, as those on one folder of one machine. */
  readonly place: string
  readonly files?: StreamFiles | undefined
}

/** How long a stop waits for a base. systemd kills a service after 90 seconds. */
const repairMsMax = 60_000
const lagMsMax = 60_000
const lagging = {
  code: 'ERR_IO',
  message: 'The backup is over a minute behind. Check the speed of the link to the bucket.'
} as const

const isOutage = (error: unknown): boolean =>
  !isStoreError(error) || error.code === 'ERR_IO' || error.code === 'ERR_QUOTA'

export class BackupStream {
  readonly problems: Problems
  readonly #peer: Peer
  readonly #run: Run
  readonly #options: StreamOptions
  readonly #claimant: Claimant
  readonly #startedAtMs: number
  readonly #ended = new AbortController()
  readonly #whole = Promise.withResolvers<void>()
  readonly #waiters = new Set<() => void>()
  #sender: Sender | undefined
  #upkeep: Upkeep | undefined
  #pieces = 0
  #hasGivenWay = false

  constructor(peer: Peer, options: StreamOptions) {
    this.#peer = peer
    this.#run = runOf(peer)
    this.#options = options
    const { clock } = options
    this.#startedAtMs = clock.monotonicMs()
    this.#claimant = {
      ...options,
      self: { holder: peer.peerId, place: options.place, takeoverMs: options.times.takeoverMs },
      isMember: id => peer.members().some(({ peerId, status }) => peerId === id && !isGone(status))
    }
    // A log drops a line that it has had before, and each outage must be told.
    this.problems = new Problems(clock, message => {
      const behind = `${Math.round(this.status().behindMs / 1000)} s behind`
      options.warn(`${message} (${behind} at ${new Date(clock.wallMs()).toISOString()})`)
    })
  }

  /** The last piece that the bucket has. */
  get tip(): Tip | undefined {
    return this.#sender?.tip
  }

  /**
   * Takes a stream, and gives its base a few seconds. If the bucket is away, that goes on in the
   * background. Throws if the bucket is that of another server, secret or cluster.
   */
  async start(): Promise<void> {
    const { clock, sealed } = this.#options
    const { bucket } = sealed
    // Two machines may have restored the same moment, and only one of them may serve it.
    const isRestored = typeof (await readNote(this.#run.storage)).origin === 'object'
    const waitFor = <Result>(what: string, work: Promise<Result>): Promise<Result> =>
      withProgress(this.#options, () => `The start waits for ${bucket.location} to ${what}.`, work)
    try {
      if (!isRestored) await waitFor('answer', this.#firstAnswer())
      const { head } = await waitFor('let this server write the backup', this.#claim('resumed'))
      if (head.mark === 'replaced') await waitFor('take the restored data', this.#firstBase())
      else await atMost(clock, streamWaitMs, this.#whole.promise)
    } catch (error) {
      if (isRestored || !(isOutage(error) || this.#mayYetJoin(error))) throw error
      void this.#claimLater(error)
    }
    const hooks = hooksOf(this.#peer)
    hooks.awaitBackup = priority => this.backedUp(priority)
    hooks.beginBackupBacklog = () => this.#sender?.beginBacklog()
    this.#run.protocol.serveBackupFlushes(() => this.backedUp())
  }

  /** A silent bucket must not keep the app down through all the retries of a call. */
  async #firstAnswer(): Promise<void> {
    const { clock, sealed } = this.#options
    const answered = sealed.bucket.read(names.label).then(() => true)
    if ((await atMost(clock, overdueMs, answered)) === undefined) throw this.#slowError(overdueMs)
  }

  /** No restore can use the pieces that follow other data, until their base is there. */
  async #firstBase(): Promise<void> {
    const whole = this.#whole.promise.then(() => true)
    while (this.status().state === 'starting')
      if (await atMost(this.#options.clock, streamWaitMs, whole)) return
  }

  /** Adds the row of a file to the next piece. */
  add(row: Row): void {
    this.#sender?.add([row])
  }

  /** Resolves when the bucket has all commits so far, or counts as away. */
  async backedUp(priority: BackupPriority = 'foreground'): Promise<void> {
    // A `delayMs` of minutes must not delay each hook by minutes.
    const lingerMs = priority === 'background' ? streamTimesDefault.delayMs : 0
    const sent = this.problems.has('pieces') ? undefined : this.#sender?.flush(lingerMs)
    if (sent !== undefined) await this.#unlessAway(sent, lingerMs)
    // The server that has taken over lacks this work, so it ends here, as in a crash.
    if (this.#hasGivenWay) await new Promise(() => {})
  }

  async #unlessAway(sent: Promise<unknown>, lingerMs = 0): Promise<void> {
    const outcome = await this.#untilAway(
      sent.then(() => true),
      lingerMs + streamWaitMs
    )
    if (outcome === undefined) this.#away(this.#slowError(streamWaitMs))
  }

  /** False as soon as a piece fails, and `undefined` after the timeout. */
  #untilAway(work: Promise<boolean>, timeoutMs: number): Promise<boolean | undefined> {
    return within<boolean>(this.#options.clock, timeoutMs, done => {
      const end = (outcome = false): void => {
        this.#waiters.delete(end)
        done(outcome)
      }
      this.#waiters.add(end)
      void work.then(end)
    })
  }

  status(): BackupStatus {
    const gapSinceMs = this.#upkeep?.gapSinceMs ?? this.#startedAtMs
    const unsent = [this.#sender, this.#options.files].map(part => part?.unsentSinceMs ?? Infinity)
    const behindMs = this.#options.clock.monotonicMs() - Math.min(gapSinceMs, ...unsent)
    const isLagging = gapSinceMs === Infinity && behindMs > this.#options.times.delayMs + lagMsMax
    const problem = this.problems.worst ?? (isLagging ? lagging : undefined)
    const running = gapSinceMs === Infinity ? 'ok' : 'starting'
    return {
      location: this.#options.sealed.bucket.location,
      state: problem ? 'failing' : this.#ended.signal.aborted ? 'stopped' : running,
      behindMs: Math.max(Math.round(behindMs), 0),
      problem
    }
  }

  /** As Prometheus text. */
  metrics(): string {
    const { behindMs, problem } = this.status()
    const [behind, failing] = [behindMs / 1000, Number(problem !== undefined)]
    return [
      metric('backup_behind_seconds', 'gauge', 'Age of the oldest change not backed up.', behind),
      metric('backup_failing', 'gauge', '1 while the backup has a problem.', failing),
      metric('backup_pieces_total', 'counter', 'Pieces sent to the bucket.', this.#pieces),
      metric('backup_failures_total', 'counter', 'Failed attempts.', this.problems.failures)
    ].join('')
  }

  /** Sends what is due, and all that the bucket has lost. True if the bucket then has everything. */
  async verify(): Promise<boolean> {
    const [sender, upkeep] = [this.#sender, this.#upkeep]
    if (sender === undefined || upkeep === undefined) return false
    // This piece also shows within seconds whether the bucket is away.
    if (!this.problems.has('pieces')) await this.#unlessAway(sender.cut().catch(() => undefined))
    if (this.#ended.signal.aborted) return false
    const timeoutMs = this.problems.has('pieces') ? streamWaitMs : repairMsMax
    return (await this.#untilAway(upkeep.verify(), timeoutMs)) === true
  }

  /** A reader has found damage that no listing shows. The next verification repairs it. */
  noticeDamage(): void {
    this.#upkeep?.noticeLoss()
  }

  /** Call it before the peer stops: a base needs the storage. */
  async drain(): Promise<void> {
    const { location } = this.#options.sealed.bucket
    const describe = (): string => `The stop waits until ${location} has all data.`
    if (this.#ended.signal.aborted) return
    if (await withProgress(this.#options, describe, this.verify())) return
    this.#options.warn(
      'The server stops, and the backup may lack a whole copy of its store. Keep its folder, and start it again.'
    )
  }

  /** Sends the last commits, and lets the next server take over at once. Stop the peer first. */
  async stop(): Promise<void> {
    this.#ended.abort()
    if (this.#sender === undefined) return
    this.#sender.stop()
    const end = await atMost(
      this.#options.clock,
      // A bucket that has just answered gets the time for the retries of a stalled request.
      this.problems.has('pieces') ? streamWaitMs : 3 * streamWaitMs,
      this.#sender.ended.then(() => true)
    )
    if (end === undefined && this.#sender.unsentSinceMs !== Infinity)
      this.#options.warn(
        'The server has stopped, and the backup lacks its last changes. Keep its folder, and start it again.'
      )
    this.#sender.abandon()
  }

  /** Sends nothing more, as after a crash. */
  abandon(): void {
    this.#ended.abort()
    this.#sender?.abandon()
  }

  async #claim(mark: 'resumed' | 'late'): Promise<Tip> {
    const { sealed, warn } = this.#options
    await sealed.ensureLabel(this.#peer.cluster)
    if (sealed.ignoresConditions)
      warn(
        `${sealed.bucket.location} ignores If-None-Match, so each write of the backup takes three ` +
          'requests. Prefer a bucket with conditional writes.'
      )
    const note = await this.#noteForClaim()
    const tip = await claimStream(this.#claimant, note, note.hasGap === true ? 'late' : mark)
    if (!this.#ended.signal.aborted) this.#hold(tip)
    return tip
  }

  /** A restored file knows nothing of the streams, so it replaces what its first start finds. */
  async #noteForClaim(): Promise<Note> {
    const { storage } = this.#run
    const stored = await readNote(storage)
    if (stored.origin !== 'chosen' || stored.replaces !== undefined) return stored
    const note = { ...stored, replaces: endsOf(await this.#options.sealed.streams()) }
    await writeNote(storage, note)
    return note
  }

  /** A new server may start before those that it joins. */
  #mayYetJoin(error: unknown): boolean {
    const isAlone = this.#peer.members().every(({ self, durable }) => self || !durable)
    const isRefused = isStoreError(error) && error.code === 'ERR_STORE_LOCKED'
    return isRefused && isAlone && this.#run.options.join.length > 0
  }

  async #claimLater(first: unknown): Promise<void> {
    const [alarm, { signal }] = [new Alarm(this.#options.clock), this.#ended]
    signal.addEventListener('abort', () => alarm.ring())
    for (let error = first; !signal.aborted;) {
      const isRefused = isStoreError(error) && error.code === 'ERR_STORE_LOCKED'
      if (isRefused && !this.#mayYetJoin(error)) return this.#giveWay(error)
      this.#away(error)
      await alarm.sleep(this.#options.times.takeoverMs * takeoverShares.retry)
      try {
        signal.throwIfAborted()
        await this.#claim('late')
        return
      } catch (next) {
        error = next
      }
    }
  }

  #hold(tip: Tip): void {
    const { sealed, times, files } = this.#options
    const [{ clock }, { storage }] = [this.#options, this.#run]
    const [peer, problems, { signal }] = [this.#peer, this.problems, this.#ended]
    const takenOver = (): void => this.#giveWay(takenOverError(sealed.bucket.location))
    const sender: Sender = new Sender(
      {
        sealed,
        clock,
        times,
        takenOver,
        sent: (...piece) => {
          this.#pieces++
          if (!signal.aborted) upkeep.sent(...piece)
          if (problems.has('pieces')) upkeep.bucketIsBack()
          // The work of an outage has not waited for the bucket, and is only in the next piece.
          if (problems.has('pieces') && sender.flush() !== undefined)
            problems.failed('lag', 'It is catching up.')
          else problems.succeeded('lag')
          problems.succeeded('pieces')
        },
        // A disk that hangs must not keep its last commits from the bucket.
        note: async piece => signal.aborted || atMost(clock, times.delayMs, upkeep.note(piece)),
        failed: error => this.#away(error),
        overdue: () => {
          if (!problems.has('pieces')) problems.failed('lag', this.#slowError(overdueMs))
        },
        dropped: sinceMs => upkeep.noticeGap(sinceMs)
      },
      tip
    )
    const upkeep: Upkeep = new Upkeep(
      {
        claimant: this.#claimant,
        cluster: peer.cluster,
        times,
        storage,
        sender,
        problems,
        files,
        signal,
        takenOver,
        damaged: key => runOf(peer).protocol.damaged(key),
        becameWhole: this.#whole.resolve
      },
      this.#startedAtMs
    )
    ;[this.#sender, this.#upkeep] = [sender, upkeep]
    problems.succeeded('pieces')
    signal.addEventListener(
      'abort',
      watchCommits(storage, rows => sender.add(rows))
    )
    peer.addEventListener('storage:lost', ({ detail }) => this.#storageLost(detail.code))
    void upkeep.run()
  }

  /** The base of an emptied folder must not take the place of a good one. */
  #storageLost(code: string): void {
    this.#upkeep?.noticeGap(this.#options.clock.monotonicMs())
    if (code !== 'ERR_STORE_EVICTED') return
    const message = 'The data folder has gone. Start again, on that folder or on an empty one.'
    this.problems.failed('holding', new StoreError(code, message))
    void this.stop()
  }

  #away(error: unknown): void {
    this.problems.failed('pieces', error)
    for (const end of this.#waiters) end()
  }

  #slowError(waitedMs: number): StoreError {
    const { location } = this.#options.sealed.bucket
    const message = `${location} has not answered in ${waitedMs / 1000} seconds. Check the network.`
    return new StoreError('ERR_IO', message)
  }

  /** Two servers that do not know each other would both give the next invoice number. */
  #giveWay(reason: unknown): void {
    this.#hasGivenWay = true
    this.problems.failed('holding', reason)
    this.abandon()
    this.#peer.stop().catch(() => undefined)
  }
}
