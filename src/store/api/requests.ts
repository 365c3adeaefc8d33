/** The options and results of reads, writes and watches. */
import type { KeyPart, ValueInput, Context } from './keys.ts'

/** Options that every request takes. */
export interface RequestOptions {
  /**
   * Timeout in milliseconds, 1..600,000. An `update` or `delete` reads and then writes: each step
   * gets the full timeout.
   * @default the peer's `timeoutMs`
   */
  readonly timeoutMs?: number | undefined
  /**
   * If true, a call that an overload refuses is retried, with growing pauses, until its
   * `timeoutMs`.
   *
   * A write keeps its request id, so it counts once, and an update's function does not run again.
   * It does not overtake earlier writes of its key that are waiting for their own retry. Its error
   * is `indeterminate` if any attempt may have been stored. A read falls back to its local copy
   * only after the retries. Waiting calls count towards `requestsInFlightMax`, so a call beyond
   * that limit still fails at once.
   * @default the peer's `retryOnOverload`
   */
  readonly retryOnOverload?: boolean | undefined
  /** Ends the wait early. */
  readonly signal?: AbortSignal | undefined
  /**
   * True counts fallbacks towards the quorum. False counts only owners, and fails without enough of
   * them.
   * @default true
   */
  readonly sloppy?: boolean | undefined
}

export interface GetOptions extends RequestOptions {
  /**
   * Replies to wait for, 1..N. An explicit 2 or more fails with `ERR_READ_QUORUM` if it is not met.
   * With 1 or the default, the read falls back to this peer's local copy when the owners are
   * unreachable. A read with `r: 1` often misses what another peer wrote in the last 25 ms.
   * @default the peer's `r`
   */
  readonly r?: number | undefined
}

export interface RangeOptions extends GetOptions {
  /** Inclusive lower bound; the item need not exist. @default the first of the list */
  readonly from?: KeyPart | undefined
  /** Exclusive upper bound. @default the end of the list */
  readonly to?: KeyPart | undefined
  /** Maximum number of items. For a `range` it is 10,000 at most. @default 100 */
  readonly limit?: number | undefined
  /**
   * Ends the page early, with the item that brings its values to this many bytes. With 1,000,000, a
   * page of photos of 400 kB each has three of them, and a `next`.
   * @default no limit
   */
  readonly bytesMax?: number | undefined
  /** Read backwards from the end of the range. @default false */
  readonly reverse?: boolean | undefined
  /**
   * When you read a range in pages, pass the bounds of the first page with each later page. This
   * matters offline. A device may have cached page 1 on Monday and page 2 on Friday, so each is
   * complete by itself, but page 1 lacks an item from Wednesday. With this option, a cached page
   * has `isWhole` only if it and the pages before it are complete as one range.
   * @default the page stands alone
   */
  readonly firstPage?: Pick<RangeOptions, 'from' | 'to'> | undefined
}

export interface WriteOptions extends RequestOptions {
  /**
   * Durable acknowledgements to wait for, 1..N. With fewer, the write fails with
   * `ERR_WRITE_QUORUM`.
   * @default the peer's `w`
   */
  readonly w?: number | undefined
  /**
   * Identifies the write across retries (32 lower-case hexadecimal digits, from an error's
   * `details.requestId`). A `put` that is repeated with the same value counts once, and with
   * another value it is a separate write. An `update` counts once whatever its function returns.
   * You may make your own ids: use a new one for each write, and the same for its repetitions.
   * @default a new one
   */
  readonly requestId?: string | undefined
  /**
   * With `'saved here'`, a device resolves the write as soon as it is on its own disk, and sends it
   * afterwards. As when the device is offline, the write builds on the device's local copy of the
   * key. If the owners refuse it later, it is listed in `refused()`. Only an update or a delete of
   * an entry that the device has never read asks the server first. On a server the option has no
   * effect: the write waits for the owners.
   * @default the owners' acknowledgement, or the device's disk if that does not come
   */
  readonly until?: 'saved here' | undefined
}

export interface PutOptions extends WriteOptions {
  /**
   * When the value is deleted, in milliseconds since 1970, by the clocks of most servers.
   * `Infinity` for never.
   *
   * A collection's `put` over an entry that expires needs this option. Without it, the call fails
   * with `ERR_OPTIONS`, and `details.expiresAt` is the entry's time. A plain `peer.put` replaces
   * both the old value and its expiry. A named expiry holds beside a concurrent edit that names
   * none, and of two named ones the longer holds. An `update` after the time finds no value, and
   * begins a new one without an expiry.
   * @default never for a `put`; an `update` keeps the expiry that it reads
   */
  readonly expiresAt?: number | undefined
}

/** The `signal` ends the watch. */
export type WatchOptions = Pick<RequestOptions, 'signal'>

export interface DeleteOptions extends WriteOptions {
  /** Delete what this peer can see, without a context. @default false */
  readonly force?: boolean | undefined
}

export interface UpdateOptions extends GetOptions, PutOptions {}

/**
 * Computes a key's new value from its concurrent values; `siblings` says who wrote each and when,
 * deletes included.
 */
export type UpdateChange = (
  values: readonly Uint8Array[],
  siblings: readonly SiblingInfo[]
) => ValueInput | undefined

/** One of the concurrent values of a key. */
export interface SiblingInfo {
  /** The value, or `undefined` for a delete. */
  readonly value: Uint8Array | undefined
  /** The value as text when it is valid UTF-8. */
  readonly text: string | undefined
  /** Peer whose caller wrote it, when it is still known as a member. */
  readonly writer: string | undefined
  /** Identifies the writer's storage. It changes when that storage is emptied or rolled back. */
  readonly writerReplica: string
  /** When it was written by the coordinator's clock: milliseconds since 1970. For display only. */
  readonly wallTimeMs: number
  /** The same as a hybrid logical time, in 1/1024 ms: what `'last-write-wins'` compares. */
  readonly hybridTime: number
  /** When it expires, in milliseconds since 1970. A delete has it if an expiry caused it. */
  readonly expiresAt: number | undefined
  /**
   * Equal for two writes if they have kept the same naming of an expiry. It is missing if nobody
   * has named one for this key.
   */
  readonly expiryOrigin?: string
  /** True for the delete with which `moveEntry` has taken an entry away. */
  readonly isMove?: true
  /**
   * True for an edit that was made concurrently with such a move, in a collection with a codec. The
   * edit is still at the entry's old place, and has yet to be forwarded to the new one.
   */
  readonly hasMissedMove?: true
  /**
   * The request id of the write, as in its {@link PutResult}. Lets a writer recognise its own
   * writes.
   */
  readonly requestId: string
  /** The write event, `actor:counter`. */
  readonly dot: string
}

/** Who answered: see {@link GetResult.from}. */
export type Source = 'owners' | 'kept'

export interface GetResult {
  /** 0, 1 or several values. */
  readonly values: readonly Uint8Array[]
  /** The same values as text; `undefined` where one is not valid UTF-8. */
  readonly texts: readonly (string | undefined)[]
  /**
   * The values with who wrote each and when, deletes included: a key that was deleted has no
   * values, and one sibling.
   */
  readonly siblings: readonly SiblingInfo[]
  /** To be given back to `put` or `delete`. */
  readonly context: Context
  /**
   * Source of the result. `'owners'`: R owners or their fallbacks. `'kept'`: the owners are
   * unreachable and this is the device's local copy, whether or not it is an owner. That copy may
   * be stale; if it has no values, there were none at the last read. A key that the device has
   * neither read nor written fails with `ERR_NOT_KNOWN_YET`.
   */
  readonly from: Source
  /** Peers that answered before the result was given. */
  readonly replied: readonly string[]
  /** The requested R, capped at the number of peers. */
  readonly r: number
  /** N at the moment: less than configured while fewer peers are known. */
  readonly n: number
}

/** One item of a list, with all its concurrent values. */
export interface RangeEntry extends Pick<GetResult, 'values' | 'texts' | 'siblings' | 'context'> {
  /** The whole key, for `put` and `delete`. */
  readonly key: Uint8Array
  readonly item: Uint8Array
  /** The item as text when it is valid UTF-8. */
  readonly itemText: string | undefined
}

export interface RangeResult extends Pick<GetResult, 'from' | 'r' | 'n'> {
  /** In the byte order of their items; without those that were deleted. */
  readonly entries: readonly RangeEntry[]
  /**
   * Cursor for the next page: pass it as `from` (with `reverse`: as `to`). `undefined` on the last
   * page, which with `from: 'kept'` is the last that this device knows. A short or empty page can
   * still have a next one, if items were deleted or the owners stopped answering.
   */
  readonly next: Uint8Array | undefined
  /**
   * True when no item is missing between the start of the range and `next`, or its end, as far as
   * the owners last said. It is false with `from: 'kept'`, on a device that has just a part of
   * the range: it has read other items of the list, or only written some. In a ring without servers,
   * it is also false if the earlier owners of the list are all gone.
   */
  readonly isWhole: boolean
  /** Peers that answered for everything in it. */
  readonly replied: readonly string[]
}

/** Which items of a list are watched. The `signal` ends the watch. */
export type WatchRangeOptions = Pick<RangeOptions, 'from' | 'to' | 'limit' | 'reverse' | 'signal'>

/** A watched range as it is now: all its entries, not only those that changed. */
export type RangeChange = Pick<RangeResult, 'entries' | 'next' | 'from' | 'isWhole'>

export interface PutResult {
  /** Covers what the caller had read and this write; never more. */
  readonly context: Context
  /** Peers that stored the write durably. */
  readonly acknowledged: readonly string[]
  /** The acknowledging peers that hold the write only as a hint for an owner. */
  readonly hinted: readonly string[]
  /**
   * True when a durable peer acknowledged the write, so it survives the closing of all tabs.
   * Otherwise the write is sent to a durable peer once one is reachable.
   */
  readonly durable: boolean
  /** Peer that coordinated the write. */
  readonly coordinator: string
  /**
   * Identifies this write: see the option `requestId`. If you have made an id yourself, this one is
   * derived from it, and differs. To find your write in `siblings`, use this one.
   */
  readonly requestId: string
  /** The write event, `actor:counter`. */
  readonly dot: string
  /**
   * Siblings that the coordinator held after the write: more than 1 means that somebody wrote
   * concurrently.
   */
  readonly siblings: number
  /** The W that the write waited for, capped at the number of peers. */
  readonly w: number
  /** N at the moment: less than configured while fewer peers are known. */
  readonly n: number
}

export interface DeleteResult {
  /**
   * False when there was nothing to delete; then nothing was written. True also when the context
   * covers a value that no responding replica has seen: the tombstone is written, so that the value
   * cannot reappear.
   */
  readonly existed: boolean
  /**
   * True when a durable peer has the delete, as in {@link PutResult}, or when nothing was written.
   */
  readonly durable: boolean
  /** Covers what the caller had read and this delete. Pass it to the next write of the key. */
  readonly context: Context
}

/** Changes of one key. */
export interface WatchChange extends Pick<
  GetResult,
  'values' | 'texts' | 'siblings' | 'context' | 'from'
> {
  readonly key: Uint8Array
}
