/** Bounds how many devices a back end serves at a time, so that no user can take all its room. */
import { Counts } from '../../core/containers/counts.ts'
import { actionTurnsMax, actionTurnsOfUserMax } from '../../core/limits.ts'

export class Turns {
  readonly #ofUser = new Counts<string>()
  /** The user who has waited longest comes first. */
  readonly #waiting = new Map<string, (() => void)[]>()
  #running = 0

  async run(user: string, work: () => Promise<void>): Promise<void> {
    await new Promise<void>(begin => {
      const waiting = this.#waiting.get(user) ?? []
      waiting.push(begin)
      this.#waiting.set(user, waiting)
      this.#beginNext()
    })
    try {
      await work()
    } finally {
      this.#running -= 1
      this.#ofUser.add(user, -1)
      this.#beginNext()
    }
  }

  #beginNext(): void {
    for (const [user, waiting] of this.#waiting) {
      if (this.#running >= actionTurnsMax) return
      if ((this.#ofUser.get(user) ?? 0) >= actionTurnsOfUserMax) continue
      this.#running += 1
      this.#ofUser.add(user, 1)
      waiting.shift()?.()
      this.#waiting.delete(user)
      if (waiting.length > 0) this.#waiting.set(user, waiting)
    }
  }
}
