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

  async run<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#free-- <= 0) await new Promise<void>(resolve => this.#waiting.add(resolve))
    try {
      return await work()
    } finally {
      this.#free++
      const [next] = this.#waiting
      if (next !== undefined && this.#waiting.delete(next)) next()
    }
  }
}
