/**
 * A work queue that is partitioned into *strands*, which are serial queues as in Boost.Asio. The
 * items of one strand run in order, and strands run concurrently. So if the mail to Ada keeps
 * failing, the mail to Ben still goes out. A *group* here is a set of strands that share a limit of
 * concurrency.
 *
 * A strand with items is in one of four states: *ready* in its group's queue, *running*, *sleeping*
 * until a timer fires, or *parked* because `mayRun` has refused it. A strand without items is
 * dropped.
 */
import { jitteredBackoffMs, type Backoff } from '../../dynamo/core/backoff.ts'
import type { Environment } from '../../store/support/environment.ts'

export interface Strand {
  readonly name: string
  readonly items: ReadonlySet<string>
  /** The number of runs in a row that have thrown. */
  readonly failures: number
}

export interface StrandsDependencies {
  readonly environment: Environment
  /** No run begins after it has aborted. */
  readonly signal: AbortSignal
  /**
   * How many strands of one group run at once. Each group has its own limit, so a silent mail
   * server delays no webhook.
   */
  readonly atOnce: number
  readonly groupOf?: (strand: string) => string
  readonly backoff: Backoff
  /**
   * Returns the least time for which a strand sleeps after this error, even if its backoff is
   * shorter.
   */
  readonly sleepMsAfter?: (error: unknown) => number
  /** A strand that may not run waits for `wake`. */
  readonly mayRun?: (strand: string) => boolean
  /**
   * Is called again and again while the strand has items. It may return the milliseconds to wait
   * before the next call.
   */
  readonly run: (strand: Strand) => Promise<number | void>
  /** Gets what `run` throws, and must not throw. */
  readonly onError: (error: unknown) => void
  readonly onRunEnd?: () => void
}

interface StrandState extends Strand {
  readonly items: Set<string>
  readonly group: Group
  failures: number
  cancelSleep: (() => void) | undefined
  /**
   * What has happened during the run under way. A new `'item'` cancels the sleep that the run asks
   * for. `'run now'` also cancels the backoff after a failure.
   */
  wakeReason: 'item' | 'run now' | undefined
}

interface Group {
  running: number
  items: number
  /**
   * The FIFO queue of ready strands. They are pushed onto `back` and popped from `front`, which is
   * refilled with the reversed `back` when it is empty.
   */
  front: StrandState[]
  back: StrandState[]
}

/**
 * A strand that has failed sleeps at least this time multiplied by the number of failing strands.
 * With 1,000 of them, each sleeps 20 seconds. So however many strands fail, a service that is down
 * gets about 50 retries a second.
 */
const retryEveryMs = 20
/**
 * A longer sleep is cut short, because a timer cannot wait for months, and does not notice when the
 * clock is set.
 */
const sleepMsMax = 600_000

export class Strands {
  readonly #dependencies: StrandsDependencies
  readonly #strands = new Map<string, StrandState>()
  readonly #groups = new Map<string, Group>()
  /** The strands that have items, and for which `mayRun` has said no. */
  readonly #parked = new Set<StrandState>()
  readonly #failing = new Set<StrandState>()
  readonly #running = new Map<string, Promise<void>>()

  constructor(dependencies: StrandsDependencies) {
    this.#dependencies = dependencies
    dependencies.signal.addEventListener('abort', () =>
      this.#strands.forEach(strand => strand.cancelSleep?.())
    )
  }

  get all(): ReadonlyMap<string, Strand> {
    return this.#strands
  }

  /** The runs under way, by strand. None of them rejects. */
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
    const known = this.#strands.get(name)
    if (known === undefined) {
      const items = new Set([item])
      const group = this.#groupOf(name)
      const strand = {
        name,
        items,
        group,
        failures: 0,
        cancelSleep: undefined,
        wakeReason: undefined
      }
      this.#strands.set(name, strand)
      group.items += 1
      return this.#enqueue(strand)
    }
    if (known.items.has(item)) return
    known.items.add(item)
    known.group.items += 1
    known.wakeReason ??= 'item'
    if (known.failures === 0) this.#endSleep(known)
  }

  remove(name: string, item: string): void {
    const strand = this.#strands.get(name)
    if (strand?.items.delete(item) !== true) return
    strand.group.items -= 1
    if (strand.items.size > 0) return
    // A ready or running strand is dropped later, when its turn comes or its run ends.
    if (strand.cancelSleep !== undefined || this.#parked.has(strand)) this.#drop(strand)
  }

  /** Ends the strand's sleep, also its backoff after a failure. */
  runNow(name: string): void {
    const strand = this.#strands.get(name)
    if (strand === undefined) return
    strand.wakeReason = 'run now'
    this.#endSleep(strand)
  }

  /** Queues the parked strands again. Call this when the answers of `mayRun` may have changed. */
  wake(): void {
    const parked = [...this.#parked]
    this.#parked.clear()
    for (const strand of parked) this.#enqueue(strand)
  }

  #endSleep(strand: StrandState): void {
    if (strand.cancelSleep === undefined) return
    strand.cancelSleep()
    strand.cancelSleep = undefined
    this.#enqueue(strand)
  }

  #drop(strand: StrandState): void {
    strand.cancelSleep?.()
    this.#strands.delete(strand.name)
    this.#parked.delete(strand)
    this.#failing.delete(strand)
  }

  #groupOf(strand: string): Group {
    const name = this.#dependencies.groupOf?.(strand) ?? ''
    const group = this.#groups.get(name) ?? { running: 0, items: 0, front: [], back: [] }
    this.#groups.set(name, group)
    return group
  }

  #enqueue(strand: StrandState): void {
    strand.group.back.push(strand)
    this.#dispatch(strand.group)
  }

  /** Starts the group's ready strands in their order, as far as `atOnce` allows. */
  #dispatch(group: Group): void {
    const { atOnce, signal, mayRun } = this.#dependencies
    while (group.running < atOnce && !signal.aborted) {
      if (group.front.length === 0) group.front = group.back.splice(0).reverse()
      const strand = group.front.pop()
      if (strand === undefined) return
      if (strand.items.size === 0) this.#drop(strand)
      else if (mayRun?.(strand.name) === false) this.#parked.add(strand)
      else {
        group.running += 1
        this.#running.set(strand.name, this.#run(strand, group))
      }
    }
  }

  async #run(strand: StrandState, group: Group): Promise<void> {
    const { environment, signal, onRunEnd } = this.#dependencies
    // Wait one microtask, so that the caller of `add` can first add its other items. One of those
    // may have to run first.
    await Promise.resolve()
    strand.wakeReason = undefined
    const sleepMs = strand.items.size > 0 ? await this.#attempt(strand) : 0
    group.running -= 1
    this.#running.delete(strand.name)
    if (strand.items.size === 0) this.#drop(strand)
    else if (sleepMs <= 0 || signal.aborted) group.back.push(strand)
    else strand.cancelSleep = environment.schedule(Math.ceil(sleepMs), () => this.#endSleep(strand))
    onRunEnd?.()
    this.#dispatch(group)
  }

  /** Resolves to the time for which the strand sleeps. */
  async #attempt(strand: StrandState): Promise<number> {
    const { environment, signal, backoff, run, onError, sleepMsAfter } = this.#dependencies
    try {
      const waitMs = (await run(strand)) ?? 0
      strand.failures = 0
      this.#failing.delete(strand)
      return strand.wakeReason === undefined ? Math.min(waitMs, sleepMsMax) : 0
    } catch (error) {
      strand.failures += 1
      this.#failing.add(strand)
      if (!signal.aborted) onError(error)
      if (strand.wakeReason === 'run now') return 0
      return Math.max(
        jitteredBackoffMs(environment, strand.failures, backoff),
        Math.min(this.failing * retryEveryMs, sleepMsMax),
        sleepMsAfter?.(error) ?? 0
      )
    }
  }
}
