/**
 * The options that make a TanStack collection of one of ours. They use only the types of TanStack
 * DB, and none of its code.
 */
import { StoreError } from '../../core/errors.ts'
import type { Collection, CollectionReads } from '../../store/api/collections.ts'
import { OptionReader } from '../../support/option-reader.ts'
import { live } from '../../support/live.ts'
import { kindOf } from '../../support/text.ts'
import { RowShape, type AnyRow } from './rows.ts'
import { SyncRun, type Group, type Groups } from './sync-run.ts'
import type { Row, RowOptions, RowsConfig, RowsState, RowsUtils } from './types.ts'
import { Writes, type Mutation } from './writes.ts'

const notRunning: RowsState = { from: 'kept', isWhole: false, errors: [] }

/**
 * The options for `createCollection` of TanStack DB. Its rows are the entries of `collection`, and
 * follow them change by change. Its `insert`, `update` and `delete` are writes of `collection`, so
 * they work offline, and an update states only what it changes.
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
  const listOf = (group: Group): Collection<unknown> =>
    group === undefined ? source : source.in(group)
  const shape = new RowShape(checked.groups !== undefined, checked.field)
  shape.checkFits(source.type)
  const writes = new Writes(shape, listOf)
  /** One for each collection that was made of these options and has started. */
  const runs = new Set<SyncRun>()
  let groups: Groups = checked.groups ?? [undefined]

  let state = notRunning
  let publish: ((state: RowsState) => void) | undefined
  const tell = (next: RowsState): void => {
    if (isSameState(state, next)) return
    state = next
    publish?.(state)
  }
  const { subscribe } = live(state, set => {
    publish = set
    set(state)
  })

  const accept = async ({
    transaction
  }: {
    readonly transaction: { readonly mutations: readonly Mutation[] }
  }): Promise<void> => {
    try {
      await writes.make(transaction.mutations)
    } finally {
      // TanStack DB drops its own picture of the edit next. If it lacked ours then, the row would
      // flicker.
      await Promise.all(Array.from(runs, run => run.caughtUp()))
    }
  }
  const utils: RowsUtils = {
    state: { subscribe, snapshot: () => state },
    setGroups: names => {
      if (!Array.isArray(checked.groups))
        throw new StoreError(
          'ERR_OPTIONS',
          'setGroups needs options that were made with an array of groups, such as { groups: [] }.'
        )
      groups = checkedGroups(names)
      for (const run of runs) run.follow(groups)
    },
    acceptMutations: ({ mutations }) => {
      const own = mutations.filter(
        mutation =>
          (mutation.collection.utils as Partial<RowsUtils>).acceptMutations ===
          utils.acceptMutations
      )
      return accept({ transaction: { mutations: own as readonly object[] as readonly Mutation[] } })
    }
  }
  const config: RowsConfig<AnyRow> = {
    getKey: row => shape.keyOf(row),
    sync: {
      rowUpdateMode: 'full',
      sync: sink => {
        const run = new SyncRun(sink, { shape, listOf, tell })
        runs.add(run)
        run.follow(groups)
        return () => {
          run.stop()
          runs.delete(run)
          if (runs.size === 0) tell(notRunning)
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
  const [groups, field] = [reader.get('groups'), reader.get('field')]
  if (field !== undefined && (typeof field !== 'string' || field === 'id' || field === 'group'))
    reader.problem('ERR_OPTIONS', "field must be a string other than 'id' and 'group'")
  reader.finish()
  return {
    groups: groups === undefined || hasLive(groups) ? groups : checkedGroups(groups),
    field: field as string | undefined
  }
}

function hasLive(value: unknown): value is Pick<CollectionReads<unknown>, 'live'> {
  return typeof Reflect.get(Object(value), 'live') === 'function'
}

function checkedGroups(groups: unknown): readonly string[] {
  if (Array.isArray(groups) && groups.every(group => typeof group === 'string')) return [...groups]
  throw new StoreError(
    'ERR_OPTIONS',
    'The groups must be an array of strings, or a collection whose ids are the groups.'
  )
}
