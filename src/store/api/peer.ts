/** The types of the public API. `local-peer.ts` implements them. */
/// <reference lib="esnext.disposable" preserve="true" />
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { ErrorCode, StoreError, WriteOutcome } from '../../core/errors.ts'
import type { Logger } from '../../ports/logger.ts'
import type { ConnectionInfo, IceServer } from '../../ports/network.ts'
import type { Storage, StorageStatus } from '../../ports/storage.ts'
import type { JoinFailure, Link } from '../cluster/links.ts'
import type { MoveProgress } from '../../protocol/machine/move-progress.ts'
import type { RevokeOptions, RevokeResult, TicketInfo, TicketSource } from './access.ts'
import type { DataType } from '../collections/data-types/data-types.ts'
import type { BackupProgress, DeviceCalls } from './device.ts'
import type { Live } from '../runtime/live.ts'
import type { ChangePlan, EvictOptions, EvictResult, MemberInfo, MembershipChange } from './members.ts'
import type { MisconductReport } from '../cluster/misconduct.ts'

/** Keys and values are bytes; a text stands for its UTF-8 bytes and must be well formed. No normalisation takes place. */
export type KeyPart = string | Uint8Array
/**
 * A plain key, or a two-part key `[list, item]`. `list` decides where it is stored; `item` orders it within the list, by bytes. So one
 * quorum can read a list: see {@link Peer.range}.
 */
export type KeyInput = KeyPart | readonly [list: KeyPart, item: KeyPart]
/** See {@link KeyPart}. */
export type ValueInput = string | Uint8Array
declare const contextBrand: unique symbol
/** The opaque token of what a caller has read. It has its own type, so that a value in its place does not compile. */
export type Context = Uint8Array & { readonly [contextBrand]: true }
/** A context from a result or from `asContext`. `undefined` and `null` mean "I have read nothing". */
export type ContextInput = Context | (string & { readonly [contextBrand]: true }) | undefined | null

/** Options of {@link createPeer}. */
export interface PeerOptions {
  /** Name of the cluster, 1..64 UTF-8 bytes. Peers of another name refuse each other. */
  readonly cluster: string
  /**
   * The shared secret that admits peers to the cluster. `npx dynamesh secret` makes one. In a list, the first is the new secret and the
   * others are still accepted; see "Who gets in" in the README of `src/store`.
   * @default none: the cluster stays on this machine
   */
  readonly secret?: string | readonly string[] | undefined
  /**
   * In place of a secret: the public half of the key that signs this cluster's tickets, from `authorityOf(key)`. A list accepts several.
   * @default none
   */
  readonly authority?: string | readonly string[] | undefined
  /**
   * With `authority`: this peer's ticket, or a function of `{ peerId, signal }` that fetches one. It is called at the start, when half of
   * the ticket's time is left, and again after a failure. A client's ticket overrides `weight`, `durable`, `listen` and `relay`.
   * @default none
   */
  readonly ticket?: string | TicketSource | undefined
  /** True lets anyone who can reach a peer read and write everything. @default false */
  readonly open?: boolean | undefined
  /**
   * Where to find the cluster: URLs of edge peers or of servers with a `dynamesh.json` (`https://shop.example`), or multiaddrs
   * (`/ip4/127.0.0.1/tcp/4001/ws/p2p/12D3Koo…`).
   * @default none; in a browser, the last ones given for this storage
   */
  readonly join?: string | readonly string[] | undefined
  /** A folder under Node.js, the name of a database in a browser, `'memory'`, or a {@link Storage} of your own. */
  readonly storage: string | Storage
  /** In a browser, with a named storage: all tabs of the origin share one peer, or `'each'` has a peer and a database of its own. @default 'shared' */
  readonly tabs?: 'shared' | 'each' | undefined
  /** Partitions of the ring (Q), a power of two; the same on all peers for the cluster's life. @default 1024 */
  readonly partitions?: number | undefined
  /** Owners of each partition (N); the same on all peers. @default 3 */
  readonly replicas?: number | undefined
  /** Replies that a `get` waits for (R). With fewer, it returns this peer's local copy and says so. @default 2, or N where N is less */
  readonly r?: number | undefined
  /**
   * Durable acknowledgements that a `put` waits for (W). With fewer it fails, unless `durable` is false.
   * @default 2, or N where N is less
   */
  readonly w?: number | undefined
  /** Request timeout in milliseconds. @default 5000 */
  readonly timeoutMs?: number | undefined
  /** Share of the ring relative to other peers; 0 is a client, which holds no replicas and counts for no quorum. @default 4 under Node.js, 1 in a browser and with storage 'memory' */
  readonly weight?: number | undefined
  /**
   * True for a peer that is expected to keep its disk and come back. If false, as on a user's device, a `put` without an explicit `w`
   * succeeds on the local disk alone while other peers are unreachable. The write is handed off to its owners later.
   * @default true under Node.js, false in a browser and with storage 'memory'
   */
  readonly durable?: boolean | undefined
  /**
   * The failure domain: a rack, a data centre. Owners of a partition are in different zones while there are enough, and in every zone where
   * N is enough for that.
   * @default none
   */
  readonly zone?: string | undefined
  /**
   * Addresses to listen on.
   * @default TCP and WebSocket on free ports under Node.js, of all interfaces where there is a secret; relays and WebRTC in a browser
   */
  readonly listen?: readonly string[] | undefined
  /** Addresses to publish instead of the ones observed, e.g. behind a proxy. @default [] */
  readonly announce?: readonly string[] | undefined
  /** Forward connections for others. @default true under Node.js, false in a browser */
  readonly relay?: boolean | undefined
  /**
   * STUN and TURN servers for WebRTC, e.g. `[{ urls: 'stun:edge.example' }]`.
   * @default none: browsers in different networks talk through an edge peer
   */
  readonly iceServers?: readonly IceServer[] | undefined
  /** Absence in milliseconds after which this peer evicts a member that is not durable (a tab that was closed). @default 600,000 */
  readonly evictAfterMs?: number | undefined
  /**
   * Milliseconds for which a new peer must stay connected before it owns partitions, so that short visits move no data. It reads and
   * writes meanwhile. Where nobody else owns anything, it owns at once.
   * @default 60,000 in a browser, 0 under Node.js
   */
  readonly settleMs?: number | undefined
  /**
   * Time in milliseconds after which a delete is forgotten, once all owners hold it. At least 60,000; best the same on all peers.
   * @default 86,400,000 (24 hours)
   */
  readonly tombstoneGraceMs?: number | undefined
  /** Maximum number of bytes to store. @default unlimited under Node.js, 256 MiB in a browser */
  readonly storageBytesMax?: number | undefined
  /** Maximum number of keys to store. Handoff, repair and joins stop at 15/16 of it: raise it before then. @default 10,000,000 */
  readonly keysMax?: number | undefined
  /**
   * Maximum bytes of kept copies: keys read or written through this peer that its replica does not hold, cached for offline reads. They
   * count towards `storageBytesMax` and are evicted first. 0 keeps nothing.
   * @default 67,108,864 (64 MiB)
   */
  readonly keptBytesMax?: number | undefined
  /** Where diagnostics go. @default nowhere */
  readonly logger?: Logger | undefined
}

/** Options that every request takes. */
export interface RequestOptions {
  /**
   * Timeout in milliseconds, 1..600,000. An `update` or `delete` reads and then writes: each step gets the full timeout.
   * @default the peer's `timeoutMs`
   */
  readonly timeoutMs?: number | undefined
  /** Ends the wait early. */
  readonly signal?: AbortSignal | undefined
  /** True counts fallbacks towards the quorum. False counts only owners, and fails without enough of them. @default true */
  readonly sloppy?: boolean | undefined
}

export interface GetOptions extends RequestOptions {
  /**
   * Replies to wait for, 1..N. An explicit 2 or more fails with `ERR_READ_QUORUM` if it is not met. With 1 or the default, the read falls
   * back to this peer's local copy when the owners are unreachable. With 1 it often misses what another peer wrote in the last 25 ms.
   * @default the peer's `r`
   */
  readonly r?: number | undefined
}

export interface RangeOptions extends GetOptions {
  /** Inclusive lower bound; the item need not exist. @default the first of the list */
  readonly from?: KeyPart | undefined
  /** Exclusive upper bound. @default the end of the list */
  readonly to?: KeyPart | undefined
  /** Maximum number of items, 1..10,000. @default 100 */
  readonly limit?: number | undefined
  /** Read backwards from the end of the range. @default false */
  readonly reverse?: boolean | undefined
}

export interface WriteOptions extends RequestOptions {
  /** Durable acknowledgements to wait for, 1..N. With fewer, the write fails with `ERR_WRITE_QUORUM`. @default the peer's `w` */
  readonly w?: number | undefined
  /**
   * Identifies the write across retries (32 lower-case hexadecimal digits, from an error's `details.requestId`). A retry with the same
   * value counts once; a different value is a separate write. If you make your own id, its first 24 digits must be unique: the last 8 are
   * ignored, so a counter there would make different writes look like retries.
   * @default a new one
   */
  readonly requestId?: string | undefined
}

export interface PutOptions extends WriteOptions {
  /**
   * When the value is deleted, in milliseconds since 1970, by the clock of a durable owner. `Infinity` for never.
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

/** Computes a key's new value from its concurrent values; `siblings` says who wrote each and when, deletes included. */
export type UpdateChange = (values: readonly Uint8Array[], siblings: readonly SiblingInfo[]) => ValueInput | undefined

/** One of the concurrent values of a key. */
export interface SiblingInfo {
  /** The value, or `undefined` for a delete. */
  readonly value: Uint8Array | undefined
  /** The value as text when it is valid UTF-8. */
  readonly text: string | undefined
  /** Peer whose caller wrote it, when it is still known as a member. */
  readonly writer: string | undefined
  /** Storage incarnation of the writer. */
  readonly writerReplica: string
  /** When it was written by the coordinator's clock: milliseconds since 1970. For display only. */
  readonly wallTimeMs: number
  /** The same as a hybrid logical time, in 1/1024 ms: what `'last-write-wins'` compares. */
  readonly hybridTime: number
  /** When it expires, in milliseconds since 1970. A delete has it if an expiry caused it. */
  readonly expiresAt: number | undefined
  /** The request id of the write, as in its {@link PutResult}. Lets a writer recognise its own writes. */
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
  /** The values with who wrote each and when, deletes included: a key that was deleted has no values, and one sibling. */
  readonly siblings: readonly SiblingInfo[]
  /** To be given back to `put` or `delete`. */
  readonly context: Context
  /**
   * Source of the result. `'owners'`: R owners or their fallbacks. `'kept'`: the owners are unreachable and this is the device's local
   * copy, whether or not it is an owner. That copy may be stale; if it has no values, there were none at the last read. A key that the
   * device never read fails with `ERR_NOT_KNOWN_YET`.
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
   * Cursor for the next page: pass it as `from` (with `reverse`: as `to`). `undefined` on the last page, which with `from: 'kept'` is the
   * last that this device knows. A short or empty page can still have a next one, if items were deleted or the owners stopped answering.
   */
  readonly next: Uint8Array | undefined
  /** Peers that answered for everything in it. */
  readonly replied: readonly string[]
}

/** Which items of a list are watched. The `signal` ends the watch. */
export type WatchRangeOptions = Pick<RangeOptions, 'from' | 'to' | 'limit' | 'reverse' | 'signal'>

/** A watched range as it is now: all its entries, not only those that changed. */
export type RangeChange = Pick<RangeResult, 'entries' | 'next' | 'from'>

export interface PutResult {
  /** Covers what the caller had read and this write; never more. */
  readonly context: Context
  /** Peers that stored the write durably. */
  readonly acknowledged: readonly string[]
  /** The acknowledging peers that hold the write only as a hint for an owner. */
  readonly hinted: readonly string[]
  /**
   * True when a durable peer acknowledged the write, so it survives the closing of all tabs. Otherwise the write is sent to a durable peer
   * once one is reachable.
   */
  readonly durable: boolean
  /** Peer that coordinated the write. */
  readonly coordinator: string
  readonly requestId: string
  /** The write event, `actor:counter`. */
  readonly dot: string
  /** Siblings that the coordinator held after the write: more than 1 means that somebody wrote concurrently. */
  readonly siblings: number
  readonly w: number
  readonly n: number
}

export interface DeleteResult {
  /**
   * False when there was nothing to delete; then nothing was written. True also when the context covers a value that no responding replica
   * has seen: the tombstone is written, so that the value cannot reappear.
   */
  readonly existed: boolean
  /** True when a durable peer has the delete, as in {@link PutResult}, or when nothing was written. */
  readonly durable: boolean
  readonly context: Context
}

export interface RingInfo {
  /** 64-bit digest of the ring, 16 hexadecimal digits: equal on peers with the same view. */
  readonly digest: string
  readonly partitions: number
  readonly replicas: number
  /** Owners by partition, by peer id. */
  readonly owners: readonly (readonly string[])[]
  /** Plain sentences about what the ring cannot do, e.g. too few zones. */
  readonly warnings: readonly string[]
}

/** Where a key lives. */
export interface KeyPlacement {
  readonly key: Uint8Array
  /** MD5 of the key, 32 hexadecimal digits. */
  readonly position: string
  readonly partition: number
  readonly owners: readonly string[]
  /** Owners first, then the fallbacks. */
  readonly preferenceList: readonly string[]
}

/** A row of {@link Peer.keys}: a key that this peer stores. */
export interface KeyInfo {
  readonly key: Uint8Array
  /** The key as text when it is valid UTF-8. */
  readonly text: string | undefined
  readonly siblings: number
  readonly bytes: number
  /** True when this peer is an owner of it. */
  readonly owned: boolean
  /** True when every sibling is a delete. */
  readonly deleted: boolean
  /** Hash of the stored record, 16 hexadecimal digits: equal on peers whose copies agree. */
  readonly hash: string
}

export interface HintInfo {
  readonly target: string
  readonly count: number
  readonly bytes: number
}

/** Why this peer is not let in. */
export interface JoinRefusal {
  /** The peer that refused. */
  readonly peer: string | undefined
  /** `ERR_NOT_ADMITTED` where the secrets differ or one of the two has none. */
  readonly code: ErrorCode
  /** What differs, and what to do. */
  readonly message: string
}

export interface PeerStatus {
  /** In a cluster with an authority, once this peer has one. */
  readonly ticket?: TicketInfo | undefined
  readonly peerId: string
  readonly replicaId: string
  readonly cluster: string
  /**
   * `isolated` while no other member can be reached though some are known or `join` was given; `storage-lost` while the storage is gone:
   * nothing is served then, until it can be opened again.
   */
  readonly state: 'joining' | 'up' | 'isolated' | 'leaving' | 'left' | 'storage-lost' | 'stopped'
  /** Why other peers refuse this one, for example because the secret was rotated while it was away. `undefined` once a peer admits it. */
  readonly refusal: JoinRefusal | undefined
  /** Where tabs share a peer: whether this one runs it. A follower's status may be a second old. */
  readonly tab?: 'leader' | 'follower'
  readonly addresses: readonly string[]
  readonly connections: readonly ConnectionInfo[]
  /** For every other member: how it is reached, and if not directly, why. */
  readonly links: readonly Link[]
  /** While no peer is connected: why the addresses of `join` lead to none. */
  readonly joinFailures: readonly JoinFailure[]
  readonly storage: StorageStatus
  /** Keys stored. An estimate until the count after a start finishes, which takes seconds for a million keys. */
  readonly keys: number
  readonly hints: readonly HintInfo[]
  readonly ringDigest: string
  /** What the ring cannot do with its members, in plain sentences: too few members, durable ones or zones. */
  readonly warnings: readonly string[]
  readonly members: number
  /** Progress of the last ring change at this peer. */
  readonly moves: MoveProgress
  /** Current rate limit for handoff, moves and repair. It drops while requests wait for this peer's disk. */
  readonly backgroundRecordsPerSecond: number
  readonly networkCut: boolean
  /** Lies and floods that this peer has seen since it started: at most 64 reports. */
  readonly misconduct: readonly MisconductReport[]
  /** True while this peer owns nothing yet; see `settleMs`. */
  readonly settling: boolean
  /**
   * Set if the storage was empty at the start: `emptied` under the running peer, or else `new`. A browser that was emptied while it was
   * closed looks new. The other owners have refilled it once `state` is `up`.
   */
  readonly startedEmpty: 'new' | 'emptied' | undefined
}

/** Changes of one key. */
export interface WatchChange extends Pick<GetResult, 'values' | 'texts' | 'siblings' | 'context' | 'from'> {
  readonly key: Uint8Array
}

/** Events by name; each is a `CustomEvent` whose `detail` has the type given here. */
export interface PeerEvents {
  'member:joining': MemberInfo
  'member:up': MemberInfo
  'member:leaving': MemberInfo
  'member:left': MemberInfo
  'member:evicted': MemberInfo
  'member:suspect': MemberInfo
  'member:reachable': MemberInfo
  /** Follows each of the `member:` events above. */
  'members:changed': MemberInfo
  /** A peer was locked out. Clients hear only of members. */
  'peer:revoked': { readonly peer: string }
  /** The `ticket` function gave no ticket. It is tried again, and writes stay on this device once the last ticket has expired. */
  'ticket:failed': { readonly message: string }
  /**
   * Views were exchanged with another member for the first time since the start: `members()` and `ring()` now include that member's view.
   */
  'members:known': { readonly members: number }
  'ring:changed': RingInfo
  /** Progress of the moves after a ring change. Emitted at most a few times a second, and once at the end. */
  'moves:progress': MoveProgress
  /** This peer's own copy of a key changed, or was dropped. To follow a key wherever it is stored, use `watch`. */
  'key:changed': { readonly key: Uint8Array }
  'hint:stored': { readonly target: string; readonly key: Uint8Array }
  'hint:delivered': { readonly target: string; readonly key: Uint8Array }
  'repair:sent': { readonly target: string; readonly key: Uint8Array }
  /** Anti-entropy found copies that are missing or different at another owner of a partition. They are sent to that owner. */
  'difference:found': { readonly peer: string; readonly partition: number; readonly copies: number }
  'connection:opened': ConnectionInfo
  'connection:closed': { readonly peer: string }
  /** An outbound handshake was refused, by either side: see `refusal` in {@link PeerStatus}. */
  'join:refused': JoinRefusal
  /** An inbound handshake was refused by either side, hit a limit, or timed out. */
  'peer:refused': { readonly peer: string | undefined; readonly code: string; readonly message: string }
  /** A member lied or flooded this peer. Emitted for the 1st, 10th, 100th case and so on; `status().misconduct` has the counts. */
  'peer:misconduct': MisconductReport
  'storage:full': { readonly message: string }
  'storage:corrupt': { readonly message: string }
  /**
   * The storage was deleted, unmounted or closed from under the peer, or site data was cleared. Nothing is served until `storage:reopened`.
   */
  'storage:lost': { readonly code: ErrorCode; readonly message: string }
  /** The storage is open again. If it was empty, it has a new `replicaId` and the other owners refill it. */
  'storage:reopened': { readonly replicaId: string }
  /** The browser has answered whether it will keep the data. It is asked after the first write; see `status().storage.persistent`. */
  'storage:persistence': { readonly persistent: boolean }
  /** `forget` has deleted this device's data, or a tab that was away finds it gone. The peer stops; every tab should sign out. */
  'storage:forgotten': { readonly location: string }
  /** Progress of `export` or `import`, after each block. */
  'backup:progress': BackupProgress
  'network:cut': { readonly cut: boolean }
  error: { readonly code: ErrorCode; readonly message: string; readonly outcome: WriteOutcome }
}

/** Turns application values into bytes and back. See `json()`. */
export interface Codec<Value> {
  encode(value: Value): Uint8Array
  decode(bytes: Uint8Array): Value
}

/** The result of `encrypted`. Its members are internal. It has no `encode`, so it cannot write plaintext by mistake. */
export interface Encrypted<Inner> {
  readonly inner: Inner
  readonly wrap: unknown
}

/** A collection whose values merge by themselves. */
export interface CollectionOptions<Value> {
  /** The data type, e.g. `record({ title: text(), done: flag() })`. */
  readonly of: DataType<Value> | Encrypted<DataType<Value>>
  /** A synchronous Standard Schema (zod, valibot, arktype). It checks what is written and read, and changes nothing. @default none */
  readonly schema?: StandardSchemaV1 | undefined
  /** Stored with each entry. It never goes down when an older client edits the entry. @default 1 */
  readonly version?: number | undefined
  /** Fills in an entry of an older version when it is read. Equal results on several devices count once; different counts add up. */
  readonly upgrade?: ((value: NoInfer<Value>, version: number) => NoInfer<Value>) | undefined
}

/** A collection with your own encoding and merge. */
export interface CodecCollectionOptions<Value> extends Pick<CollectionOptions<Value>, 'schema'> {
  readonly codec: Codec<Value> | Encrypted<Codec<Value>>
  /**
   * Merges one or more siblings into one value; must not depend on their order. `writes[i]` has the writer and time of `values[i]`.
   * `'last-write-wins'` takes the sibling with the latest hybrid time and loses concurrent writes: 6 or 7 in 10 when five clients add to
   * one set (`npm run experiments -- one-key-set`).
   */
  readonly merge: ((values: readonly Value[], writes: readonly SiblingInfo[]) => Value) | 'last-write-wins'
  /** Merges siblings in several orders, and reports `ERR_OPTIONS` if the results differ. @default true if NODE_ENV is 'development' */
  readonly checkMerge?: boolean | undefined
}

/** The result of reading one entry. */
export interface Item<Value> {
  /** All readable values merged; `undefined` when there is none. */
  readonly value: Value | undefined
  readonly values: readonly Value[]
  /** Why a sibling could not be read. */
  readonly error: StoreError | undefined
  readonly context: Context
  /** See {@link GetResult.from}. */
  readonly from: Source
}

export interface Entry<Value> {
  readonly id: string
  readonly value: Value
}

export interface Entries<Value> extends Pick<RangeResult, 'from' | 'next'> {
  /** In the order of the UTF-8 bytes of their ids. */
  readonly entries: readonly Entry<Value>[]
  /** Entries with a value that this client cannot read. They stay stored. */
  readonly unreadable: readonly { readonly id: string; readonly error: StoreError }[]
}

/** As for a range, but without a `limit` all entries are read. */
export type EntriesOptions = RangeOptions

export interface Known {
  /** False until the first read. Show "loading" then, not "empty". */
  readonly isKnown: boolean
  /** Why it cannot be read or watched. */
  readonly error: StoreError | undefined
}

export type LiveEntries<Value> = Entries<Value> & Known
export type LiveEntry<Value> = Pick<Item<Value>, 'value' | 'from'> & Known

/** The reading calls of a collection. They fail like {@link Peer.get}. */
export interface CollectionReads<Value> {
  readonly peer: Pick<Peer, 'peerId'>
  /** An entry's key is `[list, id]`. */
  readonly list: string
  /**
   * One entry. Fails with `ERR_VALUE_MALFORMED` or `ERR_DECRYPTION` if none of its values can be read.
   *
   * @example const { value } = await items.get('milk')
   */
  get(id: string, options?: GetOptions): Promise<Item<Value>>
  /**
   * All entries in order, whoever stores them.
   *
   * @example for (const { id, value } of (await items.entries()).entries) console.log(id, value)
   */
  entries(options?: EntriesOptions): Promise<Entries<Value>>
  /**
   * The ids of {@link entries}.
   *
   * @example const ids = await items.keys()
   */
  keys(options?: EntriesOptions): Promise<readonly string[]>
  /**
   * The entries now and after every change on any peer: at most 10,000, and `next` says if there are more.
   *
   * @example for await (const { entries } of items.watch()) render(entries)
   */
  watch(options?: WatchRangeOptions): AsyncIterable<Entries<Value>>
  /**
   * One entry now and after every change on any peer.
   *
   * @example for await (const { value } of items.watch('milk')) render(value)
   */
  watch(id: string, options?: WatchOptions): AsyncIterable<Item<Value>>
  /**
   * `watch()` as a store for a UI framework.
   *
   * @example items.live().subscribe(({ entries }) => render(entries))
   */
  live(options?: Omit<WatchRangeOptions, 'signal'>): Live<LiveEntries<Value>>
  /**
   * `watch(id)` as a store for a UI framework.
   *
   * @example items.liveEntry('milk').subscribe(({ value }) => render(value))
   */
  liveEntry(id: string): Live<LiveEntry<Value>>
  /**
   * {@link Peer.sync} for one entry, or for all.
   *
   * @example items.sync('milk').subscribe(state => render(state))
   */
  sync(id?: string): Live<SyncState>
}

/** Entries that merge by themselves. Writes fail like {@link Peer.put}, and with `ERR_VALUE_TYPE` for a value that does not fit. */
export interface Collection<Value> extends CollectionReads<Value> {
  /**
   * A separate list of the same type. Each list has its own N owners, so groups spread a large collection over the cluster.
   *
   * @example const groceries = items.in('groceries')
   */
  in(group: string): Collection<Value>
  /**
   * Creates the entry, or edits the fields that differ. Offline, it is merged later with an entry that this device has never read.
   *
   * @example await items.put('milk', { title: 'Milk', done: false })
   */
  put(id: string, value: Value, options?: UpdateOptions): Promise<PutResult>
  /**
   * Calls `change` once and writes its result. `undefined` leaves the entry as it is, and is then the result of the call.
   * Fails with `ERR_NOT_KNOWN_YET` offline if the entry was never read, and with `ERR_VALUE_MALFORMED` if it cannot be read.
   *
   * @example await items.update('milk', item => item && { ...item, done: true })
   */
  update(id: string, change: (value: Value | undefined) => Value | undefined, options?: UpdateOptions): Promise<PutResult | undefined>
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
   * See {@link Collection.in}.
   *
   * @example const open = carts.in('open')
   */
  in(group: string): CodecCollection<Value>
  /**
   * See {@link Peer.put}.
   *
   * @example await carts.put('42', context, ['milk'])
   */
  put(id: string, context: ContextInput, value: Value, options?: PutOptions): Promise<PutResult>
  /**
   * See {@link Peer.delete}.
   *
   * @example await carts.delete('42', context)
   */
  delete(id: string, context: ContextInput, options?: DeleteOptions): Promise<DeleteResult>
}

/**
 * Where this device's writes are. `'saving'`: a call is under way. `'saved here'`: stored, and on the way to a server if the cluster has
 * one. `'waiting for the network'`: stored, and no server can be reached. `'on the server'`: a durable peer has them all.
 */
export type SyncState = 'saving' | 'saved here' | 'waiting for the network' | 'on the server'

/** One key, or the items of one list. */
export type SyncScope = { readonly key: KeyInput } | { readonly list: KeyPart }

/** Somebody in a room. Name and state are what the visitor says; nobody checks them. */
export interface Visitor<State> {
  /** Unique for each stay in the room. */
  readonly id: string
  readonly peerId: string
  readonly name: string
  readonly state: State | undefined
  readonly self: boolean
}

/** The visitors of a room, ordered by name. */
export interface Presence<State> extends Live<readonly Visitor<State>[]> {
  /**
   * Shows you to the others while you are subscribed; `undefined` hides you. Throws `ERR_VALUE_TOO_LARGE` beyond 1,024 bytes of JSON.
   *
   * @example room.set({ name: 'Ada', state: { typing: true } })
   */
  set(own: { readonly name: string; readonly state?: State | undefined } | undefined): void
}

/** A member of the ring: a running store with its own identity, storage and network. */
export interface Peer extends EventTarget, DeviceCalls {
  readonly peerId: string
  readonly replicaId: string
  readonly cluster: string
  /**
   * The values of a key, and the context for the next write. Fails with `ERR_NOT_KNOWN_YET`, or `ERR_READ_QUORUM` for an explicit `r`.
   *
   * @example const { texts, context } = await peer.get('cart:42')
   */
  get(key: KeyInput, options?: GetOptions): Promise<GetResult>
  /**
   * The items of a list, keys `[list, item]`, in order and with one quorum.
   *
   * @example const { entries, next } = await peer.range('chat:7', { reverse: true, limit: 20 })
   */
  range(list: KeyPart, options?: RangeOptions): Promise<RangeResult>
  /**
   * Writes a value that supersedes what `context` has seen. Fails with `ERR_WRITE_QUORUM`, `ERR_QUOTA` or `ERR_TOO_MANY_SIBLINGS`; the
   * error's `outcome` says whether it may have been written.
   *
   * @example await peer.put('cart:42', context, 'milk')
   */
  put(key: KeyInput, context: ContextInput, value: ValueInput, options?: PutOptions): Promise<PutResult>
  /**
   * Reads the key, passes its values to `change` and writes the result; `undefined` deletes. If another peer writes concurrently, `change`
   * runs again with its own result among the values. So it must be idempotent (add to a set, not to a number).
   *
   * Updates of one key through one peer run one at a time, in call order. An explicit `timeoutMs` also limits the wait in that queue: the
   * update then fails with `ERR_OVERLOADED` and has no effect. `change` must be synchronous. If it starts an update of the same key, that
   * update runs afterwards.
   *
   * @example await peer.update('greeting', values => values[0] ?? 'hello')
   */
  update(key: KeyInput, change: UpdateChange, options?: UpdateOptions): Promise<PutResult>
  /**
   * Deletes what `context` has seen. Fails like {@link put}, and with `ERR_CONTEXT_REQUIRED` without a context or `force`.
   *
   * @example await peer.delete('cart:42', context)
   */
  delete(key: KeyInput, context: ContextInput, options?: DeleteOptions): Promise<DeleteResult>
  /**
   * The key's siblings now, after every change that this peer learns of, and whenever `from` changes. If the owners do not answer, it
   * starts with this peer's local copy, or yields nothing until the key is known.
   *
   * @example for await (const { texts } of peer.watch('price')) console.log(texts)
   */
  watch(key: KeyInput, options?: WatchOptions): AsyncIterable<WatchChange>
  /**
   * A range of a list now, and again whenever an item in it is added, changed or deleted, or `from` changes. Like {@link watch}, it starts
   * with what this device keeps if the owners do not answer. Each change of the list reads the range again, up to `limit` items.
   *
   * @throws `ERR_OPTIONS`, `ERR_KEY_*` for the list and the bounds, `ERR_CLOSED`
   *
   * @example for await (const { entries } of peer.watchRange('chat:7')) console.log(entries.length)
   */
  watchRange(list: KeyPart, options?: WatchRangeOptions): AsyncIterable<RangeChange>
  /**
   * Typed entries with your own codec and merge.
   *
   * @example const best = peer.collection('scores', { codec: json<number>(), merge: scores => Math.max(...scores) })
   */
  collection<Value>(name: string, options: CodecCollectionOptions<Value>): CodecCollection<Value>
  /**
   * Typed entries that merge by themselves. Throws `ERR_OPTIONS` for a name that is empty or has a colon.
   *
   * @example const items = peer.collection('items', { of: record({ title: text(), done: flag() }) })
   */
  collection<Value>(name: string, options: CollectionOptions<Value>): Collection<Value>
  /**
   * Who is in a room. A visitor is gone when it unsubscribes, or seven seconds after its tab closed.
   *
   * @example peer.presence('kitchen').subscribe(visitors => render(visitors))
   */
  presence<State = undefined>(room: string): Presence<State>
  /**
   * Whether this device's writes are on a server: all, or those in `scope`. Writes are followed from the first call of `sync` or
   * `collection` on; of earlier ones, those made offline count too.
   *
   * @example peer.sync().subscribe(state => render(state))
   */
  sync(scope?: SyncScope): Live<SyncState>
  /**
   * Keys that this peer stores, in byte order.
   *
   * @example for await (const { text } of peer.keys({ prefix: 'cart:' })) console.log(text)
   */
  keys(options?: { readonly prefix?: KeyInput; readonly limit?: number; readonly after?: KeyInput }): AsyncIterable<KeyInfo>
  /**
   * The members that this peer knows, itself included.
   *
   * @example const servers = peer.members().filter(({ durable }) => durable)
   */
  members(): readonly MemberInfo[]
  /**
   * The owners of every partition.
   *
   * @example console.log(peer.ring().warnings)
   */
  ring(): RingInfo
  /**
   * Where a key is stored.
   *
   * @example const { owners } = peer.place('cart:42')
   */
  place(key: KeyInput): KeyPlacement
  /**
   * The state of this peer, its connections and its storage.
   *
   * @example const isOffline = peer.status().state === 'isolated'
   */
  status(): PeerStatus
  /**
   * Counters and gauges since the start, by name.
   *
   * @example console.log(peer.metrics()['put.started'])
   */
  metrics(): Readonly<Record<string, number>>
  /**
   * Adds addresses to join by.
   *
   * @example peer.join(other.status().addresses)
   */
  join(addresses: string | readonly string[]): void
  /**
   * Cuts or restores this peer's network: for demonstrations and tests.
   *
   * @example peer.cutNetwork(true)
   */
  cutNetwork(isCut: boolean): void
  /**
   * Dry run of a membership change.
   *
   * @example const { size, warnings } = peer.planChange({ leave: [peer.peerId] })
   */
  planChange(change: MembershipChange): ChangePlan
  /**
   * Leaves the ring for good, then stops. The peer keeps serving until it has handed off all its data. It does not wait for closed tabs
   * once a durable member has the data. If no member is reachable, it waits for one. It also waits for absent durable members and logs
   * their names: `evict` those that are gone for good. A second call joins the same wait. The signal aborts the wait, but the peer keeps
   * leaving.
   *
   * @example await peer.leave({ signal: AbortSignal.timeout(60_000) })
   */
  leave(options?: { readonly signal?: AbortSignal | undefined }): Promise<void>
  /**
   * Declares another member gone for good. Use it for a durable member whose disk is lost: durable members are never evicted automatically.
   * `peer` is its peer id, or a unique prefix or suffix of it (6 characters or more). Others take over its partitions at once. Should it
   * come back after all, it becomes a member again. Resolves when this is durable here and the others were told.
   *
   * @example await peer.evict(lost.peerId)
   */
  evict(peer: string, options?: EvictOptions): Promise<EvictResult>
  /**
   * Locks a peer out: all peers close their connections to it and refuse its tickets, and others take over its partitions. `peer` is a
   * whole peer id, or names a member as in `evict`. With an authority this needs the role `operator` (`ERR_FORBIDDEN`). With a secret,
   * replace the secret as well. For an id that a visitor told you, pass `onlyClient`.
   *
   * @example await peer.revoke(lost.peerId)
   */
  revoke(peer: string, options?: RevokeOptions): Promise<RevokeResult>
  /**
   * Calls the `ticket` function now, as after a login or a change of grants. Rejects with `ERR_NOT_ADMITTED` if that gives no ticket.
   *
   * @example await peer.renewTicket()
   */
  renewTicket(): Promise<void>
  /**
   * Stops; the data and the place in the ring stay. Calls in flight settle first. Stopping twice is fine.
   *
   * @example await peer.stop()
   */
  stop(): Promise<void>
  /**
   * Stops the peer at the end of a block.
   *
   * @example await using other = await createPeer({ cluster: 'shop', storage: 'memory' })
   */
  [Symbol.asyncDispose](): Promise<void>
  /**
   * Listens to one of {@link PeerEvents}. An exception in the listener becomes an `error` event.
   *
   * @example peer.addEventListener('members:changed', () => render(peer.members()))
   */
  addEventListener<Name extends keyof PeerEvents>(
    name: Name,
    listener: (event: CustomEvent<PeerEvents[Name]>) => void,
    options?: { readonly signal?: AbortSignal | undefined; readonly once?: boolean }
  ): void
  addEventListener(...parts: Parameters<EventTarget['addEventListener']>): void
  /**
   * Removes a listener.
   *
   * @example peer.removeEventListener('members:changed', listener)
   */
  removeEventListener<Name extends keyof PeerEvents>(name: Name, listener: (event: CustomEvent<PeerEvents[Name]>) => void): void
  removeEventListener(...parts: Parameters<EventTarget['removeEventListener']>): void
}
