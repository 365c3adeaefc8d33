/**
 * Mutual exclusion for asynchronous work. Calls run one at a time, in arrival order, and a failure
 * reaches only its own caller. Work never begins before `run` has returned.
 *
 * A mutex is not reentrant: work that awaits another `run` of its own mutex waits for ever. For a
 * wait that can be aborted, use a `Semaphore` with one permit.
 */
export class Mutex {
  #last: Promise<void> = Promise.resolve()

  run<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#last.then(work)
    this.#last = result.then(ignore, ignore)
    return result
  }

  /** Resolves when the calls made so far have ended. It never rejects. */
  settled(): Promise<void> {
    return this.#last
  }
}

function ignore(): void {}

interface Queue {
  last: Promise<unknown>
  pending: number
}

/** A mutex for each key. A key takes memory only while it has calls. */
export class KeyedMutex<Key> {
  readonly #queues = new Map<Key, Queue>()

  /** How many calls with this key run or wait. */
  pending(key: Key): number {
    return this.#queues.get(key)?.pending ?? 0
  }

  run<Result>(key: Key, work: () => Promise<Result>): Promise<Result> {
    const queue: Queue = this.#queues.get(key) ?? { last: Promise.resolve(), pending: 0 }
    this.#queues.set(key, queue)
    queue.pending++
    const begin = (): Promise<Result> => work()
    const result = queue.last.then(begin, begin).finally(() => {
      if (--queue.pending === 0) this.#queues.delete(key)
    })
    queue.last = result
    return result
  }

  /** Resolves when the calls made so far have ended, with any key. It never rejects. */
  async settled(): Promise<void> {
    await Promise.allSettled(Array.from(this.#queues.values(), ({ last }) => last))
  }
}
