/**
 * Runs the queries of Better Auth on `tables.ts`, alone or as the steps of one of its transactions.
 *
 * The store has no transactions, so each step takes effect by itself, and a failure undoes the
 * steps (`undo-log.ts`). A crash undoes nothing, which matters most for a sign-up. It creates Ada's
 * user, and then the row with her password. After a crash in between she could not log in, and
 * could not sign up again either, because her address is taken. So a transaction keeps a new user
 * in memory (the *pending user*) until it creates the first row that refers to her, and stores the
 * two together.
 */
import { forEachConcurrently, requestsAtOnce } from '../../store/support/semaphore.ts'
import { userTable, type Row, type Schema } from './schema.ts'
import type { Tables } from './tables.ts'
import { UndoLog } from './undo-log.ts'
import { matches, compareValues, type Where } from './where.ts'

export interface Page {
  readonly sortBy?: { readonly field: string; readonly direction: 'asc' | 'desc' } | undefined
  readonly offset?: number | undefined
  readonly limit: number
}

/** Gives the row that was written, or `undefined` if the row no longer matches. */
type Write = (id: string) => Promise<Row | undefined>

const rowsPerBatch = 1000

export class Queries {
  readonly #tables: Tables
  readonly #schema: Schema
  #undoLog: UndoLog | undefined
  #pendingUser: Row | undefined

  constructor(tables: Tables, schema: Schema, isTransaction: boolean) {
    this.#tables = tables
    this.#schema = schema
    this.#undoLog = isTransaction ? new UndoLog(tables) : undefined
  }

  get isTransaction(): boolean {
    return this.#undoLog !== undefined
  }

  get undoLog(): UndoLog | undefined {
    return this.#undoLog
  }

  async create(table: string, row: Row): Promise<void> {
    const user = this.#pendingUser
    const refersToUser = this.#schema
      .get(table)
      ?.references.some(({ field, to }) => to.table === userTable && row[field] === user?.id)
    if (user !== undefined && refersToUser === true) {
      this.#pendingUser = undefined
      await this.#tables.signUp(user, table, row)
      // A rollback undoes the steps in reverse order. The user is added to the undo log last, so
      // that she is removed first. A crash during the rollback then leaves no user without a
      // password.
      this.#undoLog?.add({ table, after: row })
      return this.#undoLog?.add({ table: userTable, after: user })
    }
    if (table !== userTable || !this.isTransaction) return this.#insert(table, row)
    await this.#storePendingUser()
    this.#pendingUser = row
  }

  async first(table: string, where: Where): Promise<Row | undefined> {
    return this.#pendingRows(table, where)[0] ?? this.#tables.first(table, where)
  }

  /** Returns one page of the matching rows, without holding all of them in memory. */
  async page(
    table: string,
    where: Where,
    { sortBy, offset = 0, limit }: Page
  ): Promise<readonly Row[]> {
    const rows: Row[] = []
    const end = offset + limit
    const sign = sortBy?.direction === 'desc' ? -1 : 1
    const sorted = (): Row[] =>
      sortBy ? rows.sort((a, b) => sign * compareValues(a[sortBy.field], b[sortBy.field])) : rows
    for await (const row of this.#find(table, where)) {
      rows.push(row)
      if (rows.length >= end && sortBy === undefined) break
      // Rows that sort behind the page's end are dropped now and then.
      if (rows.length > 2 * end + rowsPerBatch) sorted().splice(end)
    }
    return sorted().slice(offset, end)
  }

  async count(table: string, where: Where): Promise<number> {
    let count = 0
    for await (const _ of this.#find(table, where)) count++
    return count
  }

  /**
   * Writes one matching row. If another caller changes or deletes that row first, so that it no
   * longer matches, the next matching row is tried.
   */
  async writeOne(table: string, where: Where, write: Write): Promise<Row | undefined> {
    if (table === userTable) await this.#storePendingUser()
    for await (const { id } of this.#find(table, where)) {
      const written = await write(id)
      if (written !== undefined) return written
    }
    return undefined
  }

  async writeAll(table: string, where: Where, write: Write): Promise<number> {
    if (table === userTable) await this.#storePendingUser()
    const ids: string[] = []
    let count = 0
    const writeBatch = (): Promise<void> =>
      forEachConcurrently(
        ids.splice(0),
        requestsAtOnce,
        async id => {
          if ((await write(id)) !== undefined) count++
        },
        'continue'
      )
    for await (const { id } of this.#find(table, where)) {
      ids.push(id)
      if (ids.length === rowsPerBatch) await writeBatch()
    }
    await writeBatch()
    return count
  }

  /**
   * Commits or rolls back. Work that the transaction has started may still make queries afterwards,
   * which then run outside of it.
   */
  async end(hasSucceeded: boolean): Promise<void> {
    if (hasSucceeded) await this.#storePendingUser()
    else await this.#undoLog?.rollBack()
    this.#pendingUser = this.#undoLog = undefined
  }

  async #insert(table: string, row: Row): Promise<void> {
    await this.#tables.insert(table, row)
    this.#undoLog?.add({ table, after: row })
  }

  async #storePendingUser(): Promise<void> {
    const user = this.#pendingUser
    this.#pendingUser = undefined
    if (user !== undefined) await this.#insert(userTable, user)
  }

  async *#find(table: string, where: Where): AsyncIterable<Row> {
    yield* this.#pendingRows(table, where)
    if (!this.#isExpirySweep(table, where)) yield* this.#tables.find(table, where)
  }

  #pendingRows(table: string, where: Where): readonly Row[] {
    return table === userTable && this.#pendingUser && matches(this.#pendingUser, where)
      ? [this.#pendingUser]
      : []
  }

  /**
   * True for the query by which Better Auth looks for expired tokens during a login. It would scan
   * the whole table, and the store deletes those tokens by itself, so it is answered with no rows.
   */
  #isExpirySweep(table: string, [only, ...others]: Where): boolean {
    if (table !== 'verification' || only?.operator !== 'lt' || others.length > 0) return false
    return (
      only.field === this.#schema.get(table)?.expiry && Date.parse(String(only.value)) <= Date.now()
    )
  }
}
