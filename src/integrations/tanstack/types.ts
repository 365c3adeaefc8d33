/** The public types of `dynamesh/tanstack`. */
import type { CollectionConfig, PendingMutation } from '@tanstack/db'
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { SchemaIssue } from '../../store/api/remarks.ts'
import type { CollectionReads } from '../../store/api/collections.ts'
import type { Conflicts } from '../../store/api/conflicts.ts'
import type { Source } from '../../store/api/requests.ts'
import type { Live } from '../../store/support/live.ts'

/** Options of {@link dynameshOptions}. */
export interface RowOptions {
  /**
   * Makes one table of these lists of the collection. Each row then has the field `group`. Give
   * their names, or a collection whose ids are their names: the table then follows that collection.
   * @default none: the rows are the entries of the collection's own list
   */
  readonly groups?: readonly string[] | Pick<CollectionReads<unknown>, 'live'> | undefined
  /**
   * The field of a row that holds the entry's whole value. Use it for a map, for a value that is no
   * object, and for one that has a field `id` or `group` of its own.
   * @default none: the fields of the value are fields of the row
   */
  readonly field?: string | undefined
}

/** An entry as a row: its `id`, its `group` if there are scopes, and its value. */
export type Row<Value, Options extends RowOptions = RowOptions> = {
  readonly id: string
  /** The entry's `conflicts`. It is never written. */
  readonly $conflicts?: Conflicts<Value>
  /** The entry's `issues`. It is never written. */
  readonly $issues?: readonly SchemaIssue[]
} & (Options extends {
  readonly groups: object
}
  ? { readonly group: string }
  : unknown) &
  (Options extends { readonly field: infer Field extends string }
    ? Readonly<Record<Field, Value>>
    : Value)

/** Why a list, or one entry of it, cannot be read. */
export interface RowError {
  /** `undefined` without scopes, and for the collection that names the scopes. */
  readonly group: string | undefined
  /** `undefined` if the error is about the whole list. */
  readonly id: string | undefined
  readonly error: StoreError
}

/** What the rows are worth. */
export interface RowsState {
  /** `'owners'` while all lists are current, and `'kept'` while any is this device's copy. */
  readonly from: Source
  /** False while a list is loading or cannot be read, or this device has only a part of it. */
  readonly isWhole: boolean
  /** Each passes by itself when its cause does. */
  readonly errors: readonly RowError[]
}

/** The `utils` of the TanStack collection. */
export interface RowsUtils {
  /**
   * Says whether the rows are current and whole, and what cannot be read. Subscribing to it does
   * not start the collection.
   */
  readonly state: Live<RowsState>
  /**
   * Replaces the scopes of a table that was made with an array of them. The rows of the scopes that
   * stay are not touched.
   *
   * @example cardRows.utils.setGroups(['home', 'work'])
   */
  readonly setGroups: (groups: readonly string[]) => void
  /**
   * Writes the mutations of this collection that a transaction of your own has. Call it in the
   * transaction's `mutationFn`. The mutations of `others`, which are tables of the same peer, go
   * into the same batch, as a move from one table to another needs. The index that `map` passes
   * in their place is ignored.
   *
   * @example createTransaction({ mutationFn: ({ transaction }) => cardRows.utils.acceptMutations(transaction) })
   */
  readonly acceptMutations: (
    transaction: {
      readonly mutations: readonly PendingMutation[]
    },
    others?: readonly { readonly utils: object }[] | number
  ) => Promise<void>
}

/** What `createCollection` takes. */
export type RowsConfig<Item extends object> = Omit<
  CollectionConfig<Item, string, never, RowsUtils>,
  'utils' | 'schema'
> & {
  readonly utils: RowsUtils
}
