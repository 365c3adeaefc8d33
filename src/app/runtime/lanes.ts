/**
 * A work queue that is partitioned into *lanes*. The items of one lane run in order, and lanes run
 * concurrently, so a lane that keeps failing blocks no other.
 */
import { jitteredBackoffMs, type Backoff } from '../../dynamo/core/backoff.ts'
import type { Surroundings } from '../../store/support/surroundings.ts'

export interface Lane {
  readonly name: string
  readonly items: ReadonlySet<string>
  /** Runs that have thrown, since the last one that has not. */
  readonly failures: number
}

export interface LanesDeps {
  readonly surroundings: Surroundings
  /** No run begins after it has aborted. */
  readonly signal: AbortSignal
  /** The concurrency of each group. So a silent mail server delays no webhook. */
  readonly atOnce: number
  readonly groupOf?: (lane: string) => string
  readonly backoff: Backoff
  /** The least rest after this error of `run`, however short the backoff still is. */
  readonly restMsAfter?: (error: unknown) => number
  /** A lane that may not run waits for `lookAgain`. */
  readonly mayRun?: (lane: string) => boolean
  /** Is called for as long as the lane has items. It may return the milliseconds to wait first. */
  readonly run: (lane: Lane) => Promise<number | void>
  /** Gets what `run` throws, and must not throw. */
  readonly onError: (error: unknown) => void
  readonly onRunEnd?: () => void
}

interface OwnLane extends Lane {
  readonly items: Set<string>
  readonly group: Group
  failures: number
  cancelRest: (() => void) | undefined
  /** Why the lane should not rest after the run that is under way. */
  news: 'item' | 'hurry' | undefined
}

interface Group {
  running: number
  items: number
  /** Two stacks make the queue of the lanes that are ready. */
  front: OwnLane[]
  back: OwnLane[]
}

/** However many lanes fail, a service that is down gets about 50 repeats a second. */
const repeatEveryMs = 20
/** A timer cannot wait for months, and does not notice when the clock is set. */
const restMsMax = 600_000

export class Lanes {
  readonly #parts: LanesDeps
  readonly #lanes = new Map<string, OwnLane>()
  readonly #groups = new Map<string, Group>()
  readonly #parked = new Set<OwnLane>()
  readonly #failing = new Set<OwnLane>()
  readonly #running = new Map<string, Promise<void>>()

  constructor(parts: LanesDeps) {
    this.#parts = parts
    parts.signal.addEventListener('abort', () => this.#lanes.forEach(lane => lane.cancelRest?.()))
  }

  get all(): ReadonlyMap<string, Lane> {
    return this.#lanes
  }

  /** The runs under way, by lane. None of them rejects. */
  get running(): ReadonlyMap<string, Promise<void>> {
    return this.#running
  }

  get failing(): number {
    return this.#failing.size
  }

  itemsIn(group: string): number {
    return this.#groups.get(group)?.items ?? 0
  }

  add(name: string, item: string): void {
    const known = this.#lanes.get(name)
    if (known === undefined) {
      const items = new Set([item])
      const group = this.#groupOf(name)
      const lane = { name, items, group, failures: 0, cancelRest: undefined, news: undefined }
      this.#lanes.set(name, lane)
      group.items += 1
      return this.#enter(lane)
    }
    if (known.items.has(item)) return
    known.items.add(item)
    known.group.items += 1
    known.news ??= 'item'
    if (known.failures === 0) this.#wake(known)
  }

  remove(name: string, item: string): void {
    const lane = this.#lanes.get(name)
    if (lane?.items.delete(item) !== true) return
    lane.group.items -= 1
    if (lane.items.size > 0) return
    if (lane.cancelRest !== undefined || this.#parked.has(lane)) this.#drop(lane)
  }

  /** Ends the lane's rest, also the one after a failure. */
  hurry(name: string): void {
    const lane = this.#lanes.get(name)
    if (lane === undefined) return
    lane.news = 'hurry'
    this.#wake(lane)
  }

  /** `mayRun` has other answers now. */
  lookAgain(): void {
    const parked = [...this.#parked]
    this.#parked.clear()
    for (const lane of parked) this.#enter(lane)
  }

  #wake(lane: OwnLane): void {
    if (lane.cancelRest === undefined) return
    lane.cancelRest()
    lane.cancelRest = undefined
    this.#enter(lane)
  }

  #drop(lane: OwnLane): void {
    lane.cancelRest?.()
    this.#lanes.delete(lane.name)
    this.#parked.delete(lane)
    this.#failing.delete(lane)
  }

  #groupOf(lane: string): Group {
    const name = this.#parts.groupOf?.(lane) ?? ''
    const group = this.#groups.get(name) ?? { running: 0, items: 0, front: [], back: [] }
    this.#groups.set(name, group)
    return group
  }

  #enter(lane: OwnLane): void {
    lane.group.back.push(lane)
    this.#begin(lane.group)
  }

  #begin(group: Group): void {
    const { atOnce, signal, mayRun } = this.#parts
    while (group.running < atOnce && !signal.aborted) {
      if (group.front.length === 0) group.front = group.back.splice(0).reverse()
      const lane = group.front.pop()
      if (lane === undefined) return
      if (lane.items.size === 0) this.#drop(lane)
      else if (mayRun?.(lane.name) === false) this.#parked.add(lane)
      else {
        group.running += 1
        this.#running.set(lane.name, this.#run(lane, group))
      }
    }
  }

  async #run(lane: OwnLane, group: Group): Promise<void> {
    const { surroundings, signal, onRunEnd } = this.#parts
    // The caller of `add` may have further items for this lane, and earlier ones among them.
    await Promise.resolve()
    lane.news = undefined
    const restMs = lane.items.size > 0 ? await this.#attempt(lane) : 0
    group.running -= 1
    this.#running.delete(lane.name)
    if (lane.items.size === 0) this.#drop(lane)
    else if (restMs <= 0 || signal.aborted) group.back.push(lane)
    else lane.cancelRest = surroundings.schedule(Math.ceil(restMs), () => this.#wake(lane))
    onRunEnd?.()
    this.#begin(group)
  }

  /** Resolves to the time for which the lane rests. */
  async #attempt(lane: OwnLane): Promise<number> {
    const { surroundings, signal, backoff, run, onError, restMsAfter } = this.#parts
    try {
      const waitMs = (await run(lane)) ?? 0
      lane.failures = 0
      this.#failing.delete(lane)
      return lane.news === undefined ? Math.min(waitMs, restMsMax) : 0
    } catch (error) {
      lane.failures += 1
      this.#failing.add(lane)
      if (!signal.aborted) onError(error)
      if (lane.news === 'hurry') return 0
      return Math.max(
        jitteredBackoffMs(surroundings, lane.failures, backoff),
        Math.min(this.failing * repeatEveryMs, restMsMax),
        restMsAfter?.(error) ?? 0
      )
    }
  }
}
