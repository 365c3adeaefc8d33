/**
 * Mutual exclusion for asynchronous work. Calls run one at a time, in arrival order, and a failure
 * reaches only its own caller. Work never begins before `run` has returned.
 *
 * A mutex is not reentrant: work that awaits another `run` of its own mutex waits for ever. For a
 * wait that can be aborted, use a `Semaphore` with one permit.
 */
export class Mutex {
  #last: Promise<void> = Promise.resolve()
  #pending = 0

  /** How many calls run or wait. */
  get pending(): number {
    return this.#pending
  }

  run<Result>(work: () => Promise<Result>): Promise<Result> {
    const release = (): void => void this.#pending--
    this.#pending++
    const result = this.#last.then(work)
    this.#last = result.then(release, release)
    return result
  }

  /** Resolves when the calls made so far have ended. It never rejects. */
  settled(): Promise<void> {
    return this.#last
  }
}

/** A mutex for each key. A key takes memory only while it has calls. */
export class KeyedMutex<Key> {
  readonly #mutexes = new Map<Key, Mutex>()

  /** How many calls with this key run or wait. */
  pending(key: Key): number {
    return this.#mutexes.get(key)?.pending ?? 0
  }

  run<Result>(key: Key, work: () => Promise<Result>): Promise<Result> {
    const mutex = this.#mutexes.get(key) ?? new Mutex()
    this.#mutexes.set(key, mutex)
    const result = mutex.run(work)
    const dropIfIdle = (): void => {
      if (mutex.pending === 0) this.#mutexes.delete(key)
    }
    result.then(dropIfIdle, dropIfIdle)
    return result
  }

  /** Resolves when the calls made so far have ended, with any key. It never rejects. */
  async settled(): Promise<void> {
    await Promise.all(Array.from(this.#mutexes.values(), mutex => mutex.settled()))
  }
}
