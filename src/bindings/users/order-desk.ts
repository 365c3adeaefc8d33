/**
 * Carries out the orders of a list in the cluster. So a command reaches the app's rules and files from
 * any peer, and any back end goes on after a crash. Several may work on one order at once.
 */
import { isStoreError } from '../../core/errors.ts'
import type { Codec, CodecCollection } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { json } from '../../store/collections/json-codec.ts'
import { backoffMs, realSurroundings } from '../../support/surroundings.ts'
import { reasonOf } from '../../support/text.ts'
import { majorityOf } from '../agree/paxos.ts'
import { randomDigits } from '../teams/ids.ts'
import { answersList, bestOf, ordersList, type Answer, type Order } from './orders.ts'
import type { Erasure } from './types.ts'

export interface DeskParts {
  readonly peer: Peer
  readonly signal: AbortSignal
  readonly carryOut: (order: Order) => Promise<Erasure | undefined>
  readonly onError: (error: unknown) => void
}

const ordersAtOnce = 8
const backoff = { firstMs: 2000, longestMs: 300_000 }
/** An answer names teams, so it does not outlast a command that has been killed. */
const answerMs = 600_000
const lookMsMax = 600_000

export class OrderDesk {
  readonly #parts: DeskParts
  readonly #orders: CodecCollection<Order>
  readonly #answers: CodecCollection<Answer>
  readonly #listed: ReturnType<CodecCollection<Order>['live']>
  readonly #running = new Set<string>()
  /** An order rests after each attempt, because the list shows it a moment longer. */
  readonly #resting = new Map<string, { readonly attempts: number; readonly untilMs: number }>()
  #cancelLook: () => void = () => undefined

  constructor(parts: DeskParts) {
    const { peer, signal } = parts
    const open = <Row>(name: string, merge: (rows: readonly Row[]) => Row | undefined) =>
      peer.collection<Row>(name, {
        codec: json<unknown>() as Codec<Row>,
        merge: rows => merge(rows) as Row,
        checkMerge: false
      })
    this.#parts = parts
    this.#orders = open<Order>(ordersList, orders => orders.at(-1))
    this.#answers = open(answersList, bestOf)
    this.#listed = this.#orders.live()
    const unsubscribe = this.#listed.subscribe(() => this.#look())
    signal.addEventListener('abort', () => {
      unsubscribe()
      this.#cancelLook()
    })
  }

  /** Stores the order, and carries it out here. */
  async run(order: Order): Promise<Erasure | undefined> {
    const id = randomDigits() + randomDigits()
    return this.#attempt(id, async () => {
      await this.store(id, order)
      return this.#complete(id, order)
    })
  }

  async store(id: string, order: Order): Promise<void> {
    const { read, write } = majorityOf(this.#parts.peer)
    await this.#orders.update(id, () => order, { ...read, ...write })
  }

  async ordersFor(user: string): Promise<readonly (readonly [id: string, order: Order])[]> {
    const { entries } = await this.#orders.entries(majorityOf(this.#parts.peer).read)
    return entries.flatMap(({ id, value }) => (value.user === user ? [[id, value] as const] : []))
  }

  async remove(id: string): Promise<void> {
    await this.#orders.delete(id, null, { ...majorityOf(this.#parts.peer).write, force: true })
  }

  #look(): void {
    const { signal, onError } = this.#parts
    if (signal.aborted) return
    const [{ entries }, nowMs] = [this.#listed.snapshot(), realSurroundings.wallMs()]
    for (const [id, { untilMs }] of this.#resting)
      if (untilMs <= nowMs && !entries.some(entry => entry.id === id)) this.#resting.delete(id)
    let waitMs = Infinity
    for (const { id, value } of entries) {
      const leftMs = Math.max(value.dueAt ?? 0, this.#resting.get(id)?.untilMs ?? 0) - nowMs
      if (leftMs > 0) waitMs = Math.min(waitMs, Math.ceil(leftMs), lookMsMax)
      else if (!this.#running.has(id) && this.#running.size < ordersAtOnce)
        this.#attempt(id, () => this.#takeUp(id)).catch(
          (error: unknown) => signal.aborted || onError(error)
        )
    }
    this.#cancelLook()
    if (waitMs < Infinity) this.#cancelLook = realSurroundings.schedule(waitMs, () => this.#look())
  }

  async #attempt<Result>(id: string, work: () => Promise<Result>): Promise<Result> {
    this.#running.add(id)
    try {
      return await work()
    } finally {
      const attempts = (this.#resting.get(id)?.attempts ?? 0) + 1
      const untilMs = realSurroundings.wallMs() + backoffMs(realSurroundings, attempts, backoff)
      this.#resting.set(id, { attempts, untilMs })
      this.#running.delete(id)
      this.#look()
    }
  }

  /** Another back end may have completed it, or its command may have withdrawn it. */
  async #takeUp(id: string): Promise<void> {
    const { value: order } = await this.#orders.get(id, majorityOf(this.#parts.peer).read)
    if (order !== undefined) await this.#complete(id, order)
  }

  async #complete(id: string, order: Order): Promise<Erasure | undefined> {
    const { carryOut, signal } = this.#parts
    const answer = async (next: Answer): Promise<void> => {
      if (order.isAwaited !== true) return
      const expiresAt = Math.ceil(realSurroundings.wallMs()) + answerMs
      await this.#answers.update(id, old => bestOf([old ?? next, next]), { expiresAt })
    }
    await answer({})
    let erasure: Erasure | undefined
    try {
      erasure = await carryOut(order)
    } catch (error) {
      if (signal.aborted) throw error
      const code = isStoreError(error) ? error.code : 'ERR_INTERNAL'
      await answer({ error: { code, message: reasonOf(error) } })
      // Only an erasure must be completed whatever it takes.
      if (order.type === 'preview' || order.type === 'readmit') await this.remove(id)
      throw error
    }
    await answer({ done: { erasure } })
    await this.remove(id)
    return erasure
  }
}
