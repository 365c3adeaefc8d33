/** Bounds how much work runs at once. */
export class Slots {
  readonly #waiting = new Set<() => void>()
  #free: number

  constructor(count: number) {
    this.#free = count
  }

  /** After a failure no further item begins, and those that run are awaited. */
  static async each<Item>(
    items: Iterable<Item>,
    atOnce: number,
    work: (item: Item) => Promise<void>
  ): Promise<void> {
    const rest = (function* () {
      yield* items
    })()
    const workers = Array.from({ length: atOnce }, async () => {
      for (const item of rest) await work(item)
    })
    await Promise.allSettled(workers)
    await Promise.all(workers)
  }

  /** Work that still waits for its slot when `signal` aborts never begins. */
  async run<Result>(work: () => Promise<Result>, signal?: AbortSignal): Promise<Result> {
    if (this.#free-- <= 0) {
      const { promise, resolve, reject } = Promise.withResolvers<void>()
      this.#waiting.add(resolve)
      signal?.addEventListener('abort', () => {
        if (!this.#waiting.delete(resolve)) return
        this.#free++
        reject(signal.reason)
      })
      await promise
    }
    try {
      return await work()
    } finally {
      this.#free++
      const [next] = this.#waiting
      if (next !== undefined && this.#waiting.delete(next)) next()
    }
  }
}
