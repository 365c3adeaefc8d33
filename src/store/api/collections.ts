/** Collections: typed entries that merge their siblings. */
import type { ClearCollectionOptions, ClearResult } from './clearing.ts'
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Remarks } from './remarks.ts'
import type { DataType } from './data-types.ts'
import type { Live } from '../support/live.ts'
import type { ChangesOptions, CollectionChanges } from './changes.ts'
import type { Context, ContextInput } from './keys.ts'
import type {
  GetOptions,
  RangeOptions,
  WriteOptions,
  PutOptions,
  WatchOptions,
  DeleteOptions,
  UpdateOptions,
  SiblingInfo,
  Source,
  RangeResult,
  WatchRangeOptions,
  PutResult,
  DeleteResult
} from './requests.ts'
import type { SyncState } from './sync.ts'
import type { InitialOption, RenderedEntries, RenderedEntry } from './rendered.ts'

/** Turns application values into bytes and back. See `json()`. */
export interface Codec<Value> {
  encode(value: Value): Uint8Array
  decode(bytes: Uint8Array): Value
}

/**
 * The result of `encrypted`. Its members are internal. It has no `encode`, so it cannot write
 * plaintext by mistake.
 */
export interface Encrypted<Inner> {
  readonly inner: Inner
  readonly wrap: unknown
}

/** A write as the option `check` of a collection gets it. */
export interface EntryWrite {
  readonly list: string
  /** It is empty for `clear`. */
  readonly id: string
  /** What the write replaces, or `undefined` if the device does not know that. */
  readonly siblings: readonly SiblingInfo[] | undefined
  /** The bytes to be stored, or `undefined` for a delete. */
  readonly value: Uint8Array | undefined
  /** The bytes of the entry that this page has last deleted under the id, which an undo brings back. */
  readonly deleted?: (() => Uint8Array | undefined) | undefined
  /** The option `expiresAt` of the call that makes this write. */
  readonly expiresAt: number | undefined
}

/** Throws to refuse a write. */
export type EntryCheck = (write: EntryWrite) => void

/** A collection whose values merge by themselves. */
export interface DataTypeCollectionOptions<Value> {
  /** The data type, e.g. `record({ title: text(), done: flag() })`. */
  readonly of: DataType<Value> | Encrypted<DataType<Value>>
  /**
   * A synchronous Standard Schema (zod, valibot, arktype). A write is refused if it adds a
   * violation of the schema to its entry. An entry that violates the schema already is read with
   * its `issues`. A collection with a codec takes this option too. There, an entry of the wrong
   * type is unreadable. The schema only checks: a value is stored as it is given, without `trim()`
   * and other transforms.
   * @default none
   */
  readonly schema?: StandardSchemaV1 | undefined
  /** Stored with each entry. It never goes down when an older client edits the entry. @default 1 */
  readonly version?: number | undefined
  /**
   * Fills in an entry of an older version when it is read. If its result does not fit the type, the
   * read fails with `ERR_VALUE_MALFORMED` and the field's name.
   *
   * An old app can no longer edit the fields that this function reads. If it fills `cents` from
   * `euros`, a later edit of `euros` would otherwise never be seen.
   *
   * Let it depend on its arguments alone, because it is called more than once: with trial values,
   * to find the fields that it reads, and again when an edit of the old app arrives late. A
   * trial's result is thrown away. If it throws, no call fails, but an old app may be refused more
   * fields.
   */
  readonly upgrade?: ((value: NoInfer<Value>, version: number) => NoInfer<Value>) | undefined
  /**
   * Is called before a write is shown or stored, and the call fails with what it throws. The
   * collections of a model have one.
   *
   * A `put` of an unchanged value writes all fields again. If the check refuses that, it is called
   * once more, with a write that touches no field.
   * @default none
   */
  readonly check?: EntryCheck | undefined
}

/** A collection with your own encoding and merge. */
export interface CodecCollectionOptions<Value> extends Pick<
  DataTypeCollectionOptions<Value>,
  'schema' | 'check'
> {
  /** Turns your values into bytes and back, e.g. `json()`. */
  readonly codec: Codec<Value> | Encrypted<Codec<Value>>
  /**
   * Merges one or more siblings into one value; must not depend on their order. `writes[i]` has the
   * writer and time of `values[i]`. `'last-write-wins'` takes the sibling with the latest hybrid
   * time and loses concurrent writes. `docs/performance.md` says how many.
   */
  readonly merge:
    | ((values: readonly Value[], writes: readonly SiblingInfo[]) => Value)
    | 'last-write-wins'
  /**
   * Merges siblings in several orders, and reports `ERR_OPTIONS` if the results differ.
   * @default true if NODE_ENV is 'development'
   */
  readonly checkMerge?: boolean | undefined
}

/**
 * The options of either kind of collection: `of`, or else `codec` and `merge`. `collection` checks
 * that when it is called.
 */
export interface CollectionOptions<Value>
  extends Partial<DataTypeCollectionOptions<Value>>, Partial<CodecCollectionOptions<Value>> {}

/** The result of reading one entry. */
export interface Item<Value> extends Remarks<Value> {
  /** All readable values merged; `undefined` when there is none. */
  readonly value: Value | undefined
  readonly values: readonly Value[]
  /** Why a sibling could not be read. */
  readonly error: StoreError | undefined
  readonly context: Context
  /** See {@link GetResult.from}. */
  readonly from: Source
}

export interface Entry<Value> extends Remarks<Value> {
  readonly id: string
  readonly value: Value
}

export interface Entries<Value> extends Pick<RangeResult, 'from' | 'next' | 'isWhole'> {
  /** In the order of the UTF-8 bytes of their ids. */
  readonly entries: readonly Entry<Value>[]
  /** Entries with a value that this client cannot read. They stay stored. */
  readonly unreadable: readonly { readonly id: string; readonly error: StoreError }[]
}

/** As for a range, but without a `limit` or `bytesMax` all entries are read. */
export type EntriesOptions = RangeOptions

/** What a live value says about its own reading. */
export interface Known {
  /** False until the first read. Show "loading" then, not "empty". */
  readonly isKnown: boolean
  /**
   * Why it cannot be read or watched. A live value tries again by itself, unless the peer has
   * stopped or an argument is wrong.
   */
  readonly error: StoreError | undefined
}

export type LiveEntries<Value> = Entries<Value> & Known
export type LiveEntry<Value> = Pick<Item<Value>, 'value' | 'from'> & Remarks<Value> & Known

/** The reading calls of a collection. They fail like {@link Peer.get}. */
export interface CollectionReads<Value> {
  readonly peer: { readonly peerId: string }
  /**
   * An entry's key is `[list, id]`. Two kinds of ids have the plain key `list:id` instead, and are
   * not listed: the empty id, and an id that is too long for `[list, id]` but still fits into the
   * plain key.
   */
  readonly list: string
  /**
   * Reads one entry. Fails with `ERR_VALUE_MALFORMED` or `ERR_DECRYPTION` if none of its values can
   * be read.
   *
   * @example const { value } = await items.get('milk')
   */
  get(id: string, options?: GetOptions): Promise<Item<Value>>
  /**
   * Reads all entries in order, whoever stores them.
   *
   * @example for (const { id, value } of (await items.entries()).entries) console.log(id, value)
   */
  entries(options?: EntriesOptions): Promise<Entries<Value>>
  /**
   * Reads the ids of all entries, in order. If the device may have only some of them, as it may
   * offline, it rejects with `ERR_NOT_KNOWN_YET`. `entries` gives that part.
   *
   * @example const ids = await items.keys()
   */
  keys(options?: EntriesOptions): Promise<readonly string[]>
  /**
   * Yields the entries now and after every change on any peer. Without a `limit` it gives all of
   * them, and holds the whole list in memory. With a `limit`, it loads little more than that. An
   * entry that has not changed stays the same object.
   *
   * @example for await (const { entries } of items.watch()) render(entries)
   */
  watch(options?: WatchRangeOptions): AsyncIterable<Entries<Value>>
  /**
   * Yields one entry now and after every change on any peer.
   *
   * @example for await (const { value } of items.watch('milk')) render(value)
   */
  watch(id: string, options?: WatchOptions): AsyncIterable<Item<Value>>
  /**
   * Returns what `watch()` yields as a live value, to which a UI framework can subscribe. An edit
   * in this tab shows in it at once, during the call that makes the edit. A live value with a
   * larger `limit` takes over what another one shows, and loads only the rest. With `initial`, it
   * begins with rows that a server has rendered.
   *
   * @example items.live().subscribe(({ entries }) => render(entries))
   */
  live(
    options?: Omit<WatchRangeOptions, 'signal'> & InitialOption<RenderedEntries<Value>>
  ): Live<LiveEntries<Value>>
  /**
   * Returns what `watch(id)` yields as a live value, to which a UI framework can subscribe. An edit
   * in this tab shows in it at once, during the call that makes the edit. A number as `options` is
   * ignored, so that you can write `ids.map(items.liveEntry)`.
   *
   * @example items.liveEntry('milk').subscribe(({ value }) => render(value))
   */
  liveEntry(
    id: string,
    options?: InitialOption<RenderedEntry<Value>> | number
  ): Live<LiveEntry<Value>>
  /**
   * Returns a live value that says whether the writes of one entry, or of all, are on a server.
   *
   * @example items.sync('milk').subscribe(state => render(state))
   */
  sync(id?: string): Live<SyncState>
}

/**
 * Either kind of collection. Its type lets `put` and `delete` be called in both ways, and only the
 * way of its own kind works. The compiler checks that too if you name the kind:
 * {@link DataTypeCollection} or {@link CodecCollection}.
 */
export interface Collection<Value> extends CollectionReads<Value> {
  /**
   * The data type that was given as `of`, without its encryption. A collection with a codec has
   * none.
   */
  readonly type?: DataType<Value>
  /** Only there if the data type or the codec is `encrypted`. */
  readonly isEncrypted?: true
  /** The ids of the keys that `encrypted` was given, in their order. */
  readonly keyIds?: readonly string[]
  /** The option `version`, if it was given. */
  readonly version?: number | undefined
  /**
   * See {@link DataTypeCollection.in}.
   *
   * @example const groceries = items.in('groceries')
   */
  in(group: string): Collection<Value>
  /**
   * See {@link DataTypeCollection.put} and {@link CodecCollection.put}.
   *
   * @example await items.put('milk', { title: 'Milk', done: false })
   */
  put(
    id: string,
    ...write:
      | [value: Value, options?: UpdateOptions | undefined]
      | [context: ContextInput, value: Value, options?: PutOptions | undefined]
  ): Promise<PutResult>
  /**
   * Calls `change` and writes its result. If the entry is of a data type, and the owners have that
   * very value already, nothing is written, and the call answers with `w: 0`.
   *
   * If a live value of this tab shows the entry, `change` gets that value within the call.
   * Otherwise the entry is read first. The options `r` and `requestId` always cause that read, so
   * `{ r: 1 }` gives `change` the server's value even while the device is connecting.
   *
   * Without those options, `change` runs a second time only if the device was connecting and its
   * value proves outdated: somebody has deleted what `change` edits, or has changed a value that is
   * stored in one piece, as a codec's is.
   *
   * Fails with `ERR_NOT_KNOWN_YET` offline if the entry was never read, and with
   * `ERR_VALUE_MALFORMED` if the entry cannot be read.
   *
   * @example await likes.update('post', (count = 0) => count + 1)
   */
  update(
    id: string,
    change: (value: Value | undefined) => Value,
    options?: UpdateOptions
  ): Promise<PutResult>
  /**
   * Here `change` may also answer `undefined`. That leaves the entry as it is, and is then the
   * result of the call. If it has changed its argument instead, the call fails with `ERR_USAGE`.
   *
   * @example await items.update('milk', item => item && { ...item, done: true })
   */
  update(
    id: string,
    change: (value: Value | undefined) => Value | undefined,
    options?: UpdateOptions
  ): Promise<PutResult | undefined>
  /**
   * See {@link DataTypeCollection.delete} and {@link CodecCollection.delete}.
   *
   * @example await items.delete('milk')
   */
  delete(
    id: string,
    ...write:
      | [options?: WriteOptions | undefined]
      | [context: ContextInput, options?: DeleteOptions | undefined]
  ): Promise<DeleteResult>
  /**
   * Deletes all entries, and those of the lists that you name in `groups`, like
   * {@link Peer.deleteList}. Entries that cannot be read go too.
   *
   * @example await items.clear({ groups: ['groceries', 'hardware'] })
   */
  clear(options?: ClearCollectionOptions): Promise<ClearResult>
  /**
   * Yields the entries that change, in pages with a cursor to resume from, as `peer.changes` does
   * for a list. Each list of `in` has a feed of its own. An entry that this peer cannot decode or
   * decrypt is in the page's `unreadable`, and is never reported as deleted.
   *
   * @example for await (const { changes } of items.changes()) for (const { id, value } of changes) console.log(id, value)
   */
  changes(options?: ChangesOptions): AsyncIterable<CollectionChanges<Value>>
  /**
   * Decodes and merges the siblings that `peer.get`, `peer.range` or `peer.changes` has read as
   * bytes. A decoded value can take 30 times the memory of its bytes, so a server may want one at a
   * time. If a sibling cannot be read, the result has an `error`.
   *
   * @example items.decode('milk', (await peer.get([items.list, 'milk'])).siblings).value
   */
  decode(
    id: string,
    siblings: readonly SiblingInfo[]
  ): Pick<Item<Value>, 'value' | 'values' | 'error'> & Remarks<Value>
}

/**
 * Entries that merge by themselves. Writes fail like {@link Peer.put}, and with `ERR_VALUE_TYPE`
 * for a value that does not fit.
 */
export interface DataTypeCollection<Value> extends Omit<
  Collection<Value>,
  'in' | 'put' | 'delete'
> {
  /**
   * Returns a separate list of the same type. Each list has its own N owners, so many lists spread
   * a large collection over the cluster.
   *
   * @example const groceries = items.in('groceries')
   */
  in(group: string): DataTypeCollection<Value>
  /**
   * Gives the entry this value. For a record or a map, it writes only the parts that differ from
   * the device's copy, so concurrent edits of other parts survive. If nothing differs, it writes
   * all parts again. If the device is offline and has never read the entry, the value is merged
   * with the stored entry later.
   *
   * @example await items.put('milk', { title: 'Milk', done: false })
   */
  put(id: string, value: Value, options?: UpdateOptions): Promise<PutResult>
  /**
   * Deletes the entry as this peer sees it. A concurrent edit wins, and keeps the whole entry.
   *
   * @example await items.delete('milk')
   */
  delete(id: string, options?: WriteOptions): Promise<DeleteResult>
}

/** Entries with your own codec and merge. `put` and `delete` take the context of a read. */
export interface CodecCollection<Value> extends Omit<Collection<Value>, 'in' | 'put' | 'delete'> {
  /**
   * Returns a separate list with the same codec and merge, like {@link DataTypeCollection.in}.
   *
   * @example const open = carts.in('open')
   */
  in(group: string): CodecCollection<Value>
  /**
   * Encodes the value and writes it, like {@link Peer.put}. It supersedes what `context` has seen.
   *
   * @example await carts.put('42', context, ['milk'])
   */
  put(id: string, context: ContextInput, value: Value, options?: PutOptions): Promise<PutResult>
  /**
   * Deletes what `context` has seen of the entry, like {@link Peer.delete}.
   *
   * @example await carts.delete('42', context)
   */
  delete(id: string, context: ContextInput, options?: DeleteOptions): Promise<DeleteResult>
}
