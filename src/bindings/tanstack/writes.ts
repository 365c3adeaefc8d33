/**
 * Makes the mutations of TanStack DB as writes of a collection. The outbox does the rest: it
 * stores, retries and reports them.
 */
import type { PendingMutation } from '@tanstack/db'
import type { Collection } from '../../store/api/collections.ts'
import { rebased } from '../../store/collections/data-types/rebase.ts'
import { isSameData } from '../../support/same-data.ts'
import type { AnyRow, RowShape } from './rows.ts'

export type Mutation = Pick<PendingMutation<AnyRow>, 'type' | 'original' | 'modified'>

/**
 * A transaction may have any number of mutations, but a peer takes only so many calls at a time.
 */
const writesInFlightMax = 128

export class Writes {
  readonly #shape: RowShape
  readonly #listOf: (group: string | undefined) => Collection<unknown>
  /**
   * Writes that wait for their turn, oldest first. All transactions share it, so that writes of one
   * row begin in their order.
   */
  readonly #queue = new Set<() => void>()
  #inFlight = 0

  constructor(shape: RowShape, listOf: (group: string | undefined) => Collection<unknown>) {
    this.#shape = shape
    this.#listOf = listOf
  }

  /**
   * Each row is a write of its own. If one fails, the others are made all the same, and the first
   * error is thrown when all have ended.
   */
  async make(mutations: readonly Mutation[]): Promise<void> {
    const results = await Promise.allSettled(mutations.map(mutation => this.#inTurn(mutation)))
    for (const result of results) if (result.status === 'rejected') throw result.reason
  }

  async #inTurn(mutation: Mutation): Promise<void> {
    if (this.#inFlight < writesInFlightMax) this.#inFlight++
    else await new Promise<void>(resolve => this.#queue.add(resolve))
    try {
      await this.#write(mutation)
    } finally {
      const [next] = this.#queue
      if (next === undefined) this.#inFlight--
      else if (this.#queue.delete(next)) next()
    }
  }

  async #write({ type, original, modified }: Mutation): Promise<unknown> {
    const list = this.#listOf(this.#shape.groupOf(modified))
    const { id } = modified
    if (type === 'delete')
      return list.type === undefined ? list.delete(id, null, { force: true }) : list.delete(id)
    const after = this.#shape.valueOf(modified)
    if (type === 'insert')
      return list.type === undefined ? list.put(id, null, after) : list.put(id, after)
    // The row that was edited may be older than the entry, because TanStack DB holds changes back
    // while a write is under way.
    const before = this.#shape.valueOf(original)
    return list.update(id, now => {
      // As everywhere, an edit wins over a delete that its user had not seen.
      if (now === undefined || isSameData(before, now)) return after
      return list.type === undefined
        ? withChangedFields(before, after, now)
        : rebased(list.type, { before, after, now })
    })
  }
}

/**
 * A codec says nothing of how the parts of a value merge. So a field that the edit changed is
 * replaced, and the others stay.
 */
function withChangedFields(before: unknown, after: unknown, now: unknown): unknown {
  if (!isRecord(before) || !isRecord(after) || !isRecord(now)) return after
  const names = new Set([...Object.keys(now), ...Object.keys(after)])
  const fields = Array.from(
    names,
    name => [name, isSameData(before[name], after[name]) ? now[name] : after[name]] as const
  )
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined))
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return (
    typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
  )
}
