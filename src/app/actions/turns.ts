/**
 * Bounds how many devices a back end serves at a time, so that no user and no name of an action can
 * take all its room.
 *
 * The bound for all names spares the servers. But a thousand invitations that wait for a silent mail
 * server make no requests, and Ben's payment must not wait for them. So a turn that lasts counts only
 * for its user and its name, and the names get the free turns one after the other.
 */
import { Counts } from '../../dynamo/core/containers/counts.ts'
import { actionTurnsMax, actionTurnsOfUserMax } from '../../dynamo/core/limits.ts'
import type { Surroundings } from '../../store/support/surroundings.ts'

/** How long a turn counts among those of all names. */
const sharedMs = 1000

export interface Turn {
  /** Goes on with an action of this name. False if that name has no room. */
  takes(name: string): boolean
}

export class Turns {
  readonly #surroundings: Pick<Surroundings, 'schedule'>
  readonly #ofUser = new Counts<string>()
  readonly #ofName = new Counts<string>()
  readonly #shared = new Set<Turn>()
  /** By name, and then by user. Whichever has waited longest comes first. */
  readonly #waiting = new Map<string, Map<string, (() => void)[]>>()

  constructor(surroundings: Pick<Surroundings, 'schedule'>) {
    this.#surroundings = surroundings
  }

  async run(user: string, firstName: string, work: (turn: Turn) => Promise<void>): Promise<void> {
    let name = firstName
    const turn: Turn = {
      takes: next => {
        if (next === name) return true
        if (!this.#hasRoom(next)) return false
        this.#ofName.add(name, -1)
        this.#ofName.add((name = next), 1)
        this.#beginNext()
        return true
      }
    }
    await new Promise<void>(resolve => {
      const begin = (): void => {
        this.#shared.add(turn)
        this.#ofUser.add(user, 1)
        this.#ofName.add(name, 1)
        resolve()
      }
      const users = this.#waiting.get(name) ?? new Map<string, (() => void)[]>()
      this.#waiting.set(name, users.set(user, [...(users.get(user) ?? []), begin]))
      this.#beginNext()
    })
    const stepAside = (): void => {
      this.#shared.delete(turn)
      this.#beginNext()
    }
    const cancel = this.#surroundings.schedule(sharedMs, stepAside)
    try {
      await work(turn)
    } finally {
      cancel()
      this.#ofUser.add(user, -1)
      this.#ofName.add(name, -1)
      stepAside()
    }
  }

  #hasRoom(name: string): boolean {
    return (this.#ofName.get(name) ?? 0) < actionTurnsMax
  }

  #beginNext(): void {
    for (const [name, users] of this.#waiting) {
      if (this.#shared.size >= actionTurnsMax) return
      if (!this.#hasRoom(name) || !this.#beginOneOf(users)) continue
      this.#waiting.delete(name)
      if (users.size > 0) this.#waiting.set(name, users)
    }
  }

  #beginOneOf(users: Map<string, (() => void)[]>): boolean {
    for (const [user, waiting] of users) {
      if ((this.#ofUser.get(user) ?? 0) >= actionTurnsOfUserMax) continue
      waiting.shift()?.()
      users.delete(user)
      if (waiting.length > 0) users.set(user, waiting)
      return true
    }
    return false
  }
}
