/**
 * Translates each call of Better Auth's adapter interface, such as `findOne`, into a query of
 * `queries.ts`, and the resulting rows back.
 */
import { APIError, BASE_ERROR_CODES } from 'better-auth'
import type { AdapterFactoryCustomizeAdapterCreator } from 'better-auth/adapters'
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { Queries } from './queries.ts'
import { userTable, type Row } from './schema.ts'
import type { OnChange, Tables } from './tables.ts'
import type { Increments } from './undo-log.ts'
import type { Where } from './where.ts'

interface CallDependencies {
  readonly tables: Tables
  readonly queries: Queries
  /** Answers the calls that only read. */
  readonly reader: () => Queries
  /**
   * Throws if the table cannot be written safely. Now and then it also starts the clean-ups that a
   * crashed process has left undone.
   */
  readonly beforeWrite: (table: string) => void
  /** Resolves when what has been written would survive the loss of this machine. */
  readonly awaitBackup: () => Promise<void> | undefined
  /**
   * Queues the sign-out of the matching session after its delete has failed, as it does on a server
   * that reaches no majority. The session is removed as soon as the server reaches a majority again
   * (`sign-outs.ts`).
   */
  readonly signOutLater: (where: Where) => Promise<void>
}

interface Call {
  readonly model: string
  readonly modelKey?: string | undefined
  readonly where?: Where | undefined
  readonly increment?: Increments | undefined
  readonly select?: readonly string[] | undefined
}

export function callsOf({
  tables,
  queries,
  reader,
  beforeWrite,
  awaitBackup,
  signOutLater
}: CallDependencies): AdapterFactoryCustomizeAdapterCreator {
  return ({ schema, getDefaultModelName, getFieldName }) => {
    const tableOf = ({ model, modelKey }: Call): string => modelKey ?? getDefaultModelName(model)
    const storedName = (call: Call, field: string): string =>
      getFieldName({ model: tableOf(call), field })

    const allFieldsOf = (call: Call): readonly string[] => [
      'id',
      ...Object.entries(schema[tableOf(call)]?.fields ?? {}).map(
        ([name, { fieldName }]) => fieldName ?? name
      )
    ]

    /**
     * Returns the selected fields of a row. As in SQL, a field without a value is `null`. Better
     * Auth lets its caller choose the type of the result, and only `never` fits every such type.
     */
    function toResult(call: Call, row: Row | undefined): never {
      const { select = [] } = call
      const names =
        select.length > 0 ? select.map(field => storedName(call, field)) : allFieldsOf(call)
      return (
        row ? Object.fromEntries(names.map(name => [name, row[name] ?? null])) : null
      ) as never
    }

    // Inside a transaction, the undo log must know of each write that is under way.
    const tracked = <Result>(writing: Promise<Result>): Promise<Result> =>
      queries.undoLog?.track(writing) ?? writing

    /** Updates the matching rows by `change`, or removes them if there is no `change`. */
    async function write<Result>(
      call: Call,
      query: (...all: Parameters<Queries['writeOne']>) => Promise<Result>,
      change?: (row: Row) => Row
    ): Promise<Result> {
      const table = tableOf(call)
      const where = whereOf(call)
      beforeWrite(table)
      const log: OnChange = step => queries.undoLog?.add({ ...step, increments: call.increment })
      const result = await tracked(
        query(table, where, id =>
          change
            ? tables.update(table, id, where, change, log)
            : tables.remove(table, id, where, log)
        )
      )
      // `writeOne` returns the row or `undefined`, and `writeAll` returns a count.
      const hasWritten = result !== undefined && result !== 0
      if (hasWritten && mustAwaitBackup(table, change === undefined)) await awaitBackup()
      return result
    }
    const writeOne = queries.writeOne.bind(queries)
    const writeAll = queries.writeAll.bind(queries)

    return {
      create: async call => {
        const table = tableOf(call)
        const row = call.data as unknown as Row
        beforeWrite(table)
        await tracked(queries.create(table, row)).catch(rethrowAsUserExists)
        // `false` says that this write is no removal.
        if (mustAwaitBackup(table, false)) await awaitBackup()
        return toResult(call, row)
      },
      findOne: async call => toResult(call, await reader().first(tableOf(call), whereOf(call))),
      findMany: async call => {
        const sortBy = call.sortBy && { ...call.sortBy, field: storedName(call, call.sortBy.field) }
        const rows = await reader().page(tableOf(call), whereOf(call), { ...call, sortBy })
        return rows.map(row => toResult(call, row))
      },
      count: call => reader().count(tableOf(call), whereOf(call)),
      update: async call =>
        toResult(call, await write(call, writeOne, row => ({ ...row, ...call.update }))),
      updateMany: call => write(call, writeAll, row => ({ ...row, ...call.update })),
      incrementOne: async call =>
        toResult(
          call,
          await write(call, writeOne, row => ({ ...incremented(row, call.increment), ...call.set }))
        ),
      delete: async call => {
        try {
          // Without a condition, every row would match, so nothing is deleted then.
          if (call.where.length > 0) await write(call, writeAll)
        } catch (error) {
          if (tableOf(call) === 'session' && !queries.isTransaction)
            await signOutLater(whereOf(call)).catch(() => undefined)
          throw error
        }
      },
      deleteMany: call => write(call, writeAll),
      consumeOne: async call => toResult(call, await write(call, writeOne))
    }
  }
}

/**
 * True if a write may be answered only once the backup has it. If a restore from the backup loses a
 * session, its user only logs in again. But a revoked session must stay revoked, so its removal
 * waits for the backup. The same rule holds for the tokens in `verification`. The counters in
 * `rateLimit` never wait, and the writes of all other tables always do.
 */
function mustAwaitBackup(table: string, isRemoval: boolean): boolean {
  if (table === 'session' || table === 'verification') return isRemoval
  return table !== 'rateLimit'
}

/**
 * Better Auth converts a single value to its stored form, such as a date to a text. It does not do
 * so for the list of an `in` condition, so that is done here.
 */
const whereOf = ({ where = [] }: Call): Where =>
  where.map(condition =>
    Array.isArray(condition.value)
      ? { ...condition, value: condition.value.map(storedForm) }
      : condition
  )

function storedForm(value: unknown): unknown {
  if (value instanceof Date) return value.toISOString()
  return typeof value === 'boolean' ? Number(value) : value
}

function incremented(row: Row, steps: Increments): Row {
  const sums = Object.entries(steps).map(
    ([field, step]) => [field, Number(row[field] ?? 0) + step] as const
  )
  return { ...row, ...Object.fromEntries(sums) }
}

/**
 * Turns a duplicate user into Better Auth's own error, so that the loser of two concurrent sign-ups
 * gets the answer that she would have got a moment later.
 */
function rethrowAsUserExists(error: unknown): never {
  if (isStoreError(error) && error.details['table'] === userTable && 'taken' in error.details)
    throw APIError.from('UNPROCESSABLE_ENTITY', BASE_ERROR_CODES.USER_ALREADY_EXISTS)
  throw error
}
