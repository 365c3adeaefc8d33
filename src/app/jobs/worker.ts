/**
 * The queue consumer of one back end. The queue is stored in lists, whose change feeds this worker
 * follows. An *item* of the queue is either a job or a *change event*, which describes one write of
 * an entry. For an event the worker calls a *hook*, a function of the app.
 *
 * Items that must run in order form a *strand*, a FIFO partition of the queue (`stored.ts`).
 * Different strands run concurrently. Strands are hashed into *shards*, which the back ends divide
 * among themselves, and this worker runs only the strands of its own shards.
 *
 * The work has three stages, each run by a `Strands`. When Ada edits a task, the event first goes
 * to `#intake`, which puts it in order, and writes its history record if that is missing. It then
 * goes to `#calls`, which calls the hook, and deletes the item. A job goes straight to `#calls`.
 * The third stage, `#schedules`, enqueues the jobs of cron schedules. If a stage's function returns
 * a number, it is run again after that many milliseconds.
 *
 * While too many events are in memory, `#overflow` leaves further ones in the stored queue, and
 * loads them later. The list `stuckList` has the strands that keep failing, and an operator's
 * orders for them.
 *
 * The word *group* has two meanings here. `#shards.group` is the set of back ends. `groupOf` gives
 * the name that all strands of one job, or of one collection, share.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { concurrentActionsMax, waitingChangesMax } from '../../dynamo/core/limits.ts'
import type { ListChanges } from '../../store/api/changes.ts'
import type { KeyPart } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { GetResult, RangeEntry, RangeOptions, RangeResult } from '../../store/api/requests.ts'
import { jobSenderPrefix, pauseKey, stuckList } from '../keys/action-keys.ts'
import { pause } from '../../store/support/pause.ts'
import { backedUp, addBeforeStopHook, hooksOf } from '../../store/extension/hooks.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { Strands, type Strand, type StrandsDependencies } from '../runtime/strands.ts'
import { abortOnStop } from '../runtime/stopping.ts'
import { followList } from '../actions/follow-list.ts'
import { StuckActions } from '../actions/stuck-actions.ts'
import type { ActionFailure } from '../actions/types.ts'
import { majorityOf } from '../agree/paxos.ts'
import { FailedCall, stuckNameOf } from './calls.ts'
import { Changes, type ChangeDependencies } from './changes.ts'
import type { Declared } from './declarations.ts'
import { publishRevision } from './deployed-revision.ts'
import { runJob, type JobDependencies } from './job-run.ts'
import { decodeEvent, furtherKeysOf } from './change-event.ts'
import { Overflow } from './overflow.ts'
import { Shards } from './shards.ts'
import {
  firstOf,
  groupOf,
  isChange,
  keyOf,
  strandOf,
  queueLists,
  queueOf,
  timeOf
} from './stored.ts'

export type WorkerDependencies = Declared &
  Pick<JobDependencies, 'peer' | 'environment' | 'app' | 'nowMs'> &
  Pick<ChangeDependencies, 'model' | 'counts'> & {
    readonly onError: (failure: ActionFailure) => unknown
    /**
     * Resolves to true once this back end has stored the names of its schedules
     * (`publishSchedules`), or to false if it has stopped first. The schedules wait for it.
     */
    readonly published?: Promise<boolean>
    readonly changesMax?: number | undefined
  }

type StoredItem = Pick<GetResult, 'values' | 'context'>

const pollMs = 1000
const reportEveryMs = 5000
/**
 * How many strands of one collection are read at a time. The number is small, because each is a
 * range read, and a user's read of a list queues behind them at the server.
 */
const intakeAtOnce = 16
const page = { limit: 32, bytesMax: 1_000_000 }

export class Worker {
  readonly #dependencies: JobDependencies & WorkerDependencies
  /** Aborts when the worker has stopped altogether, which also ends the requests under way. */
  readonly #lifetime: AbortController
  /** Aborts when the worker is to begin nothing new. The runs under way may still finish. */
  readonly #stopping = new AbortController()
  readonly #shards: Shards
  readonly #changes: Changes
  /**
   * Puts events in order, and writes their missing history records. It is a stage of its own, so
   * that a failing hook does not delay the history.
   */
  readonly #intake: Strands
  /**
   * For each strand, the last item that has passed the intake, and the servers that were read for
   * it. The next range read starts at that item, so that it need not scan the tombstones of all
   * earlier events again. If other servers are up by then, it starts at the strand's beginning,
   * because a server that has come back may bring earlier events.
   */
  readonly #intakePositions = new RecentMap<string, { item: string; owners: string }>(16_384)
  /**
   * By item, a promise that its change is in the backup. A hook must not tell anybody of a change
   * that a restore would lose.
   */
  readonly #backedUp = new Map<string, Promise<void>>()
  readonly #calls: Strands
  readonly #schedules: Strands
  readonly #overflow: Overflow
  readonly #stages: readonly Strands[]
  /** The lists whose feeds have caught up once. Until then a strand may lack its first item. */
  readonly #loadedLists = new Set<string>()
  readonly #counts = { done: 0, errors: 0 }
  #pauseCheck: { readonly askedMs: number; readonly isPaused: Promise<boolean> } | undefined
  #lastErrorReportMs = -Infinity
  #stopped: Promise<void> | undefined

  constructor(given: WorkerDependencies) {
    const { peer, environment, schedules } = given
    this.#lifetime = abortOnStop(peer)
    const { signal } = this.#lifetime
    const basics = { peer, environment, signal }
    this.#intake = this.#newStage(given, intakeAtOnce, strand => this.#runIntake(strand))
    this.#calls = this.#newStage(given, concurrentActionsMax, strand => this.#runCall(strand))
    // A schedule enqueues its next run only when its previous run has left the queue.
    this.#schedules = this.#newStage(given, 1, async ({ name }) =>
      this.#calls.all.has(name) ? pollMs : schedules.get(name)?.catchUp(this.#dependencies)
    )
    this.#stages = [this.#intake, this.#calls, this.#schedules]
    this.#overflow = this.#newOverflow(given)

    const running = (): string[] => this.#stages.flatMap(strands => [...strands.running.keys()])
    this.#shards = new Shards(basics, running, () => {
      this.#overflow.shardsChanged()
      this.#wakeStages()
    })
    this.#dependencies = {
      ...given,
      signal,
      group: this.#shards.group,
      // The callback tells whether a stuck job's item is gone, so that its record can be deleted.
      stuck: new StuckActions(basics, async name => {
        const { values } = await this.#read(name.slice(jobSenderPrefix.length))
        return values.length === 0
      }),
      failed: failure => {
        this.#counts.errors += 1
        // A reporter that throws must not end a strand.
        void (async () => given.onError(failure))().catch(() => undefined)
      }
    }
    this.#changes = new Changes(this.#dependencies)

    if (given.model !== undefined) void publishRevision(basics, given.model.revision)
    // A peer that is about to stop first lets the runs under way end, within its timeout.
    const removeStopHook = addBeforeStopHook(peer, ({ timeoutMs }) => {
      void this.stop()
      return pause(environment, timeoutMs, signal)
    })
    signal.addEventListener('abort', () => {
      removeStopHook()
      this.#stopping.abort()
    })
    for (const strand of schedules.keys()) this.#schedules.add(strand, strand)
    for (const list of [stuckList, ...queueLists])
      void followList(this.#dependencies, list, batch => this.#onChanges(list, batch))
  }

  metrics(): Readonly<Record<string, number>> {
    const strands = this.#waitingStrands()
    return {
      'jobs.waiting': strands.reduce((sum, { items }) => sum + items.size, 0),
      'jobs.failing': this.#intake.failing + this.#calls.failing,
      'jobs.stuck': this.#dependencies.stuck.count,
      'jobs.done': this.#counts.done,
      'jobs.errors': this.#counts.errors
    }
  }

  /** For tests: starts the scheduled runs that are due, and ends every wait. */
  async skipWaits(): Promise<void> {
    for (const [strand, schedule] of this.#dependencies.schedules)
      if (!this.#calls.all.has(strand)) await schedule.catchUp(this.#dependencies)
    for (const strands of this.#stages)
      for (const strand of strands.all.keys()) strands.runNow(strand)
  }

  /** For tests: the next time at which a job or a schedule is due. */
  nextDueAt(): number {
    const nowMs = this.#dependencies.nowMs()
    return [
      ...[...this.#calls.all.values()].flatMap(({ items }) => [...items].map(timeOf)),
      ...[...this.#dependencies.schedules.values()].map(schedule => schedule.after(nowMs))
    ].reduce((first, atMs) => (atMs > nowMs && atMs < first ? atMs : first), Infinity)
  }

  /** For tests: true if every queued item is due later, or is backing off after a failure. */
  async isSettled(): Promise<boolean> {
    const { peer, nowMs } = this.#dependencies
    const { done } = this.#counts
    for (const list of queueLists) {
      let from: Uint8Array | undefined
      do {
        const { entries, next } = await peer.range(list, { from })
        for (const { itemText: item = '' } of entries) {
          const strand = this.#calls.all.get(strandOf(item))
          if (strand?.items.has(item) !== true) return false
          if (strand.failures === 0 && (isChange(item) || timeOf(item) <= nowMs())) return false
        }
        from = next
      } while (from !== undefined)
    }
    return done === this.#counts.done && this.#stages.every(({ running }) => running.size === 0)
  }

  /**
   * Begins nothing new, and waits for the runs under way. Only then does the worker leave the group
   * of back ends, or another back end would take over the jobs that it is still running.
   */
  stop(): Promise<void> {
    if (this.#stopped !== undefined) return this.#stopped
    this.#shards.group.announceStop()
    this.#stopping.abort()
    const runs = this.#stages.flatMap(({ running }) => [...running.values()])
    return (this.#stopped = Promise.all(runs).then(() => this.#lifetime.abort()))
  }

  /**
   * Creates one stage. By default a strand may run once its feeds have caught up, and only at the
   * back end that has its shard.
   */
  #newStage(
    { environment }: WorkerDependencies,
    atOnce: number,
    run: StrandsDependencies['run'],
    mayRun = (strand: string): boolean =>
      this.#loadedLists.has(stuckList) &&
      this.#loadedLists.has(queueOf(strand)) &&
      this.#shards.isMine(strand)
  ): Strands {
    return new Strands({
      environment,
      signal: this.#stopping.signal,
      atOnce,
      groupOf,
      backoff: { firstMs: 200, longestMs: 30_000 },
      sleepMsAfter: error => (error instanceof FailedCall ? error.retryAfterMs : 0),
      mayRun,
      run: async strand => {
        if (await this.#isPaused()) return 3 * pollMs
        return strand.items.size > 0 ? run(strand) : 0
      },
      onError: error => {
        // An outage fails all strands alike, so its reports are throttled.
        const nowMs = environment.monotonicMs()
        if (error instanceof FailedCall || nowMs - this.#lastErrorReportMs < reportEveryMs) return
        this.#lastErrorReportMs = nowMs
        this.#dependencies.failed({ stage: 'store', action: undefined, error })
      },
      onRunEnd: () => this.#shards.runEnded()
    })
  }

  /**
   * Creates the overflow. Its scans of the stored queue run as a further stage. A scan is not tied
   * to one shard, so its `mayRun` is always true.
   */
  #newOverflow(given: WorkerDependencies): Overflow {
    return new Overflow({
      changesMax: given.changesMax ?? waitingChangesMax,
      changesIn: group => this.#intake.itemsIn(group) + this.#calls.itemsIn(group),
      isMine: item => this.#shards.isMine(item),
      add: item => this.#addChange(item),
      strandsOfOthers: () =>
        this.#waitingStrands().filter(({ name }) => !this.#shards.isMine(name)),
      release: strand => this.#release(strand),
      range: (list, options) => this.#range(list, options),
      strands: run => this.#newStage(given, 1, run, () => true)
    })
  }

  #wakeStages(): void {
    for (const strands of this.#stages) strands.wake()
  }

  /** Applies one page of a followed list's change feed. */
  #onChanges(list: string, { changes, reset, isCurrent }: Omit<ListChanges, 'cursor'>): void {
    if (reset) this.#reset(list)
    for (const entry of changes) {
      if (list === stuckList) this.#onStuckChange(entry)
      else this.#onQueueChange(entry)
    }
    if (!isCurrent || this.#loadedLists.has(list)) return
    this.#loadedLists.add(list)
    this.#wakeStages()
  }

  /** An item was enqueued or deleted. A job needs no intake, and goes straight to `#calls`. */
  #onQueueChange({ itemText: item = '', values }: RangeEntry): void {
    if (values.length === 0) this.#remove(item)
    else if (isChange(item)) this.#onChangeEvent(item)
    else this.#calls.add(strandOf(item), item)
  }

  /** The stuck list also has the actions of users, which are not this worker's. */
  #onStuckChange(entry: RangeEntry): void {
    const item = entry.itemText ?? ''
    if (!item.startsWith(jobSenderPrefix)) return
    const update = this.#dependencies.stuck.applyChange(item, entry)
    // An operator has ordered an attempt now, so the strand's backoff ends.
    if (update?.isOrder === true) this.#calls.runNow(update.sender.slice(jobSenderPrefix.length))
  }

  #onChangeEvent(item: string): void {
    // Events sort by the time in their keys. After a restart this server's clock may be behind, so
    // `saw` advances the clock for new events to the time of each event that is queued already.
    if (!this.#loadedLists.has(queueOf(strandOf(item))))
      hooksOf(this.#dependencies.peer).capture?.saw(keyBytes(keyOf(item)))
    this.#overflow.offer(item)
  }

  #reset(list: string): void {
    this.#loadedLists.delete(list)
    if (list === stuckList) return this.#dependencies.stuck.reset()
    for (const { name, items } of this.#waitingStrands())
      if (queueOf(name) === list) for (const item of items) this.#remove(item)
  }

  #waitingStrands(): readonly Strand[] {
    return [...this.#intake.all.values(), ...this.#calls.all.values()]
  }

  /** Drops a strand from memory, and leaves its stored items. Returns false if it is running. */
  #release({ name, items }: Strand): boolean {
    if (this.#stages.some(({ running }) => running.has(name))) return false
    for (const item of items) this.#remove(item)
    this.#intakePositions.take(name)
    return true
  }

  #awaitsCall(item: string): boolean {
    return this.#calls.all.get(strandOf(item))?.items.has(item) === true
  }

  #addChange(item: string): void {
    if (!this.#awaitsCall(item)) this.#intake.add(strandOf(item), item)
  }

  #remove(item: string): void {
    for (const strands of [this.#intake, this.#calls]) strands.remove(strandOf(item), item)
    this.#backedUp.delete(item)
  }

  /**
   * The intake of a strand: it *records* the strand's first event, which means to write its history
   * record and to pass it on to `#calls`. The queue may hold earlier events that the feed has not
   * shown, and those are recorded before it. Say Ada edits a task twice, and the server that this
   * feed follows has missed her first edit. The hook must still get that edit first, so the strand
   * is read from all servers. With one server and no overflow, the feed has shown all events.
   */
  async #runIntake({ items }: Strand): Promise<number | void> {
    const first = firstOf(items)
    const { owners } = this.#dependencies.peer.place(keyOf(first))
    let ownersAway: readonly string[] = []
    const mayHaveEarlierEvents = owners.length > 1 || this.#overflow.mayPrecede(first)
    if (mayHaveEarlierEvents) {
      const ownersUp = ownersThatAreUp(this.#dependencies.peer, queueOf(strandOf(first)))
      ownersAway = owners.filter(owner => !ownersUp.includes(owner))
      const isRecorded = await this.#recordUpTo(first, ownersUp.join(), ownersAway)
      if (!isRecorded) return pollMs
    }
    // Recording an event takes it out of the intake, so the range read may have left nothing to do.
    if (!items.has(first)) return undefined
    const read = await this.#read(first)
    if (awaitsIsland(read, ownersAway)) return pollMs
    return read.values.length === 0
      ? this.#onItemWithoutValue(first, read)
      : this.#recordOne(first, read)
  }

  /**
   * Records the strand's events up to `first`, from a range read of all servers that are up.
   * `owners` is the ids of those servers, joined into one text to compare with that of the last
   * read. `ownersAway` are the queue's other servers. Resolves to false if an event must wait for
   * one of those (see `awaitsIsland`).
   */
  async #recordUpTo(
    first: string,
    owners: string,
    ownersAway: readonly string[]
  ): Promise<boolean> {
    const name = strandOf(first)
    const last = this.#intakePositions.get(name)
    // A strand's items begin with `name:`. The bound `first!` sorts just after `first`, and so
    // includes it.
    let from: KeyPart | undefined =
      last?.owners === owners ? firstOf([first, last.item]) : `${name}:`
    while (from !== undefined) {
      const read: RangeResult = await this.#range(queueOf(name), { from, to: `${first}!` })
      for (const entry of read.entries) {
        if (awaitsIsland(entry, ownersAway)) return false
        await this.#recordOne(entry.itemText ?? '', entry)
      }
      from = read.next
    }
    this.#intakePositions.set(name, { item: first, owners })
    return true
  }

  /**
   * Writes an event's history record. Then it passes the event on to `#calls`, or deletes it if no
   * hook wants it.
   */
  async #recordOne(item: string, found: StoredItem): Promise<void> {
    const [bytes] = found.values
    if (bytes === undefined || this.#awaitsCall(item)) return
    const hasHook = await this.#changes.record(item, bytes)
    if (!hasHook) return this.#finish(item, found)
    const saved = backedUp(this.#dependencies.peer, 'background')
    if (saved !== undefined) this.#backedUp.set(item, saved)
    this.#intake.remove(strandOf(item), item)
    this.#calls.add(strandOf(item), item)
  }

  /**
   * Runs the first job or hook of a strand, and deletes its item. If `runJob` returns a time to
   * wait, the item stays.
   */
  async #runCall(strand: Strand): Promise<number | void> {
    const item = firstOf(strand.items)
    await this.#backedUp.get(item)
    const read = await this.#read(item)
    const [bytes] = read.values
    if (bytes === undefined) return this.#onItemWithoutValue(item, read)
    if (!isChange(item)) {
      const waitMs = await runJob(this.#dependencies, strand, item, bytes)
      return waitMs ?? this.#finish(item, read)
    }
    await this.#changes.callHook(strand, item, bytes)
    return this.#finish(item, read)
  }

  /**
   * Handles an item whose majority read has found no value. With a tombstone, the item is done.
   * Without any sibling, the feed may have shown it before a majority has stored it, so it is read
   * again later.
   */
  #onItemWithoutValue(item: string, { siblings }: GetResult): number | void {
    return siblings.length === 0 ? pollMs : this.#remove(item)
  }

  /** Deletes an item that is done, with the further keys over which a large event is spread. */
  async #finish(item: string, { values: [bytes], context }: StoredItem): Promise<void> {
    const { peer, stuck, signal } = this.#dependencies
    const options = { ...majorityOf(peer).write, force: true, signal }
    const furtherKeys = bytes && isChange(item) ? furtherKeysOf(item, bytes) : []
    for (const key of furtherKeys) await peer.delete(key, null, options)
    await peer.delete(keyOf(item), context, options)
    this.#remove(item)
    this.#counts.done += 1
    await stuck.clear(stuckNameOf(item))
  }

  #read(item: string): Promise<GetResult> {
    const { peer, signal } = this.#dependencies
    return peer.get(keyOf(item), { ...majorityOf(peer).read, signal })
  }

  #range(list: string, options: RangeOptions): Promise<RangeResult> {
    const { peer, signal } = this.#dependencies
    const { read } = majorityOf(peer)
    const r = Math.max(read.r, ownersThatAreUp(peer, list).length)
    return peer.range(list, { ...read, r, ...page, ...options, signal })
  }

  /** Reads whether an operator has paused the back ends. The runs of one second share a read. */
  #isPaused(): Promise<boolean> {
    const { peer, environment, signal } = this.#dependencies
    const askedMs = environment.monotonicMs()
    if (this.#pauseCheck === undefined || askedMs - this.#pauseCheck.askedMs > pollMs) {
      const read = peer.get(pauseKey, { ...majorityOf(peer).read, signal })
      this.#pauseCheck = { askedMs, isPaused: read.then(({ values }) => values.length > 0) }
    }
    return this.#pauseCheck.isPaused
  }
}

/**
 * True if this event must wait for a server that is unreachable now. An *island* is a server that
 * has taken writes while cut off from the others, and the events that it made then name it. On its
 * return it hands them over in any order. Say that it has the events of Ada's first and second
 * edit, hands over only the second, and is cut off again. A read of the other servers would miss
 * the first, and the hook would get the edits out of order. So the second waits until the island
 * can be read too.
 */
function awaitsIsland({ values: [bytes] }: StoredItem, ownersAway: readonly string[]): boolean {
  return bytes !== undefined && ownersAway.some(owner => owner === decodeEvent([bytes]).island)
}

/**
 * The reachable servers that store a list. All of them are read, because a server that has crashed
 * just after its commit is the only one that has the event.
 */
function ownersThatAreUp(peer: Peer, list: string): readonly string[] {
  const { owners } = peer.place([list, 'any'])
  return peer
    .members()
    .filter(
      ({ peerId, self, reachability }) =>
        owners.includes(peerId) && (self || reachability === 'reachable')
    )
    .map(({ peerId }) => peerId)
}
