/**
 * `dynameshOptions`, which makes the options for a TanStack DB collection (a *table*) that mirrors
 * a dynamesh collection. It uses only the types of TanStack DB, and none of its code.
 *
 * A *scope* is a sublist, `collection.in(group)`, and the scope `undefined` is the collection
 * itself. A `SyncRun` copies the followed scopes into one table, and `writeInOrder` writes the
 * table's mutations back.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Collection, CollectionReads } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { live } from '../../store/support/live.ts'
import { kindOf } from '../../store/support/text.ts'
import { RowShape, type AnyRow } from './rows.ts'
import { sendBeforeStop } from './stopping.ts'
import { SyncRun, type Scope, type Scopes } from './sync-run.ts'
import type { Row, RowOptions, RowsConfig, RowsState, RowsUtils } from './types.ts'
import { writeAll, type Mutation, type Table } from './writes.ts'

const notRunning: RowsState = { from: 'kept', isWhole: false, errors: [] }

interface SyncedTable extends Table {
  readonly runs: ReadonlySet<SyncRun>
  /** The write of the table's last transaction, while that transaction is open. */
  lastWrite?: Promise<void> | undefined
}

type Mutations = readonly (readonly [SyncedTable, Mutation])[]

/**
 * The tables by their function `acceptMutations`, which TanStack DB keeps in the `utils` of a
 * collection.
 */
const tables = new WeakMap<object, SyncedTable>()

/**
 * The options for `createCollection` of TanStack DB. Its rows are the entries of `collection`, and
 * follow them change by change. Its `insert`, `update` and `delete` are writes of `collection`, so
 * they work offline, and an update writes only the fields that it changes.
 *
 * Spread the result to add options of TanStack DB, such as `gcTime`. A table that is joined, or
 * sorted with a `limit`, needs an index, which the options `autoIndex` and `defaultIndexType` make
 * as it is needed.
 *
 * @throws StoreError `ERR_OPTIONS`
 * @example const rows = createCollection(dynameshOptions(items, { groups: ['groceries', 'hardware'] }))
 */
export function dynameshOptions<Value, const Options extends RowOptions = RowOptions>(
  collection: CollectionReads<Value> & Pick<Collection<Value>, 'update'>,
  options?: Options
): RowsConfig<Row<Value, Options>> {
  const checked = checkOptions(collection, options)
  const source = collection as Collection<unknown>
  const listOf = (scope: Scope): Collection<unknown> =>
    scope === undefined ? source : source.in(scope)
  const shape = new RowShape(checked.groups !== undefined, checked.field)
  shape.checkFits(source.type)
  /**
   * An app may make several TanStack DB collections from one result of this function. Each of them
   * has a `SyncRun` here for as long as it syncs.
   */
  const runs = new Set<SyncRun>()
  let scopes: Scopes = checked.groups ?? [undefined]

  const [state, onState] = liveState()

  const table: SyncedTable = { shape, listOf, runs, latest: new Map() }
  const write = (mutations: Mutations): Promise<void> =>
    writeInOrder(source.peer as Peer, mutations)
  const accept = ({
    transaction
  }: {
    readonly transaction: { readonly mutations: readonly Mutation[] }
  }): Promise<void> => write(transaction.mutations.map(mutation => [table, mutation]))
  const utils: RowsUtils = {
    state,
    setGroups: names => {
      if (!Array.isArray(checked.groups))
        throw new StoreError(
          'ERR_OPTIONS',
          'setGroups needs options that were made with an array of groups, such as { groups: [] }.'
        )
      scopes = checkedScopes(names)
      for (const run of runs) run.follow(scopes)
    },
    acceptMutations: async ({ mutations }, others = []) => {
      // If the app passes this function to an array's `map`, `others` is the index of an item. That
      // means no other tables.
      const accepted = [table, ...(typeof others === 'number' ? [] : others.map(tableOf))]
      if (accepted.includes(undefined))
        throw new StoreError(
          'ERR_OPTIONS',
          'The other tables of acceptMutations must be made with dynameshOptions.'
        )
      await write(mutationsOf(accepted, mutations))
    }
  }
  tables.set(utils.acceptMutations, table)
  const config: RowsConfig<AnyRow> = {
    getKey: row => shape.keyOf(row),
    sync: {
      rowUpdateMode: 'full',
      sync: sink => {
        const run = new SyncRun(sink, { shape, listOf, onState })
        runs.add(run)
        run.follow(scopes)
        return () => {
          run.stop()
          runs.delete(run)
          if (runs.size === 0) onState(notRunning)
        }
      }
    },
    onInsert: accept,
    onUpdate: accept,
    onDelete: accept,
    utils
  }
  return config as unknown as RowsConfig<Row<Value, Options>>
}

/** Returns the table's `Live` state, and its setter, which ignores a state that has not changed. */
function liveState(): readonly [RowsUtils['state'], (next: RowsState) => void] {
  let state = notRunning
  let publish: ((state: RowsState) => void) | undefined
  const onState = (next: RowsState): void => {
    if (isSameState(state, next)) return
    state = next
    publish?.(state)
  }
  const { subscribe } = live(state, set => {
    publish = set
    set(state)
  })
  return [{ subscribe, snapshot: () => state }, onState]
}

/**
 * Writes one transaction's mutations. The write begins at once, but the promise resolves only after
 * those of the earlier transactions of the same tables.
 */
function writeInOrder(peer: Peer, mutations: Mutations): Promise<void> {
  const writtenTables = [...new Set(mutations.map(([table]) => table))]
  const earlierWrites = writtenTables.flatMap(({ lastWrite }) => lastWrite ?? [])
  // TanStack DB holds other people's changes back while any transaction of a table is open. If each
  // letter that a user types waited for the key's owners, some transaction would always be open,
  // and she would see nobody else's changes. So a transaction that overlaps an earlier one waits
  // only for this device's disk.
  const until = earlierWrites.length > 0 ? 'saved here' : undefined
  sendBeforeStop(peer)
  const write = async (): Promise<void> => {
    try {
      await writeAll(peer, mutations, { until })
    } finally {
      // When this write ends, TanStack DB drops its optimistic state of the edit. The row would
      // flicker if TanStack DB lacked the synced row by then, or still had the optimistic state of
      // an earlier edit. So the write first waits for both.
      await Promise.allSettled(earlierWrites)
      await Promise.all(
        writtenTables.flatMap(({ runs }) => Array.from(runs, run => run.caughtUp()))
      )
      // If no later transaction has begun, the table is idle again. `latest` has the last mutation
      // of each row among the open transactions, so it is emptied.
      for (const table of writtenTables.filter(({ lastWrite }) => lastWrite === writing)) {
        table.lastWrite = undefined
        table.latest.clear()
      }
    }
  }
  const writing = write()
  for (const table of writtenTables) table.lastWrite = writing
  return writing
}

/** Pairs each mutation with its table, and leaves out the mutations of all other tables. */
function mutationsOf(
  accepted: readonly (SyncedTable | undefined)[],
  mutations: readonly { readonly collection: { readonly utils: object } }[]
): Mutations {
  return mutations.flatMap(mutation => {
    const table = tableOf(mutation.collection)
    return table !== undefined && accepted.includes(table)
      ? [[table, mutation as object as Mutation] as const]
      : []
  })
}

function tableOf({ utils }: { readonly utils: object }): SyncedTable | undefined {
  return tables.get(Reflect.get(Object(utils), 'acceptMutations') as object)
}

function isSameState(a: RowsState, b: RowsState): boolean {
  const isSameError = (
    { group, id, error }: RowsState['errors'][number],
    index: number
  ): boolean => {
    const other = b.errors[index]
    return (
      other !== undefined &&
      other.group === group &&
      other.id === id &&
      other.error.code === error.code
    )
  }
  return (
    a.from === b.from &&
    a.isWhole === b.isWhole &&
    a.errors.length === b.errors.length &&
    a.errors.every(isSameError)
  )
}

function checkOptions(collection: unknown, options: unknown): RowOptions {
  if (!hasLive(collection))
    throw new StoreError(
      'ERR_OPTIONS',
      `dynameshOptions needs a collection from peer.collection(), got ${kindOf(collection)}.`
    )
  const reader = new OptionReader('dynameshOptions', options, ['groups', 'field'])
  const groups = reader.get('groups')
  const field = reader.get('field')
  if (field !== undefined && (typeof field !== 'string' || field === 'id' || field === 'group'))
    reader.problem('ERR_OPTIONS', "field must be a string other than 'id' and 'group'")
  reader.finish()
  return {
    groups: groups === undefined || hasLive(groups) ? groups : checkedScopes(groups),
    field: field as string | undefined
  }
}

function hasLive(value: unknown): value is Pick<CollectionReads<unknown>, 'live'> {
  return typeof Reflect.get(Object(value), 'live') === 'function'
}

function checkedScopes(groups: unknown): readonly string[] {
  if (Array.isArray(groups) && groups.every(group => typeof group === 'string')) return [...groups]
  throw new StoreError(
    'ERR_OPTIONS',
    'The groups must be an array of strings, or a collection whose ids are the groups.'
  )
}
