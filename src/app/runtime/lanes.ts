/**
 * A work queue that is partitioned into *lanes*. The items of one lane run in order, and lanes run
 * concurrently, so a lane that keeps failing blocks no other.
 */
import { jitteredBackoffMs, type Backoff } from '../../dynamo/core/backoff.ts'
import type { Environment } from '../../store/support/environment.ts'

export interface Lane {
  readonly name: string
  readonly items: ReadonlySet<string>
  /** Runs that have thrown, since the last one that has not. */
  readonly failures: number
}

export interface LanesDependencies {
  readonly environment: Environment
  /** No run begins after it has aborted. */
  readonly signal: AbortSignal
  /** The concurrency of each group. So a silent mail server delays no webhook. */
  readonly atOnce: number
  readonly groupOf?: (lane: string) => string
  readonly backoff: Backoff
  /** The shortest delay after this error of `run`, however short the backoff still is. */
  readonly sleepMsAfter?: (error: unknown) => number
  /** A lane that may not run waits for `wake`. */
  readonly mayRun?: (lane: string) => boolean
  /** Is called for as long as the lane has items. It may return the milliseconds to wait first. */
  readonly run: (lane: Lane) => Promise<number | void>
  /** Gets what `run` throws, and must not throw. */
  readonly onError: (error: unknown) => void
  readonly onRunEnd?: () => void
}

interface LaneState extends Lane {
  readonly items: Set<string>
  readonly group: Group
  failures: number
  cancelSleep: (() => void) | undefined
  /** Why the lane should not sleep after the run that is under way. */
  wakeReason: 'item' | 'hurry' | undefined
}

interface Group {
  running: number
  items: number
  /** Two stacks make the queue of the lanes that are ready. */
  front: LaneState[]
  back: LaneState[]
}

/** However many lanes fail, a service that is down gets about 50 retries a second. */
const retryEveryMs = 20
/** A timer cannot wait for months, and does not notice when the clock is set. */
const sleepMsMax = 600_000

export class Lanes {
  readonly #dependencies: LanesDependencies
  readonly #lanes = new Map<string, LaneState>()
  readonly #groups = new Map<string, Group>()
  readonly #parked = new Set<LaneState>()
  readonly #failing = new Set<LaneState>()
  readonly #running = new Map<string, Promise<void>>()

  constructor(dependencies: LanesDependencies) {
    this.#dependencies = dependencies
    dependencies.signal.addEventListener('abort', () =>
      this.#lanes.forEach(lane => lane.cancelSleep?.())
    )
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
      const lane = {
        name,
        items,
        group,
        failures: 0,
        cancelSleep: undefined,
        wakeReason: undefined
      }
      this.#lanes.set(name, lane)
      group.items += 1
      return this.#enqueue(lane)
    }
    if (known.items.has(item)) return
    known.items.add(item)
    known.group.items += 1
    known.wakeReason ??= 'item'
    if (known.failures === 0) this.#endSleep(known)
  }

  remove(name: string, item: string): void {
    const lane = this.#lanes.get(name)
    if (lane?.items.delete(item) !== true) return
    lane.group.items -= 1
    if (lane.items.size > 0) return
    if (lane.cancelSleep !== undefined || this.#parked.has(lane)) this.#drop(lane)
  }

  /** Ends the lane's sleep, also its backoff after a failure. */
  hurry(name: string): void {
    const lane = this.#lanes.get(name)
    if (lane === undefined) return
    lane.wakeReason = 'hurry'
    this.#endSleep(lane)
  }

  /** Call it when `mayRun` has other answers. It queues the parked lanes again. */
  wake(): void {
    const parked = [...this.#parked]
    this.#parked.clear()
    for (const lane of parked) this.#enqueue(lane)
  }

  #endSleep(lane: LaneState): void {
    if (lane.cancelSleep === undefined) return
    lane.cancelSleep()
    lane.cancelSleep = undefined
    this.#enqueue(lane)
  }

  #drop(lane: LaneState): void {
    lane.cancelSleep?.()
    this.#lanes.delete(lane.name)
    this.#parked.delete(lane)
    this.#failing.delete(lane)
  }

  #groupOf(lane: string): Group {
    const name = this.#dependencies.groupOf?.(lane) ?? ''
    const group = this.#groups.get(name) ?? { running: 0, items: 0, front: [], back: [] }
    this.#groups.set(name, group)
    return group
  }

  #enqueue(lane: LaneState): void {
    lane.group.back.push(lane)
    this.#dispatch(lane.group)
  }

  #dispatch(group: Group): void {
    const { atOnce, signal, mayRun } = this.#dependencies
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

  async #run(lane: LaneState, group: Group): Promise<void> {
    const { environment, signal, onRunEnd } = this.#dependencies
    // The caller of `add` may have further items for this lane, and earlier ones among them.
    await Promise.resolve()
    lane.wakeReason = undefined
    const sleepMs = lane.items.size > 0 ? await this.#attempt(lane) : 0
    group.running -= 1
    this.#running.delete(lane.name)
    if (lane.items.size === 0) this.#drop(lane)
    else if (sleepMs <= 0 || signal.aborted) group.back.push(lane)
    else lane.cancelSleep = environment.schedule(Math.ceil(sleepMs), () => this.#endSleep(lane))
    onRunEnd?.()
    this.#dispatch(group)
  }

  /** Resolves to the time for which the lane sleeps. */
  async #attempt(lane: LaneState): Promise<number> {
    const { environment, signal, backoff, run, onError, sleepMsAfter } = this.#dependencies
    try {
      const waitMs = (await run(lane)) ?? 0
      lane.failures = 0
      this.#failing.delete(lane)
      return lane.wakeReason === undefined ? Math.min(waitMs, sleepMsMax) : 0
    } catch (error) {
      lane.failures += 1
      this.#failing.add(lane)
      if (!signal.aborted) onError(error)
      if (lane.wakeReason === 'hurry') return 0
      return Math.max(
        jitteredBackoffMs(environment, lane.failures, backoff),
        Math.min(this.failing * retryEveryMs, sleepMsMax),
        sleepMsAfter?.(error) ?? 0
      )
    }
  }
}
