/**
 * Tracks *stuck* actions: the commands of devices that keep failing at the back ends. Their list is
 * like a dead-letter queue, except that retries go on. A back end stores the last error there. It
 * also writes a *marker* among the device's answers (the stored results of its actions), from which
 * the user's page learns that the action is stuck. An operator can add an *order* to retry now or
 * to abandon (`operator.ts`).
 *
 * An action is named `SENDER:ID`, where the sender is its device. The list has the action's record
 * under the item `SENDER:ID`, and each order for it under `SENDER:ID/ORDER`.
 */
import type { RangeEntry } from '../../store/api/requests.ts'
import { answersList, jobSenderPrefix, stuckList } from '../keys/action-keys.ts'
import { majorityOf, type ProposerDependencies } from '../agree/paxos.ts'
import { orderItem, orders, type StuckRecord } from './operator.ts'
import { readAnswers } from './read-answers.ts'
import { anyJson, stuckMarkerId, type StoredAnswer } from './stored.ts'

/** What the record of a stuck action says of a failed attempt. */
interface FailedRun {
  /** The action as `SENDER:ID`, which is its item in the list. */
  readonly name: string
  readonly sender: { readonly name: string; readonly peerId: string }
  readonly subject: Pick<StuckRecord, 'id' | 'name' | 'user' | 'kind'>
  readonly attempts: number
}

/**
 * An action counts as stuck after this many failed attempts, which take about five seconds. If the
 * app's `decide` keeps throwing errors that are not retryable, the action is refused after five
 * attempts, and so never gets this far. Other failures, such as an outage or an `apply` that
 * throws, do make an action stuck.
 */
export const stuckAfterAttempts = 6
const errorLengthMax = 1000

export class StuckActions {
  readonly #dependencies: ProposerDependencies
  /** The items of the list: the records of stuck actions, and the orders. */
  readonly #items = new Set<string>()

  readonly #isJobOver: ((name: string) => Promise<boolean>) | undefined

  /**
   * Background jobs and hooks are in the same list. They have no page and get no answer, so
   * `isJobOver` tells when their records can go.
   */
  constructor(dependencies: ProposerDependencies, isJobOver?: (name: string) => Promise<boolean>) {
    this.#isJobOver = isJobOver
    this.#dependencies = dependencies
  }

  get count(): number {
    return [...this.#items].filter(item => !isOrder(item)).length
  }

  has(action: string): boolean {
    return this.#items.has(action)
  }

  isAbandoned(action: string): boolean {
    return this.#items.has(orderItem(action, 'abandon'))
  }

  /**
   * Called when the feed sends the whole list again, and so does not tell what was deleted
   * meanwhile.
   */
  reset(): void {
    this.#items.clear()
  }

  /**
   * Applies a change of the list. Returns the action's sender, or `undefined` for a deleted item.
   */
  applyChange(
    item: string,
    { values }: RangeEntry
  ): { sender: string; isOrder: boolean } | undefined {
    if (values.length === 0) return void this.#items.delete(item)
    const [action = '', order] = item.split('/')
    const isNew = !this.#items.has(item)
    this.#items.add(item)
    // A new item may be obsolete already: a back end may have crashed after the answer and before
    // it deleted the record, or an order may come after the answer.
    if (isNew) void this.#clearIfAnswered(action).catch(() => undefined)
    return { sender: split(action).sender, isOrder: order !== undefined }
  }

  /**
   * Records a stuck action. The page gets only a marker, because the error may have an address or a
   * key in it.
   */
  async report(run: FailedRun, stage: StuckRecord['stage'], error: unknown): Promise<void> {
    const { peer, environment, signal } = this.#dependencies
    const record: StuckRecord = {
      ...run.subject,
      peerId: run.sender.peerId,
      stage,
      attempts: run.attempts,
      error: textOfError(error).slice(0, errorLengthMax).toWellFormed(),
      failedAt: Math.floor(environment.wallMs())
    }
    this.#items.add(run.name)
    await peer.update([stuckList, run.name], () => anyJson.encode(record), { signal })
    if (isJob(run.name)) return
    // The marker's id says that the action is stuck. Its value is just an empty answer.
    const forPage: StoredAnswer = { changed: [] }
    await peer.update(
      [answersList(run.sender.name), stuckMarkerId(run.subject.id)],
      () => anyJson.encode(forPage),
      { signal }
    )
  }

  /** Deletes the record, the orders and the marker of an action that has its answer. */
  async clear(action: string): Promise<void> {
    const items = [...orders.map(order => orderItem(action, order)), action]
    if (!items.some(item => this.#items.has(item))) return
    const { peer, signal } = this.#dependencies
    const { sender, id } = split(action)
    const options = { ...majorityOf(peer).write, force: true, signal }
    if (!isJob(action)) await peer.delete([answersList(sender), stuckMarkerId(id)], null, options)
    for (const item of items) {
      await peer.delete([stuckList, item], null, options)
      this.#items.delete(item)
    }
  }

  async #clearIfAnswered(action: string): Promise<void> {
    const { sender, id } = split(action)
    const isOver = isJob(action)
      ? await this.#isJobOver?.(action)
      : (await readAnswers(this.#dependencies, sender, [id])).has(id)
    if (isOver === true) await this.clear(action)
  }
}

const isOrder = (item: string): boolean => item.includes('/')
const isJob = (name: string): boolean => name.startsWith(jobSenderPrefix)

function split(action: string): { readonly sender: string; readonly id: string } {
  const at = action.lastIndexOf(':')
  return { sender: action.slice(0, at), id: action.slice(at + 1) }
}

/** An app may throw anything, also what has no text. */
function textOfError(error: unknown): string {
  try {
    if (error instanceof Error) return `${error.name}: ${error.message}`
    return typeof error === 'string' ? error : JSON.stringify([error]).slice(1, -1)
  } catch {
    return 'An error that cannot be printed'
  }
}
