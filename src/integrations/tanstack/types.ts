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
   * Shows several scopes of the collection in one table. A scope is the list that
   * `collection.in(name)` gives, and each row has its scope's name in the field `group`. Pass an
   * array of the names, or another collection whose ids are the names. In the second case, the
   * table gains and loses scopes as that collection changes.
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

/** An entry as a row: its `id`, its `group` if the option `groups` is set, and its value. */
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
  /**
   * The name of the scope that cannot be read. It is `undefined` if the option `groups` is not set,
   * or if the error is about the collection that was passed as `groups`.
   */
  readonly group: string | undefined
  /** `undefined` if the error is about the whole list. */
  readonly id: string | undefined
  readonly error: StoreError
}

/** Says whether a table's rows are current and complete. */
export interface RowsState {
  /** `'owners'` while all lists are current, and `'kept'` while any is this device's copy. */
  readonly from: Source
  /** False while a list is loading or cannot be read, or this device has only a part of it. */
  readonly isWhole: boolean
  /** The lists and entries that cannot be read. An error disappears when its cause has gone. */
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
   * Replaces the names in the option `groups`, if that option was an array. The rows of the scopes
   * that stay are not touched.
   *
   * @example cardRows.utils.setGroups(['home', 'work'])
   */
  readonly setGroups: (groups: readonly string[]) => void
  /**
   * Saves the changes that a transaction of your own has made to this table. Call it in the
   * transaction's `mutationFn`. If the transaction has also changed other tables of the same peer,
   * pass those as `others`. All changes are then written in one batch, as the move of a row from
   * one table to another needs. A number in place of `others` is ignored, so this function can be
   * the callback of an array's `map`.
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
