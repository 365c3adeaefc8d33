/** A flag that one task sets and another waits for. Any number of changes are one piece of news. */
import type { Clock } from '../../ports/clock.ts'
import { within } from '../runtime/wait.ts'

export class News {
  isThere = false
  #wake: () => void = () => undefined

  readonly tell = (): void => {
    this.isThere = true
    this.#wake()
  }

  forget(): void {
    this.isThere = false
  }

  /** Resolves when there is news. */
  async next(): Promise<void> {
    if (!this.isThere) await new Promise<void>(resolve => (this.#wake = resolve))
  }

  /** Resolves when there is news, after `timeoutMs` at the latest. */
  async within(clock: Clock, timeoutMs: number): Promise<void> {
    if (!this.isThere) await within(clock, timeoutMs, done => (this.#wake = done))
  }
}
