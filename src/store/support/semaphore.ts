/** A weighted semaphore, which bounds how much work runs at once. Waiters enter in arrival order. */

/** Gives the permits back. A second call does nothing. */
export type Release = () => void

interface Demand {
  /** How many permits the work needs. The default is one. */
  readonly weight?: number
  /**
   * Work with the same key never overlaps. While a waiter's key is in use, the waiters behind it
   * may enter before it.
   */
  readonly key?: string
  /** Ends the wait with the signal's reason. It takes no permit from work that has entered. */
  readonly signal?: AbortSignal | undefined
}

interface Waiter {
  readonly weight: number
  readonly key: string | undefined
  readonly enter: (release: Release) => void
}

export class Semaphore {
  readonly #permits: number
  readonly #negligible: number
  readonly #waiters = new Set<Waiter>()
  readonly #heldKeys = new Set<string>()
  #held = 0

  /**
   * While no more than `negligible` permits are held, a waiter enters whatever its weight, even
   * beyond `permits`. So the heaviest work need not wait until the semaphore is quite empty.
   */
  constructor(permits: number, negligible = 0) {
    this.#permits = permits
    this.#negligible = negligible
  }

  get held(): number {
    return this.#held
  }

  /** The length of the queue, which the caller must bound. */
  get waiting(): number {
    return this.#waiters.size
  }

  /** Holds one permit during `work`, which begins synchronously if a permit is free. */
  async run<Result>(work: () => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    signal?.throwIfAborted()
    const release = this.tryAcquire() ?? (await this.acquire({ signal }))
    try {
      return await work()
    } finally {
      release()
    }
  }

  acquire({ weight = 1, key, signal }: Demand = {}): Promise<Release> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      const abort = (): void => {
        this.#waiters.delete(waiter)
        reject(signal?.reason as Error)
        // Lighter work behind this waiter may fit.
        this.#admitWaiters()
      }
      const enter = (release: Release): void => {
        signal?.removeEventListener('abort', abort)
        resolve(release)
      }
      const waiter = { weight, key, enter }
      signal?.addEventListener('abort', abort, { once: true })
      this.#waiters.add(waiter)
      this.#admitWaiters()
    })
  }

  /** `undefined` if the permits are not free, or if others wait. */
  tryAcquire(weight = 1): Release | undefined {
    return this.#waiters.size === 0 && this.#fits(weight) ? this.#hold(weight) : undefined
  }

  /** Passes the queue, and takes the permits even if they are not free. */
  forceAcquire(weight: number): Release {
    return this.#hold(weight)
  }

  #fits(weight: number): boolean {
    return this.#held + weight <= this.#permits || this.#held <= this.#negligible
  }

  #hold(weight: number, key?: string): Release {
    let isReleased = false
    this.#held += weight
    if (key !== undefined) this.#heldKeys.add(key)
    return () => {
      if (isReleased) return
      isReleased = true
      this.#held -= weight
      if (key !== undefined) this.#heldKeys.delete(key)
      this.#admitWaiters()
    }
  }

  #admitWaiters(): void {
    for (const waiter of this.#waiters) {
      const { weight, key, enter } = waiter
      if (!this.#fits(weight)) return
      if (key !== undefined && this.#heldKeys.has(key)) continue
      this.#waiters.delete(waiter)
      enter(this.#hold(weight, key))
    }
  }
}

/** The usual size of a pool whose workers each make requests to the store. */
export const requestsAtOnce = 32

/**
 * Runs `work` for each item, with `atOnce` workers. After a failure it rejects only when all
 * running work has ended, so nothing goes on behind the caller's back.
 *
 * By default no further item begins after a failure. With `'continue'` only the failed worker ends.
 * That is for work such as removals, where one unreachable key must not hold up the others.
 */
export async function forEachConcurrently<Item>(
  items: Iterable<Item>,
  atOnce: number,
  work: (item: Item) => Promise<void>,
  afterFailure: 'stop' | 'continue' = 'stop'
): Promise<void> {
  // Unlike an array's iterator, a generator ends for all workers when one of them throws.
  function* untilFailure(): Generator<Item> {
    yield* items
  }
  const rest = afterFailure === 'stop' ? untilFailure() : [...items].values()
  const workers = Array.from({ length: atOnce }, async () => {
    for (const item of rest) await work(item)
  })
  await Promise.allSettled(workers)
  await Promise.all(workers)
}
