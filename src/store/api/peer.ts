/**
 * The calls of a peer. The other files of this folder have the types of their arguments and
 * results.
 */
/// <reference lib="esnext.disposable" preserve="true" />
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Batch, BatchOptions, BatchResult } from './batch.ts'
import type { ClearOptions, ClearResult } from './clearing.ts'
import type {
  ExpireTicketsOptions,
  ExpireTicketsResult,
  RevokeOptions,
  RevokeResult
} from './access.ts'
import type { DeviceCalls, StopOptions } from './device.ts'
import type { Live } from '../support/live.ts'
import type {
  ChangePlan,
  EvictOptions,
  EvictResult,
  MemberInfo,
  MembershipChange
} from './members.ts'
import type { KeyPart, KeyInput, ValueInput, ContextInput } from './keys.ts'
import type {
  GetOptions,
  RangeOptions,
  PutOptions,
  WatchOptions,
  DeleteOptions,
  UpdateOptions,
  UpdateChange,
  GetResult,
  RangeResult,
  WatchRangeOptions,
  RangeChange,
  PutResult,
  DeleteResult,
  WatchChange
} from './requests.ts'
import type { RingInfo, KeyPlacement, KeyInfo, PeerStatus } from './status.ts'
import type { PeerEvents } from './events.ts'
import type { ChangesOptions, ListChanges } from './changes.ts'
import type {
  CollectionOptions,
  DataTypeCollection,
  DataTypeCollectionOptions,
  CodecCollectionOptions,
  Collection,
  CodecCollection
} from './collections.ts'
import type { OutboxCalls, SyncState, SyncScope } from './sync.ts'
import type { OfflineCalls } from './offline.ts'
import type { PartCalls } from './parts.ts'
import type { Presence } from './presence.ts'
import type { GroupCalls } from './group.ts'
import type { MailboxCalls } from './mailbox.ts'

/** A member of the ring: a running store with its own identity, storage and network. */
export interface Peer
  extends EventTarget, DeviceCalls, GroupCalls, MailboxCalls, OfflineCalls, OutboxCalls, PartCalls {
  readonly peerId: string
  readonly replicaId: string
  readonly cluster: string
  /**
   * Reads the values of a key, and the context for the next write. Fails with `ERR_NOT_KNOWN_YET`,
   * or `ERR_READ_QUORUM` for an explicit `r`.
   *
   * Keys and values are bytes, and a string stands for its UTF-8 bytes. You can store a context or
   * send it somewhere, as bytes or as their base64url text. But you cannot pass a context from a
   * client's call to a call on a server.
   *
   * @example const { texts, context } = await peer.get('cart:42')
   */
  get(key: KeyInput, options?: GetOptions): Promise<GetResult>
  /**
   * Reads the items of a list in order, with one quorum. Their keys are `[list, item]`.
   *
   * @example const { entries, next } = await peer.range('chat:7', { reverse: true, limit: 20 })
   */
  range(list: KeyPart, options?: RangeOptions): Promise<RangeResult>
  /**
   * Writes a value that supersedes what `context` has seen. Fails with `ERR_WRITE_QUORUM`,
   * `ERR_QUOTA`, `ERR_OUTBOX_FULL` or `ERR_TOO_MANY_SIBLINGS`; the error's `outcome` says whether it
   * may have been written.
   *
   * @example await peer.put('cart:42', context, 'milk')
   */
  put(
    key: KeyInput,
    context: ContextInput,
    value: ValueInput,
    options?: PutOptions
  ): Promise<PutResult>
  /**
   * Reads the key, passes its values to `change` and writes the result; `undefined` deletes. If
   * another peer writes concurrently, `change` runs again with its own result among the values. So
   * it must be idempotent (add to a set, not to a number).
   *
   * Updates of one key through one peer run one at a time, in call order. An explicit `timeoutMs`
   * also limits the wait in that queue: the update then fails with `ERR_OVERLOADED` and has no
   * effect. `change` must be synchronous. If it starts an update of the same key, that update runs
   * afterwards.
   *
   * @example await peer.update('greeting', values => values[0] ?? 'hello')
   */
  update(key: KeyInput, change: UpdateChange, options?: UpdateOptions): Promise<PutResult>
  /**
   * Deletes what `context` has seen. Fails like {@link put}, and with `ERR_CONTEXT_REQUIRED`
   * without a context or `force`.
   *
   * @example await peer.delete('cart:42', context)
   */
  delete(key: KeyInput, context: ContextInput, options?: DeleteOptions): Promise<DeleteResult>
  /**
   * Makes the writes that `fill` collects, to any collections and keys. A device stores all of them
   * or none, and each live value changes once. The deletes are sent only after the other writes are
   * acknowledged. At the servers a batch is not atomic. Fails like {@link put}, and with
   * `ERR_BATCH_TOO_LARGE`.
   *
   * `fill` must not be async. A value that does not fit its type, or a write that the user may not
   * make, fails the call before anything is stored. A batch of 10,000 writes can freeze a slow
   * phone for a tenth of a second at a time. Where that matters, await batches of 3,000.
   *
   * @example await peer.batch(batch => { batch.put(items, 'tea', { title: 'Tea', done: false }); batch.delete(items, 'milk') })
   */
  batch(fill: (batch: Batch) => void, options?: BatchOptions): Promise<BatchResult>
  /**
   * Deletes all items of a list, a page at a time. It is not atomic, and may also delete what
   * others write while it runs. Your own later writes to the list wait for it. After an error you
   * can call it again for the rest: `details.deleted` says how many are gone. Fails like
   * {@link range} and {@link delete}.
   *
   * If its tab or the leading tab is frozen or closed meanwhile, it fails with `ERR_ABORTED`. It is
   * not taken up again, because it would delete what others have added since.
   *
   * @example const { deleted } = await peer.deleteList('chat:42')
   */
  deleteList(list: KeyPart, options?: ClearOptions): Promise<ClearResult>
  /**
   * Yields the key's siblings now, and after every change that this peer learns of. It also yields
   * when the result's `from` changes, which says whether the owners or the local copy answered.
   * If the owners do not answer, it starts with this peer's local copy, or yields nothing
   * until the key is known. It goes on over reconnections and restarts of servers. It ends with a
   * `break`, by its `signal`, or when the peer stops.
   *
   * @example for await (const { texts } of peer.watch('price')) console.log(texts)
   */
  watch(key: KeyInput, options?: WatchOptions): AsyncIterable<WatchChange>
  /**
   * Yields a range of a list now, and again whenever an item in it is added, changed or deleted, or
   * the result's `from` changes. Like {@link watch}, it starts with what this device keeps if the
   * owners do not answer. Only the items that have changed travel.
   *
   * @throws `ERR_OPTIONS`, `ERR_KEY_*` for the list and the bounds, `ERR_CLOSED`
   *
   * @example for await (const { entries } of peer.watchRange('chat:7')) console.log(entries.length)
   */
  watchRange(list: KeyPart, options?: WatchRangeOptions): AsyncIterable<RangeChange>
  /**
   * Yields the changes of a list, deletes included, in pages. A reader that applies every page and
   * saves its `cursor` ends with what the owners have, whatever crashes meanwhile. A cursor works
   * at any owner of the list. If the feed cannot go on from a cursor, a page says `reset`, and the
   * whole list follows. So no change is skipped. It waits while no owner answers, and does not show
   * writes that this device has not sent yet.
   *
   * A feed never fails for a reason that can pass, and ends like a `watch`. Nothing is queued for a
   * slow reader, which gets the latest states when it asks for the next page. In a browser, a feed
   * works in every tab, and goes on when another tab takes the lead.
   *
   * @throws `ERR_OPTIONS`, `ERR_KEY_*` for the list, `ERR_FORBIDDEN`, `ERR_CLOSED`
   *
   * @example for await (const { changes, cursor } of peer.changes('chat:7', { cursor: 'now' })) console.log(changes.length, cursor)
   */
  changes(list: KeyPart, options?: ChangesOptions): AsyncIterable<ListChanges>
  /**
   * Returns a collection of typed entries, with your own codec and merge.
   *
   * @example const best = peer.collection('scores', { codec: json<number>(), merge: scores => Math.max(...scores) })
   */
  collection<Value>(name: string, options: CodecCollectionOptions<Value>): CodecCollection<Value>
  /**
   * Returns a collection of typed entries that merge by themselves. Throws `ERR_OPTIONS` for a name
   * that is empty or has a colon.
   *
   * @example const items = peer.collection('items', { of: record({ title: text(), done: flag() }) })
   */
  collection<Value>(
    name: string,
    options: DataTypeCollectionOptions<Value>
  ): DataTypeCollection<Value>
  /**
   * Returns either kind of collection, for options that have the type `CollectionOptions`.
   *
   * @example const entries = peer.collection('entries', options)
   */
  collection<Value>(name: string, options: CollectionOptions<Value>): Collection<Value>
  /**
   * Returns a live value of who is in a room. A visitor is gone when it unsubscribes, or about
   * seven seconds after its tab closed.
   *
   * Each call makes a visitor of its own, so call `set` and `subscribe` on the same object. Without
   * `set`, you only look. While the room refuses you, you see only yourself, and the list of
   * visitors has an `error`: `ERR_FORBIDDEN`, or `ERR_OVERLOADED` if the room is full. The
   * subscription goes on, and the error passes within three seconds of the device getting the
   * permission.
   *
   * @example peer.presence('kitchen').subscribe(visitors => render(visitors))
   */
  presence<State = undefined>(room: string): Presence<State>
  /**
   * Returns a live value that says whether this device's writes are on a server: all of them, or
   * those in `scope`. It covers every write since the first call of `sync` or `collection`, and
   * also earlier writes that were made offline.
   *
   * A scope is `{ key }` or `{ list }`. After a call was rejected, the state is `'refused'` for
   * five seconds, or until the next write begins.
   *
   * @example peer.sync({ list: 'photos' }).subscribe(state => render(state))
   */
  sync(scope?: SyncScope): Live<SyncState>
  /**
   * Yields the keys that this peer stores, in byte order. On a device, those with an unsent write
   * are among them. The options are `prefix`, `limit`, and `after` for the last key of the page
   * before.
   *
   * An item of a list, and so an entry of a collection, has no `text`, and no text as `prefix`
   * finds it. `partsOf(key)` of `dynamesh/core` returns the bytes of its list's name and of its id.
   * For the ids of one collection, use that collection's `keys()`.
   *
   * @example for await (const { key, text } of peer.keys()) console.log(text ?? partsOf(key)?.map(part => new TextDecoder().decode(part)))
   */
  keys(options?: {
    readonly prefix?: KeyInput
    readonly limit?: number
    readonly after?: KeyInput
  }): AsyncIterable<KeyInfo>
  /**
   * Returns the members that this peer knows, itself included.
   *
   * @example const servers = peer.members().filter(({ durable }) => durable)
   */
  members(): readonly MemberInfo[]
  /**
   * Returns the owners of every partition, and warnings about what the ring cannot do.
   *
   * @example console.log(peer.ring().warnings)
   */
  ring(): RingInfo
  /**
   * Returns where a key is stored: its partition, its owners, and the peers that would stand in for
   * them.
   *
   * @example const { owners } = peer.place('cart:42')
   */
  place(key: KeyInput): KeyPlacement
  /**
   * Returns the state of this peer, its connections and its storage.
   *
   * @example const isOffline = peer.status().state === 'isolated'
   */
  status(): PeerStatus
  /**
   * Returns the counters and gauges since the start, by name.
   *
   * @example console.log(peer.metrics()['put.started'])
   */
  metrics(): Readonly<Record<string, number>>
  /**
   * Adds addresses to join by, in the same forms as the option `join`. In a tab that does not run
   * the shared peer, a bad address is reported by the event `error`.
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
   * Says what would move if these members joined, left or were evicted. It changes nothing.
   *
   * @example const { size, warnings } = peer.planChange({ leave: [peer.peerId] })
   */
  planChange(change: MembershipChange): ChangePlan
  /**
   * Leaves the ring for good, then stops. The peer keeps serving until it has handed off all its
   * data. It does not wait for closed tabs once a durable member has the data. If no member is
   * reachable, it waits for one. It also waits for absent durable members and logs their names:
   * `evict` those that are gone for good. A second call joins the same wait.
   *
   * A device first sends its outbox. While unsent writes wait for a server, it takes new writes as
   * usual, and `signal` cancels the leave: the peer runs on. With an empty outbox the peer
   * begins to leave. From then on the signal aborts only the wait, and the peer keeps leaving. A
   * write then no longer goes into the outbox, so it fails unless a replica takes it.
   *
   * @example await peer.leave({ signal: AbortSignal.timeout(60_000) })
   */
  leave(options?: { readonly signal?: AbortSignal | undefined }): Promise<void>
  /**
   * Declares another member gone for good. Use it for a durable member whose disk is lost: durable
   * members are never evicted automatically. `peer` is its peer id, or a unique prefix or suffix of
   * it (6 characters or more). Others take over its partitions at once. Should it come back after
   * all, it becomes a member again. Resolves when this is durable here and the others were told.
   *
   * @example await peer.evict(lost.peerId)
   */
  evict(peer: string, options?: EvictOptions): Promise<EvictResult>
  /**
   * Locks a peer out: all peers close their connections to it and refuse its tickets, and others
   * take over its partitions. `peer` is a whole peer id, or names a member as in `evict`. With an
   * authority this needs the role `operator` (`ERR_FORBIDDEN`). With a secret, replace the secret
   * as well. With an authority, a member is revoked only with `onlyClient: false`.
   *
   * What a client wrote before stays. What it writes afterwards stays on its device, whose
   * `status().refusal.code` is `ERR_REVOKED`. A revoked server counts as a lost disk, so let an
   * honest server `leave` instead.
   *
   * @example await peer.revoke(lost.peerId)
   */
  revoke(peer: string, options?: RevokeOptions): Promise<RevokeResult>
  /**
   * Ends the tickets that a client was issued until now. Call it when you have changed the user's
   * grants: the device is told, calls its `ticket` function, and goes on with what that gives. A
   * device that does not is locked out within seconds, until it has a new ticket. This needs the
   * role `operator` (`ERR_FORBIDDEN`), and has no effect on a member.
   *
   * It compares this peer's clock with the clock of your ticket route, so keep both right. A route
   * that read the old grants just before your change may sign its ticket just after this call.
   * Where that matters, repeat the call a few seconds later.
   *
   * @example await peer.expireTickets(lost.peerId)
   */
  expireTickets(peerId: string, options?: ExpireTicketsOptions): Promise<ExpireTicketsResult>
  /**
   * Calls the `ticket` function of this tab now, as after a login or a change of grants. All tabs
   * get that ticket. If the function gives none, the `ticket` functions of the other tabs are
   * tried. Rejects with `ERR_NOT_ADMITTED` if those give no suitable ticket either.
   *
   * @example await peer.renewTicket()
   */
  renewTicket(): Promise<void>
  /**
   * Stops the peer. The data and the place in the ring stay. Calls in flight settle first. Stopping
   * twice is fine.
   *
   * With `storage: 'memory'`, the writes end with the peer. So it first waits until they are on a
   * server, or in a group until a member or a mailbox has them. For that it ends a `cutNetwork`.
   * Meanwhile `sync()` shows how far they are. If some are unsent or refused in the end, the peer
   * stops all the same, and the call rejects with `ERR_UNSENT_WRITES`. A `process.exit()` before
   * that prints the error, and exits with 1 unless you name a code. Pass `discard: true` to give
   * the writes up, as at the end of a test.
   *
   * A script with a folder (see the option `durable`) waits and rejects in the same way. Its writes
   * stay in the folder, also with `discard`, and its next run sends them.
   *
   * A peer in memory does not wait if it is `durable`, or if it is alone and was never given anybody
   * to join. A `Storage` object of your own is taken to outlast the peer.
   *
   * @example await peer.stop()
   */
  stop(options?: StopOptions): Promise<void>
  /**
   * Why the peer has stopped, or `undefined` while it runs. The error is `ERR_CLOSED` after `stop`,
   * `leave` and `forget`. After a `forget` in any tab, its `details.isForgotten` is true. It is
   * `ERR_INTERNAL` if the peer has found one of its own invariants broken, and is not shared
   * between tabs. It is `ERR_NOT_ADMITTED` after a ticket of another `user`.
   *
   * @example peer.stopped().subscribe(reason => reason && console.log(reason.message))
   */
  stopped(): Live<StoreError | undefined>
  /**
   * Calls `stop()` at the end of a block, and so rejects if a peer in memory loses writes.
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
  removeEventListener<Name extends keyof PeerEvents>(
    name: Name,
    listener: (event: CustomEvent<PeerEvents[Name]>) => void
  ): void
  removeEventListener(...parts: Parameters<EventTarget['removeEventListener']>): void
}
