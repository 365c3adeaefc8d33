/** Users who edit their team's list, and the time until all teammates show an edit. */
import { setTimeout } from 'node:timers/promises'
import type { Contender, Device } from './contenders.ts'

export const teamSize = 5
/** Each user edits entries of their own in turn, so that no edit hides another. */
const entriesOfUser = 10
const patienceMs = 60_000

interface OpenEdit {
  /** The teammates who do not show it yet. */
  readonly missing: Set<number>
  readonly shown: () => void
}

export class Users {
  readonly #devices: Device[] = []
  /** By the title that each has written. */
  readonly #open = new Map<string, OpenEdit>()
  #second = 0

  async connect(contender: Contender, count: number): Promise<void> {
    for (let user = 0; user < count; user++) {
      const team = `team-${this.#teamOf(user, count)}`
      this.#devices.push(await contender.connect(team, title => this.#shows(user, title)))
    }
  }

  /** The edits are spread evenly over each second. Resolves with the delay of each. */
  async edit(seconds: number): Promise<readonly number[]> {
    const [startMs, delays] = [performance.now(), [] as Promise<number>[]]
    for (const end = this.#second + seconds; this.#second < end; this.#second++) {
      for (const [user, device] of this.#devices.entries()) {
        const dueMs = startMs + (1000 * delays.length) / this.#devices.length
        await setTimeout(Math.max(dueMs - performance.now(), 0))
        delays.push(this.#timedEdit(user, device))
      }
    }
    const late = setTimeout(patienceMs, undefined, { ref: false })
    const delaysMs = await Promise.race([Promise.all(delays), late])
    if (delaysMs === undefined)
      throw new Error(`${this.#open.size} of ${delays.length} edits did not reach the whole team.`)
    return delaysMs
  }

  async close(): Promise<void> {
    await Promise.all(this.#devices.map(device => device.close()))
  }

  /** Neighbours are of different teams, so a team's edits are spread over the second too. */
  #teamOf(user: number, count = this.#devices.length): number {
    return user % (count / teamSize)
  }

  async #timedEdit(user: number, device: Device): Promise<number> {
    const title = `edit of user ${user} in second ${this.#second}`.padEnd(40, '.')
    const teammates = [...this.#devices.keys()].filter(
      other => other !== user && this.#teamOf(other) === this.#teamOf(user)
    )
    const { promise, resolve } = Promise.withResolvers<number>()
    const startMs = performance.now()
    const shown = (): void => resolve(performance.now() - startMs)
    this.#open.set(title, { missing: new Set(teammates), shown })
    await device.edit(`item-${user}-${this.#second % entriesOfUser}`, title)
    return promise
  }

  #shows(user: number, title: string): void {
    const edit = this.#open.get(title)
    if (edit?.missing.delete(user) !== true || edit.missing.size > 0) return
    this.#open.delete(title)
    edit.shown()
  }
}
