/**
 * A fair semaphore that limits how many devices a back end serves at a time. It has three limits: a
 * global one, one for each user, and one for each action name (a bulkhead).
 *
 * A back end works on a device's *actions*, its queued commands, only while it holds a permit. Each
 * action has a name, such as `invite`.
 *
 * The global limit protects the servers from too many requests. But a thousand invitations that
 * wait for a silent mail server make no requests, and Ben's payment must not wait for them. So a
 * permit that is held for long stops counting against the global limit. Free permits go round-robin
 * to the names, and within a name to the users.
 */
import { Counts } from '../../dynamo/core/containers/counts.ts'
import { concurrentActionsMax, concurrentActionsOfUserMax } from '../../dynamo/core/limits.ts'
import type { Environment } from '../../store/support/environment.ts'

/** How long a permit counts against the global limit. */
const globalPermitMs = 1000

export interface Permit {
  /**
   * Call when the device's next action has another name. The permit then counts against that name's
   * limit. Returns false, and changes nothing, if that limit is reached.
   */
  trySwitchTo(name: string): boolean
}

export class FairSemaphore {
  readonly #environment: Pick<Environment, 'schedule'>
  readonly #heldByUser = new Counts<string>()
  readonly #heldByName = new Counts<string>()
  readonly #globalPermits = new Set<Permit>()
  /**
   * The waiting calls, by action name and then by user. A name or a user that gets a permit moves
   * to the end of its map, which makes the round-robin.
   */
  readonly #waiting = new Map<string, Map<string, (() => void)[]>>()

  constructor(environment: Pick<Environment, 'schedule'>) {
    this.#environment = environment
  }

  async run(
    user: string,
    firstName: string,
    work: (permit: Permit) => Promise<void>
  ): Promise<void> {
    let name = firstName
    const permit: Permit = {
      trySwitchTo: next => {
        if (next === name) return true
        if (!this.#hasCapacity(next)) return false
        this.#heldByName.add(name, -1)
        this.#heldByName.add(next, 1)
        name = next
        this.#grantFreePermits()
        return true
      }
    }
    await new Promise<void>(resolve => {
      const grant = (): void => {
        this.#globalPermits.add(permit)
        this.#heldByUser.add(user, 1)
        this.#heldByName.add(name, 1)
        resolve()
      }
      const users = this.#waiting.get(name) ?? new Map<string, (() => void)[]>()
      this.#waiting.set(name, users.set(user, [...(users.get(user) ?? []), grant]))
      this.#grantFreePermits()
    })
    const releaseGlobal = (): void => {
      this.#globalPermits.delete(permit)
      this.#grantFreePermits()
    }
    const cancel = this.#environment.schedule(globalPermitMs, releaseGlobal)
    try {
      await work(permit)
    } finally {
      cancel()
      this.#heldByUser.add(user, -1)
      this.#heldByName.add(name, -1)
      releaseGlobal()
    }
  }

  #hasCapacity(name: string): boolean {
    return (this.#heldByName.get(name) ?? 0) < concurrentActionsMax
  }

  #grantFreePermits(): void {
    for (const [name, users] of this.#waiting) {
      if (this.#globalPermits.size >= concurrentActionsMax) return
      if (!this.#hasCapacity(name) || !this.#grantToNextUser(users)) continue
      // Inserting the name again moves it to the end, where this loop visits it once more.
      this.#waiting.delete(name)
      if (users.size > 0) this.#waiting.set(name, users)
    }
  }

  #grantToNextUser(users: Map<string, (() => void)[]>): boolean {
    for (const [user, waiting] of users) {
      if ((this.#heldByUser.get(user) ?? 0) >= concurrentActionsOfUserMax) continue
      waiting.shift()?.()
      users.delete(user)
      if (waiting.length > 0) users.set(user, waiting)
      return true
    }
    return false
  }
}
