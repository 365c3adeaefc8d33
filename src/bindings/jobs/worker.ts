/** One back end at the queue: it follows the lists, and runs the lanes of its shards. */
import { actionTurnsMax } from '../../core/limits.ts'
import type { ListChanges } from '../../store/api/changes.ts'
import type { Context } from '../../store/api/keys.ts'
import type { GetResult } from '../../store/api/requests.ts'
import { jobSenderPrefix, pauseKey, stuckList } from '../../support/action-keys.ts'
import { holdUpStop } from '../../support/before-stop.ts'
import { Lanes, type Lane, type LanesParts } from '../../support/lanes.ts'
import { endingWith } from '../../support/stopping.ts'
import { pause } from '../../support/surroundings.ts'
import { followList } from '../actions/follow-list.ts'
import { StuckActions } from '../actions/stuck-actions.ts'
import type { ActionFailure } from '../actions/types.ts'
import { majorityOf } from '../agree/paxos.ts'
import { FailedCall, stuckNameOf } from './calls.ts'
import type { Declared } from './declarations.ts'
import { runJob, type JobParts } from './job-run.ts'
import { Shards } from './shards.ts'
import { firstOf, keyOf, laneOf, queueLists, queueOf, timeOf } from './stored.ts'

export type WorkerParts = Declared &
  Pick<JobParts, 'peer' | 'surroundings' | 'app' | 'nowMs'> & {
    readonly onError: (failure: ActionFailure) => unknown
  }

const lookMs = 1000

export class Worker {
  readonly #parts: JobParts & WorkerParts
  readonly #ending: AbortController
  readonly #stopping = new AbortController()
  readonly #shards: Shards
  readonly #calls: Lanes
  readonly #schedules: Lanes
  readonly #stages: readonly Lanes[]
  /** The lists whose feeds have caught up once. Until then a lane may lack its first item. */
  readonly #loaded = new Set<string>()
  readonly #counts = { done: 0, errors: 0 }
  #pause: { readonly askedMs: number; readonly isPaused: Promise<boolean> } | undefined
  #stopped: Promise<void> | undefined

  constructor(given: WorkerParts) {
    const { peer, surroundings, schedules } = given
    this.#ending = endingWith(peer)
    const { signal } = this.#ending
    const basics = { peer, surroundings, signal }
    this.#calls = this.#lanes(given, actionTurnsMax, lane => this.#call(lane))
    this.#schedules = this.#lanes(given, 1, async ({ name }) =>
      this.#calls.all.has(name) ? lookMs : schedules.get(name)?.catchUp(this.#parts)
    )
    this.#stages = [this.#calls, this.#schedules]
    const running = (): string[] => this.#stages.flatMap(lanes => [...lanes.running.keys()])
    this.#shards = new Shards(basics, running, () => this.#lookAgain())
    this.#parts = {
      ...given,
      signal,
      room: this.#shards.room,
      stuck: new StuckActions(basics, async name => {
        const { values } = await this.#read(name.slice(jobSenderPrefix.length))
        return values.length === 0
      }),
      failed: failure => {
        this.#counts.errors += 1
        // A reporter that throws must not end a lane.
        void (async () => given.onError(failure))().catch(() => undefined)
      }
    }
    const letGo = holdUpStop(peer, ({ timeoutMs }) => {
      void this.stop()
      return pause(surroundings, timeoutMs, signal)
    })
    signal.addEventListener('abort', () => {
      letGo()
      this.#stopping.abort()
    })
    for (const lane of schedules.keys()) this.#schedules.add(lane, lane)
    for (const list of [stuckList, ...queueLists])
      void followList(this.#parts, list, page => this.#took(list, page))
  }

  metrics(): Readonly<Record<string, number>> {
    const lanes = [...this.#calls.all.values()]
    return {
      'jobs.waiting': lanes.reduce((sum, { items }) => sum + items.size, 0),
      'jobs.failing': this.#calls.failing,
      'jobs.stuck': this.#parts.stuck.count,
      'jobs.done': this.#counts.done,
      'jobs.errors': this.#counts.errors
    }
  }

  /** For tests: starts the scheduled runs that are due, and ends every wait. */
  async hurry(): Promise<void> {
    for (const [lane, schedule] of this.#parts.schedules)
      if (!this.#calls.all.has(lane)) await schedule.catchUp(this.#parts)
    for (const lanes of this.#stages) for (const lane of lanes.all.keys()) lanes.hurry(lane)
  }

  /** For tests: the next time at which a job or a schedule is due. */
  nextDueAt(): number {
    const nowMs = this.#parts.nowMs()
    return [
      ...[...this.#calls.all.values()].flatMap(({ items }) => [...items].map(timeOf)),
      ...[...this.#parts.schedules.values()].map(schedule => schedule.after(nowMs))
    ].reduce((first, atMs) => (atMs > nowMs && atMs < first ? atMs : first), Infinity)
  }

  /** For tests: true if all that the queue has is due later, or rests after a failure. */
  async isSettled(): Promise<boolean> {
    const { peer, nowMs } = this.#parts
    const { done } = this.#counts
    for (const list of queueLists) {
      let from: Uint8Array | undefined
      do {
        const { entries, next } = await peer.range(list, { from })
        for (const { itemText: item = '' } of entries) {
          const lane = this.#calls.all.get(laneOf(item))
          if (lane?.items.has(item) !== true) return false
          if (lane.failures === 0 && timeOf(item) <= nowMs()) return false
        }
        from = next
      } while (from !== undefined)
    }
    return done === this.#counts.done && this.#stages.every(({ running }) => running.size === 0)
  }

  /** It leaves the room last, so that nobody takes over what it still runs. */
  stop(): Promise<void> {
    if (this.#stopped !== undefined) return this.#stopped
    this.#shards.room.announceStop()
    this.#stopping.abort()
    const runs = this.#stages.flatMap(({ running }) => [...running.values()])
    return (this.#stopped = Promise.all(runs).then(() => this.#ending.abort()))
  }

  #lanes({ surroundings }: WorkerParts, atOnce: number, run: LanesParts['run']): Lanes {
    return new Lanes({
      surroundings,
      signal: this.#stopping.signal,
      atOnce,
      groupOf: laneOf,
      backoff: { firstMs: 200, longestMs: 30_000 },
      mayRun: lane =>
        this.#loaded.has(stuckList) && this.#loaded.has(queueOf(lane)) && this.#shards.isMine(lane),
      run: async lane => {
        if (await this.#isPaused()) return 3 * lookMs
        return lane.items.size > 0 ? run(lane) : 0
      },
      onError: error => {
        if (!(error instanceof FailedCall))
          this.#parts.failed({ stage: 'store', action: undefined, error })
      },
      onRunEnd: () => this.#shards.runEnded()
    })
  }

  #lookAgain(): void {
    for (const lanes of this.#stages) lanes.lookAgain()
  }

  #took(list: string, page: Omit<ListChanges, 'cursor'>): void {
    if (page.reset) this.#reset(list)
    for (const entry of page.changes) {
      const item = entry.itemText ?? ''
      if (list !== stuckList) {
        if (entry.values.length === 0) this.#remove(item)
        else this.#add(item)
      } else if (item.startsWith(jobSenderPrefix)) {
        const news = this.#parts.stuck.took(item, entry)
        if (news?.isOrder === true) this.#calls.hurry(news.sender.slice(jobSenderPrefix.length))
      }
    }
    if (!page.isCurrent || this.#loaded.has(list)) return
    this.#loaded.add(list)
    this.#lookAgain()
  }

  #reset(list: string): void {
    this.#loaded.delete(list)
    if (list === stuckList) return this.#parts.stuck.reset()
    for (const { name, items } of this.#calls.all.values())
      if (queueOf(name) === list) for (const item of items) this.#remove(item)
  }

  #add(item: string): void {
    this.#calls.add(laneOf(item), item)
  }

  #remove(item: string): void {
    this.#calls.remove(laneOf(item), item)
  }

  async #call(lane: Lane): Promise<number | void> {
    const item = firstOf(lane.items)
    const { values, siblings, context } = await this.#read(item)
    const [bytes] = values
    // A feed may show an item before a majority has it.
    if (bytes === undefined) return siblings.length === 0 ? lookMs : this.#remove(item)
    return (await runJob(this.#parts, lane, item, bytes)) ?? this.#finish(item, context)
  }

  async #finish(item: string, context: Context): Promise<void> {
    const { peer, stuck, signal } = this.#parts
    await peer.delete(keyOf(item), context, { ...majorityOf(peer).write, force: true, signal })
    this.#remove(item)
    this.#counts.done += 1
    await stuck.clear(stuckNameOf(item))
  }

  #read(item: string): Promise<GetResult> {
    const { peer, signal } = this.#parts
    return peer.get(keyOf(item), { ...majorityOf(peer).read, signal })
  }

  /** The runs of one second share a read. */
  #isPaused(): Promise<boolean> {
    const { peer, surroundings, signal } = this.#parts
    const askedMs = surroundings.monotonicMs()
    if (this.#pause === undefined || askedMs - this.#pause.askedMs > lookMs) {
      const read = peer.get(pauseKey, { ...majorityOf(peer).read, signal })
      this.#pause = { askedMs, isPaused: read.then(({ values }) => values.length > 0) }
    }
    return this.#pause.isPaused
  }
}
