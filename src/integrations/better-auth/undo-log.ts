/**
 * An undo log, which rolls a failed transaction back by compensating writes. The log is only in
 * memory. If a crash or an outage interrupts a transaction, the writes that it has made so far are
 * not undone.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import { isSameData } from '../../store/support/same-data.ts'
import type { Row } from './schema.ts'
import type { RowChange, Tables } from './tables.ts'

/** What a step has added to each field that it increments. */
export type Increments = Readonly<Record<string, number>>

interface Step extends RowChange {
  readonly increments?: Increments | undefined
}

/** A larger transaction is not rolled back. */
const stepsMax = 10_000

export class UndoLog {
  readonly #tables: Tables
  readonly #steps: Step[] = []
  readonly #writing = new Set<Promise<unknown>>()

  constructor(tables: Tables) {
    this.#tables = tables
  }

  add(step: Step): void {
    // The log takes one step more than the limit, by which `rollBack` sees that it has overflowed.
    if (this.#steps.length <= stepsMax) this.#steps.push(step)
  }

  /**
   * Tracks a write, so that a rollback waits for it. One write of a `Promise.all` may fail the
   * transaction while the others are under way.
   */
  track<Result>(write: Promise<Result>): Promise<Result> {
    this.#writing.add(write)
    return write.finally(() => this.#writing.delete(write))
  }

  /** Never rejects, because the caller must get the error of the transaction. */
  async rollBack(): Promise<void> {
    await Promise.allSettled(this.#writing)
    if (this.#steps.length > stepsMax) return
    for (const step of this.#steps.splice(0).reverse())
      try {
        await this.#undo(step)
      } catch (error) {
        // A step is skipped if another request has taken the row's unique value, or removed its
        // parent. Any other error ends the rollback.
        if (!isStoreError(error) || !/^ERR_(CONFLICT|NOT_FOUND)$/.test(error.code)) return
      }
  }

  async #undo({ table, before, after, increments = {} }: Step): Promise<void> {
    if (before && after)
      await this.#tables.update(table, after.id, [], row =>
        reverted(row, before, after, increments)
      )
    else if (after) await this.#tables.remove(table, after.id, [])
    // A removed row is put back, except for a session or a mailed link. Say that a transaction has
    // removed Eve's session, and Ada then resets the password, which ends all sessions that it
    // finds. If the rollback put Eve's session back, it would outlive the reset.
    else if (before && table !== 'session' && table !== 'verification')
      await this.#tables.insert(table, before)
  }
}

/**
 * Takes one update back, field by field. A field that is as the update left it gets its old value.
 * A field that another request has changed since keeps its present value, unless this update
 * incremented it. Then the increment is subtracted: if Ada's update raised 5 to 6, and Ben's raised
 * that to 8, undoing Ada's leaves 7.
 */
function reverted(row: Row, before: Row, after: Row, increments: Increments): Row {
  const fields = Object.keys(after).map(field => {
    const value = row[field]
    const increment = increments[field]
    if (isSameData(value, after[field])) return [field, before[field] ?? null] as const
    return [field, increment === undefined ? value : Number(value) - increment] as const
  })
  return { ...row, ...Object.fromEntries(fields) }
}
