/** The public types of `dynamesh/indexes`. */
import type { StoreError } from '../dynamo/core/errors.ts'
import type { Remarks } from '../store/api/remarks.ts'
import type { Collection, Entry, Item, Known } from '../store/api/collections.ts'
import type { SiblingInfo } from '../store/api/requests.ts'
import type { Live } from '../store/support/live.ts'

/** What an index needs of a collection. Each result of `peer.collection` has it. */
export type IndexableCollection<Value> = Pick<
  Collection<Value>,
  'peer' | 'list' | 'decode' | 'liveEntry' | 'isEncrypted' | 'keyIds' | 'version' | 'type'
>

/**
 * One part of an index's key, which is what an entry is sorted and found by. Parts sort as `null`,
 * `false`, `true`, numbers, and then texts by their UTF-16 code units.
 */
export type IndexKeyPart = string | number | boolean | null

/** Keys sort part by part. A key comes before the longer keys that begin with it. */
export type IndexKey = readonly IndexKeyPart[]

/** The first parts of a key: none, some or all of them. */
export type KeyPrefix<Key extends IndexKey> = Key extends readonly [
  ...infer First extends IndexKey,
  unknown
]
  ? Readonly<Key> | KeyPrefix<First>
  : Readonly<Partial<Key>>

/** What a key function gets besides the entry's value. */
export interface IndexedEntry<Value> extends Pick<Item<Value>, 'values'>, Remarks<Value> {
  readonly id: string
  /** The entry's concurrent writes as they are stored, deletes included. */
  readonly siblings: readonly SiblingInfo[]
}

export interface IndexDefinition<Value, Key extends IndexKey> {
  /** Names the index in errors. Indexes are told apart by their functions. @default none */
  readonly name?: string | undefined
  /** Another number builds the index again. A changed function does not need that. @default 1 */
  readonly version?: number | undefined
  /**
   * Returns the keys under which an entry is found: none, one or several. For one entry, it must
   * always return the same.
   *
   * A wrong key, such as one with `NaN` or of over 2,048 characters, is left out, and so are the
   * keys after the first 10,000. The entry is found by its other keys, and is also listed in
   * `unreadable`. So is an entry for which the function throws, which has no keys.
   */
  readonly keys: (value: Value, entry: IndexedEntry<Value>) => readonly Key[]
}

/** Which keys match. A key must meet all conditions that are given. */
export interface KeyRange<Key extends IndexKey = IndexKey> {
  /** The key begins with these parts. @default all keys */
  readonly prefix?: KeyPrefix<Key> | undefined
  /** The part after the `prefix` is a text that begins with this one. @default any part */
  readonly startsWith?: string | undefined
  /** Inclusive lower bound: a whole key, or its first parts. @default the first key */
  readonly from?: KeyPrefix<Key> | undefined
  /** Exclusive upper bound: a whole key, or its first parts. @default the end of the index */
  readonly to?: KeyPrefix<Key> | undefined
}

export interface CountQuery<Key extends IndexKey = IndexKey> extends KeyRange<Key> {
  /** An entry must also have a key in each of these ranges. @default none */
  readonly and?: readonly KeyRange<Key>[] | undefined
}

export interface IndexQuery<Key extends IndexKey = IndexKey> extends CountQuery<Key> {
  /** Reads from the highest key down. @default false */
  readonly reverse?: boolean | undefined
  /** Maximum number of results. @default all */
  readonly limit?: number | undefined
}

export interface IndexReadOptions {
  /** Ends the wait with `ERR_ABORTED`. */
  readonly signal?: AbortSignal | undefined
}

/** What each result says about itself. */
export interface IndexResult {
  /** False while the index is being built or checked, and so may lack entries. */
  readonly isWhole: boolean
  /** True if the `limit` has cut the result short. */
  readonly hasMore: boolean
  /**
   * The entries of the whole list that have a value which this device cannot read, or that lack
   * some or all of their keys. The result may lack them.
   */
  readonly unreadable: readonly { readonly id: string; readonly error: StoreError }[]
}

export interface IndexEntry<Value, Key extends IndexKey = IndexKey> extends Entry<Value> {
  /** The first of the entry's keys that matches, in the direction of the query. */
  readonly key: Key
}

export interface IndexEntries<Value, Key extends IndexKey = IndexKey> extends IndexResult {
  /** Each entry once, in the order of the keys. Entries with equal keys are in the order of ids. */
  readonly entries: readonly IndexEntry<Value, Key>[]
}

export interface IndexKeys<Key extends IndexKey = IndexKey> extends IndexResult {
  /** Each matching key with the id of its entry. An entry with several of them has several rows. */
  readonly keys: readonly { readonly key: Key; readonly id: string }[]
}

export type LiveIndexEntries<Value, Key extends IndexKey = IndexKey> = IndexEntries<Value, Key> &
  Known

export interface LiveIndexCount extends Known, Pick<IndexResult, 'isWhole'> {
  readonly count: number
}

/** How far an index has got. */
export interface IndexProgress extends Known {
  /** True when the index has been through the whole list. */
  readonly isWhole: boolean
  /** True when it also has all changes that the list's owners have reported. */
  readonly isCurrent: boolean
  /** How many entries a build has been through, including those before a reload or restart. */
  readonly entries: number
  /** Why the index is kept in memory only, such as `ERR_QUOTA`. Its results are still right. */
  readonly storageError: StoreError | undefined
}

/** An index of one list on this device. Its promises wait until it is whole. */
export interface Index<Value, Key extends IndexKey = IndexKey> {
  /**
   * Reads the entries that have a matching key.
   *
   * @example const { entries } = await byTime.entries({ prefix: ['dose'], reverse: true, limit: 1 })
   */
  entries(query?: IndexQuery<Key> & IndexReadOptions): Promise<IndexEntries<Value, Key>>
  /**
   * Reads the matching keys and their ids, and loads no entry.
   *
   * @example const { keys } = await byTime.keys({ prefix: ['dose'] })
   */
  keys(query?: IndexQuery<Key> & IndexReadOptions): Promise<IndexKeys<Key>>
  /**
   * Counts the entries that have a matching key.
   *
   * @example const doses = await byTime.count({ prefix: ['dose'] })
   */
  count(query?: CountQuery<Key> & IndexReadOptions): Promise<number>
  /**
   * Returns what `entries` reads as a live value. During a build it has the entries so far, and
   * `isWhole` is false. An entry that has not changed stays the same object.
   *
   * @example byTime.live({ reverse: true, limit: 40 }).subscribe(({ entries }) => render(entries))
   */
  live(query?: IndexQuery<Key>): Live<LiveIndexEntries<Value, Key>>
  /**
   * Returns what `count` reads as a live value.
   *
   * @example byTime.liveCount({ prefix: ['dose'] }).subscribe(({ count }) => render(count))
   */
  liveCount(query?: CountQuery<Key>): Live<LiveIndexCount>
  /**
   * Returns a live value that says how far a build has got.
   *
   * @example byTime.progress().subscribe(({ isWhole, entries }) => render(isWhole || entries))
   */
  progress(): Live<IndexProgress>
  /**
   * Resolves when the index is whole, and has every change that the list's owners have now. A
   * member of a group stores the whole list, so it waits only for the changes in its own replica. A
   * client waits for a server.
   *
   * @example await byTime.current({ signal: AbortSignal.timeout(10_000) })
   */
  current(options?: IndexReadOptions): Promise<void>
}
