/** A flag that one task sets and another waits for. Any number of changes are one piece of news. */
import type { Clock } from '../../ports/clock.ts'
import { within } from '../runtime/wait.ts'

export class ChangeFlag {
  isSet = false
  #wake: () => void = () => undefined

  readonly set = (): void => {
    this.isSet = true
    this.#wake()
  }

  clear(): void {
    this.isSet = false
  }

  /** Resolves when there is news. */
  async wait(): Promise<void> {
    if (!this.isSet) await new Promise<void>(resolve => (this.#wake = resolve))
  }

  /** Resolves when there is news, after `timeoutMs` at the latest. */
  async waitAtMost(clock: Clock, timeoutMs: number): Promise<void> {
    if (!this.isSet) await within(clock, timeoutMs, done => (this.#wake = done))
  }
}
