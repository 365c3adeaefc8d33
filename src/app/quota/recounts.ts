/**
 * Schedules *recounts* for `counts.ts`. The storage usage of a team or user (an *account*) is kept
 * as a running count, which can become wrong. A recount corrects it by a full scan.
 *
 * There is an urgent queue for recounts that somebody waits for, and a normal queue. A scan of a
 * whole team is expensive, so each queue has a duty cycle: it idles for a multiple of the time that
 * its last recount took. After a recount of one second, the urgent queue idles for 9 seconds, and
 * the normal queue for 49.
 */
import { KeyedMutex } from '../../store/support/mutex.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import type { Worker } from '../runtime/durable-queue.ts'
import type { AccountName } from './accounts.ts'

/** The parts of an account's count that may be wrong, and that its next recount must scan. */
export interface RecountScope {
  entries: boolean
  /** True to recount the files of all users, and not only those of `users`. */
  files: boolean
  readonly users: Set<string>
}

export interface RecountRequest {
  readonly entries?: boolean
  readonly files?: boolean
  readonly user?: string
  /**
   * True if somebody waits for the recount: a write was refused, or the account has no count yet.
   */
  readonly isUrgent?: boolean
}

interface RecountQueue {
  readonly waiting: Set<AccountName>
  readonly idleFactor: number
  /**
   * The least wait before a recount. Changes come in bursts, and one recount should see a whole
   * burst.
   */
  readonly delayMs: number
  isBusy: boolean
  readyAtMs: number
  cancel?: () => void
}

const afterFailureMs = 10_000
const newQueue = (pace: Pick<RecountQueue, 'idleFactor' | 'delayMs'>): RecountQueue => ({
  waiting: new Set(),
  ...pace,
  isBusy: false,
  readyAtMs: 0
})

export class Recounts {
  readonly #count: (name: AccountName, scope: RecountScope) => Promise<void>
  readonly #worker: Worker
  readonly #scopes = new Map<AccountName, RecountScope>()
  readonly #mutex = new KeyedMutex<AccountName>()
  /** The urgent queue takes at most a tenth of the time, and the normal queue a fiftieth. */
  readonly #urgent = newQueue({ idleFactor: 9, delayMs: 50 })
  readonly #normal = newQueue({ idleFactor: 49, delayMs: 1000 })
  readonly #queues = [this.#urgent, this.#normal]

  constructor(count: (name: AccountName, scope: RecountScope) => Promise<void>, worker: Worker) {
    this.#count = count
    this.#worker = worker
    worker.signal.addEventListener('abort', () => {
      for (const queue of this.#queues) queue.cancel?.()
    })
  }

  request(
    name: AccountName,
    { entries = false, files = false, user, isUrgent }: RecountRequest
  ): void {
    const scope = this.#scopes.get(name) ?? { entries, files, users: new Set() }
    this.#scopes.set(name, scope)
    scope.entries ||= entries
    scope.files ||= files
    if (user !== undefined) scope.users.add(user)
    const queue = isUrgent === true ? this.#urgent : this.#normal
    queue.waiting.add(name)
    this.#schedule(queue)
  }

  /**
   * Runs the account's pending recount now, without waiting in a queue. Resolves when all recounts
   * that have been requested for the account are done.
   */
  finish(name: AccountName): Promise<void> {
    return this.#mutex.run(name, () => this.#run(name))
  }

  async #run(name: AccountName): Promise<void> {
    const scope = this.#scopes.get(name)
    if (scope === undefined) return
    this.#scopes.delete(name)
    for (const { waiting } of this.#queues) waiting.delete(name)
    try {
      await this.#count(name, scope)
    } catch (error) {
      // The scope was taken off the list above, so the recount is requested again, of all parts.
      this.request(name, { entries: true, files: true })
      throw error
    }
  }

  #schedule(queue: RecountQueue): void {
    if (queue.isBusy || queue.waiting.size === 0 || this.#worker.signal.aborted) return
    queue.isBusy = true
    const delayMs = Math.max(queue.readyAtMs - realEnvironment.monotonicMs(), queue.delayMs)
    queue.cancel = realEnvironment.schedule(delayMs, () => void this.#next(queue))
  }

  async #next(queue: RecountQueue): Promise<void> {
    const [name] = queue.waiting
    const startMs = realEnvironment.monotonicMs()
    let idleMs = afterFailureMs
    try {
      if (name !== undefined) await this.finish(name)
      idleMs = (realEnvironment.monotonicMs() - startMs) * queue.idleFactor
    } catch (error) {
      this.#worker.onError(error)
    }
    queue.readyAtMs = realEnvironment.monotonicMs() + idleMs
    queue.isBusy = false
    this.#schedule(queue)
  }
}
