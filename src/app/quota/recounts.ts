/**
 * Decides when accounts are counted anew. A recount reads a whole team, so after each one the server
 * rests for a multiple of the time that it took. With nothing due, no timer runs.
 */
import { KeyedMutex } from '../../store/support/mutex.ts'
import { realSurroundings } from '../../store/support/surroundings.ts'
import type { Worker } from '../runtime/left-work.ts'
import type { AccountName } from './accounts.ts'

/** What may be wrong in a count. */
export interface Doubt {
  entries: boolean
  /** The files of all users, and not only of `users`. */
  files: boolean
  readonly users: Set<string>
}

export interface Asked {
  readonly entries?: boolean
  readonly files?: boolean
  readonly user?: string
  /** Somebody waits for it: a write was refused, or the account has no count yet. */
  readonly isUrgent?: boolean
}

interface Lane {
  readonly waiting: Set<AccountName>
  readonly restFactor: number
  /** Changes come in bursts, and one recount should see all of them. */
  readonly delayMs: number
  isBusy: boolean
  readyAtMs: number
  cancel?: () => void
}

const afterFailureMs = 10_000
const laneOf = (restFactor: number, delayMs: number): Lane => ({
  waiting: new Set(),
  restFactor,
  delayMs,
  isBusy: false,
  readyAtMs: 0
})

export class Recounts {
  readonly #count: (name: AccountName, doubt: Doubt) => Promise<void>
  readonly #worker: Worker
  readonly #doubts = new Map<AccountName, Doubt>()
  readonly #mutex = new KeyedMutex<AccountName>()
  /** They take a tenth and a fiftieth of the time at most. */
  readonly #lanes = [laneOf(9, 50), laneOf(49, 1000)] as const

  constructor(count: (name: AccountName, doubt: Doubt) => Promise<void>, worker: Worker) {
    this.#count = count
    this.#worker = worker
    worker.signal.addEventListener('abort', () => {
      for (const lane of this.#lanes) lane.cancel?.()
    })
  }

  ask(name: AccountName, { entries = false, files = false, user, isUrgent }: Asked): void {
    const doubt = this.#doubts.get(name) ?? { entries, files, users: new Set() }
    this.#doubts.set(name, doubt)
    doubt.entries ||= entries
    doubt.files ||= files
    if (user !== undefined) doubt.users.add(user)
    const lane = this.#lanes[isUrgent === true ? 0 : 1]
    lane.waiting.add(name)
    this.#plan(lane)
  }

  /** Resolves when all that has been asked for the account is done. */
  finish(name: AccountName): Promise<void> {
    return this.#mutex.run(name, () => this.#run(name))
  }

  async #run(name: AccountName): Promise<void> {
    const doubt = this.#doubts.get(name)
    if (doubt === undefined) return
    this.#doubts.delete(name)
    for (const { waiting } of this.#lanes) waiting.delete(name)
    try {
      await this.#count(name, doubt)
    } catch (error) {
      this.ask(name, { entries: true, files: true })
      throw error
    }
  }

  #plan(lane: Lane): void {
    if (lane.isBusy || lane.waiting.size === 0 || this.#worker.signal.aborted) return
    lane.isBusy = true
    const delayMs = Math.max(lane.readyAtMs - realSurroundings.monotonicMs(), lane.delayMs)
    lane.cancel = realSurroundings.schedule(delayMs, () => void this.#next(lane))
  }

  async #next(lane: Lane): Promise<void> {
    const [name] = lane.waiting
    const startMs = realSurroundings.monotonicMs()
    let restMs = afterFailureMs
    try {
      if (name !== undefined) await this.finish(name)
      restMs = (realSurroundings.monotonicMs() - startMs) * lane.restFactor
    } catch (error) {
      this.#worker.onError(error)
    }
    lane.readyAtMs = realSurroundings.monotonicMs() + restMs
    lane.isBusy = false
    this.#plan(lane)
  }
}
