/**
 * A lock for each key, granted in call order, so that each update reads what the previous one
 * wrote. Without that, a peer would conflict with itself whenever its user is quicker than the
 * network.
 *
 * Unlike with a `KeyedMutex`, a wait can time out, and the holder can release its lock early and
 * acquire it again.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { aborted } from '../../engine/driver/calls.ts'
import { writesPerStep } from '../../engine/runtime/batch-steps.ts'
import { pause } from '../../support/pause.ts'

/** Limits on the wait for a lock. */
export interface WaitLimits {
  readonly signal: AbortSignal | undefined
  /** `undefined` waits until all earlier updates have ended. */
  readonly timeoutMs: number | undefined
}

/** The right to write a key. It is released when the action ends, at the latest. */
export interface KeyLock {
  /** Lets the next action begin. */
  readonly release: () => void
  /** Takes the lock again after `release`. Resolves to false if the lock was still held. */
  reacquire(): Promise<boolean>
}

/** Maps each queued update's resolve function to its reject function. */
type Queue = Map<() => void, (error: StoreError) => void>

export class KeyLocks {
  readonly #clock: Clock
  /** Updates that wait for each busy key, in order. A key has no queue until one waits. */
  readonly #queuesSoFar = new Map<string, Queue | undefined>()
  /** Queues the last {@link runAll} for its keys, if that has not happened yet. */
  #joinQueues: (() => void) | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Runs `action` once all earlier actions for the same key have released the lock.
   *
   * @throws `ERR_ABORTED`, or `ERR_OVERLOADED` when the wait has timed out; then `action` was not
   * begun
   */
  async run<Result>(
    key: Uint8Array,
    limits: WaitLimits,
    action: (lock: KeyLock) => Promise<Result>
  ): Promise<Result> {
    const mapKey = toMapKey(key)
    let isHeld = false
    const lock: KeyLock = {
      release: () => {
        if (isHeld) this.#release(mapKey)
        isHeld = false
      },
      reacquire: async () => {
        if (isHeld) return false
        await this.#acquire(mapKey, limits)
        isHeld = true
        return true
      }
    }
    const waiting = this.#acquire(mapKey, limits)
    if (waiting !== undefined) await waiting
    isHeld = true
    try {
      return await action(lock)
    } finally {
      lock.release()
    }
  }

  /**
   * Like {@link run}, with the locks of all these keys. It queues for all of them in one step, so
   * two such calls cannot deadlock. `action` gets the function that releases the locks. A large batch's
   * function has filled its task, so that step waits for the next, or for the next use of a lock.
   */
  async runAll<Result>(
    keys: readonly Uint8Array[],
    limits: WaitLimits,
    action: (release: () => void) => Promise<Result>
  ): Promise<Result> {
    const held: string[] = []
    let isOver = false
    const release = (): void => {
      isOver = true
      for (const mapKey of held.splice(0)) this.#release(mapKey)
    }
    const hold = (mapKey: string): void => {
      // A lock may be granted after the wait for another one has failed.
      if (isOver) this.#release(mapKey)
      else held.push(mapKey)
    }
    let granting: Promise<unknown> | undefined
    this.#queues()
    this.#joinQueues = () => {
      const waits: Promise<void>[] = []
      for (const mapKey of keys.map(toMapKey)) {
        const waiting = this.#acquire(mapKey, limits)
        if (waiting === undefined) hold(mapKey)
        else waits.push(waiting.then(() => hold(mapKey)))
      }
      if (waits.length > 0) granting = Promise.all(waits)
      // A wait may fail during the pause below.
      granting?.catch(() => undefined)
    }
    if (keys.length > writesPerStep) await pause(this.#clock, 0)
    this.#queues()
    try {
      if (granting !== undefined) await granting
      return await action(release)
    } finally {
      release()
    }
  }

  /** True while an update of the key would have to wait. */
  isLocked(key: Uint8Array): boolean {
    const queues = this.#queues()
    return queues.size > 0 && queues.has(toMapKey(key))
  }

  /**
   * Refuses the first waiter of the key that has been locked longest, among the keys with waiters.
   * Another key's waiter may be older. Returns false if no update waits.
   */
  refuseOldest(error: StoreError): boolean {
    for (const queue of this.#queues().values()) {
      const [refuse] = queue?.values() ?? []
      refuse?.(error)
      if (refuse !== undefined) return true
    }
    return false
  }

  /** Every use of the queues begins here, so that nobody can overtake a batch that joins late. */
  #queues(): Map<string, Queue | undefined> {
    const join = this.#joinQueues
    this.#joinQueues = undefined
    join?.()
    return this.#queuesSoFar
  }

  /** Acquires the lock of a key at once, or returns the wait for it. */
  #acquire(mapKey: string, limits: WaitLimits): Promise<void> | undefined {
    const queues = this.#queues()
    if (!queues.has(mapKey)) return void queues.set(mapKey, undefined)
    const queue: Queue = queues.get(mapKey) ?? new Map()
    queues.set(mapKey, queue)
    return this.#waitIn(queue, limits)
  }

  async #waitIn(queue: Queue, { signal, timeoutMs }: WaitLimits): Promise<void> {
    if (signal?.aborted === true) throw aborted(undefined, signal)
    const over = new AbortController()
    try {
      await new Promise<void>((resolve, reject) => {
        const giveUp = (error: StoreError): void => {
          queue.delete(resolve)
          reject(error)
        }
        queue.set(resolve, giveUp)
        signal?.addEventListener('abort', () => giveUp(aborted(undefined, signal)), {
          once: true,
          signal: over.signal
        })
        if (timeoutMs === undefined) return
        const cancel = this.#clock.schedule(timeoutMs, () => giveUp(timeoutError(timeoutMs)))
        over.signal.addEventListener('abort', cancel, { once: true })
      })
    } finally {
      over.abort()
    }
  }

  #release(mapKey: string): void {
    const queues = this.#queues()
    const queue = queues.get(mapKey)
    const [next] = queue?.keys() ?? []
    if (next === undefined) queues.delete(mapKey)
    else queue?.delete(next)
    next?.()
  }
}

function timeoutError(timeoutMs: number): StoreError {
  const message =
    `Other updates of this key were still under way after ${timeoutMs} ms (timeoutMs). ` +
    'Nothing was done; try again.'
  return new StoreError('ERR_OVERLOADED', message, { details: { timeoutMs } })
}
