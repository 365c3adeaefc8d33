/**
 * A worker for the durable queue of *orders*, which are requests to erase a user, to preview that,
 * or to readmit her. Carrying out an order takes the app's rules and files, which only a back end
 * has. The queue is a list in the cluster, so the command line can store an order through any peer,
 * and any back end resumes an order after a crash. Several back ends may work on one order at once.
 * A command that waits for its order gets a stored *answer*.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { Codec, CodecCollection } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { reasonOf } from '../../store/support/text.ts'
import { majorityOf } from '../agree/paxos.ts'
import { randomDigits } from '../model/ids.ts'
import { processQueue, deleteLagMs } from '../runtime/durable-queue.ts'
import {
  answersList,
  bestOf,
  ordersList,
  type Answer,
  type Order
} from '../members/erasure-orders.ts'
import type { Erasure } from '../members/erasure-types.ts'

export interface OrderWorkerDependencies {
  readonly peer: Peer
  readonly signal: AbortSignal
  readonly carryOut: (order: Order) => Promise<Erasure | undefined>
  readonly onError: (error: unknown) => void
}

/**
 * A command deletes its answer when it has read it. If the command is killed first, the answer
 * expires after this time, because it names the teams of the erased user, and must not stay.
 */
const answerTtlMs = 600_000

export class OrderWorker {
  readonly #dependencies: OrderWorkerDependencies
  readonly #orders: CodecCollection<Order>
  readonly #answers: CodecCollection<Answer>
  /** The orders that `run` is carrying out. */
  readonly #running = new Set<string>()

  constructor(dependencies: OrderWorkerDependencies) {
    const { peer } = dependencies
    const open = <Row>(name: string, merge: (rows: readonly Row[]) => Row | undefined) =>
      peer.collection<Row>(name, {
        codec: json<unknown>() as Codec<Row>,
        merge: rows => merge(rows) as Row,
        checkMerge: false
      })
    this.#dependencies = dependencies
    this.#orders = open<Order>(ordersList, orders => orders.at(-1))
    // Several back ends may answer one order. `bestOf` prefers a success to an error, and an error
    // to an empty answer.
    this.#answers = open(answersList, bestOf)
    processQueue(
      { list: this.#orders, finish: (id, order) => this.#process(id, order) },
      dependencies
    )
  }

  /** Stores the order, and carries it out here. */
  async run(order: Order): Promise<Erasure | undefined> {
    const id = randomDigits() + randomDigits()
    this.#running.add(id)
    try {
      await this.store(id, order)
      return await this.#complete(id, order)
    } finally {
      this.#running.delete(id)
    }
  }

  async store(id: string, order: Order): Promise<void> {
    const { read, write } = majorityOf(this.#dependencies.peer)
    await this.#orders.update(id, () => order, { ...read, ...write })
  }

  async ordersFor(user: string): Promise<readonly (readonly [id: string, order: Order])[]> {
    const { entries } = await this.#orders.entries(majorityOf(this.#dependencies.peer).read)
    return entries.flatMap(({ id, value }) => (value.user === user ? [[id, value] as const] : []))
  }

  async remove(id: string): Promise<void> {
    await this.#orders.delete(id, null, {
      ...majorityOf(this.#dependencies.peer).write,
      force: true
    })
  }

  /**
   * Completes an order that is due, and returns how long the queue must wait before it offers the
   * order again. That is at least `deleteLagMs`, because the queue still lists a deleted order for
   * a moment. A due order is first read again, because another back end may have completed it, or
   * its command may have withdrawn it.
   */
  async #process(id: string, listed: Order): Promise<number> {
    const leftMs = ({ dueAt = 0 }: Order): number => dueAt - realEnvironment.wallMs()
    if (this.#running.has(id) || leftMs(listed) > 0) return Math.max(leftMs(listed), deleteLagMs)
    const { value: order } = await this.#orders.get(id, majorityOf(this.#dependencies.peer).read)
    if (order !== undefined && leftMs(order) <= 0) await this.#complete(id, order)
    return deleteLagMs
  }

  async #complete(id: string, order: Order): Promise<Erasure | undefined> {
    const { carryOut, signal } = this.#dependencies
    const answer = async (next: Answer): Promise<void> => {
      if (order.isAwaited !== true) return
      const expiresAt = Math.ceil(realEnvironment.wallMs()) + answerTtlMs
      await this.#answers.update(id, old => bestOf([old ?? next, next]), { expiresAt })
    }
    // An empty answer tells the command that a back end has begun.
    await answer({})
    let erasure: Erasure | undefined
    try {
      erasure = await carryOut(order)
    } catch (error) {
      if (signal.aborted) throw error
      const code = isStoreError(error) ? error.code : 'ERR_INTERNAL'
      await answer({ error: { code, message: reasonOf(error) } })
      // A failed preview or readmission is dropped. Only an erasure stays in the queue until it
      // succeeds.
      if (order.type === 'preview' || order.type === 'readmit') await this.remove(id)
      throw error
    }
    await answer({ done: { erasure } })
    await this.remove(id)
    return erasure
  }
}
