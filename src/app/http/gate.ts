/** Lets work in up to a total weight. Further work waits, in the order in which it came. */
import { overloaded } from './accounts.ts'

interface Waiter {
  readonly weight: number
  readonly letIn: () => void
}

export class Gate {
  readonly #weightMax: number
  readonly #waitMs: number
  /** No more than there are requests and streams. */
  readonly #waiters = new Set<Waiter>()
  #weight = 0

  constructor(weightMax: number, waitMs: number) {
    this.#weightMax = weightMax
    this.#waitMs = waitMs
  }

  /**
   * Resolves with the function by which the work leaves, which may be called twice. Work that is
   * heavier than the total enters alone. Throws `ERR_OVERLOADED` after a wait of `waitMs`.
   */
  async enter(given: number): Promise<() => void> {
    let weight = Math.min(given, this.#weightMax)
    // Work of a thousandth of the total passes the queue: all requests together are no heavier.
    const isLight = weight <= this.#weightMax / 1024
    if (isLight || (this.#waiters.size === 0 && this.#fits(weight))) this.#weight += weight
    else await this.#wait(weight)
    return () => {
      this.#weight -= weight
      weight = 0
      this.#letIn()
    }
  }

  #fits(weight: number): boolean {
    // Light work may never pause, and must not keep the heaviest work out for ever.
    return this.#weight + weight <= this.#weightMax || this.#weight <= this.#weightMax / 8
  }

  #wait(weight: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#waiters.delete(waiter)
        reject(overloaded(503, 'The server is busy with other large values.'))
        this.#letIn()
      }, this.#waitMs)
      const letIn = (): void => {
        clearTimeout(timer)
        resolve()
      }
      const waiter = { weight, letIn }
      this.#waiters.add(waiter)
    })
  }

  #letIn(): void {
    for (const waiter of this.#waiters) {
      if (!this.#fits(waiter.weight)) return
      this.#waiters.delete(waiter)
      this.#weight += waiter.weight
      waiter.letIn()
    }
  }
}
