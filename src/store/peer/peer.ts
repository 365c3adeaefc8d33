/**
 * The `Peer` that applications get, under Node.js and in every tab. It checks and copies the
 * arguments of a call, and runs the application's functions: changes, codecs, merges, listeners.
 * Everything else is a call of `service/service.ts`, made over an `EngineLink`: the channel to the
 * running peer, its *engine*.
 *
 * `engineLink.call(name, caller, ...arguments)` makes such a call. `caller` has what cannot be
 * copied to another tab: the abort `signal`, and `back`, a function that the engine calls in turn.
 * A request's checked options contain its `signal`, so they are often passed twice: as `caller`,
 * and as an argument.
 *
 * A page loads this file before the engine, so it must import nothing that runs the protocol.
 */
import { isStep } from '../support/write-step.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type {
  ExpireTicketsOptions,
  ExpireTicketsResult,
  RevokeOptions,
  RevokeResult
} from '../api/access.ts'
import type { Batch, BatchOptions, BatchResult } from '../api/batch.ts'
import type { ChangesOptions, ListChanges } from '../api/changes.ts'
import type {
  CodecCollection,
  CodecCollectionOptions,
  DataTypeCollection,
  DataTypeCollectionOptions,
  Collection,
  CollectionOptions
} from '../api/collections.ts'
import type { ClearOptions, ClearResult } from '../api/clearing.ts'
import type { ContextInput, KeyInput, KeyPart, ValueInput } from '../api/keys.ts'
import type { ListInput, OfflineState } from '../api/offline.ts'
import type { DevicePart, SentOptions } from '../api/parts.ts'
import type { Peer } from '../api/peer.ts'
import type { Presence } from '../api/presence.ts'
import type {
  DeleteOptions,
  DeleteResult,
  GetOptions,
  GetResult,
  PutOptions,
  PutResult,
  RangeChange,
  RangeOptions,
  RangeResult,
  UpdateChange,
  UpdateOptions,
  WatchChange,
  WatchOptions,
  WatchRangeOptions
} from '../api/requests.ts'
import type { KeyInfo, KeyPlacement, PeerStatus, RingInfo } from '../api/status.ts'
import type { RefusedWrites, SyncScope, SyncState, UnsentWrite } from '../api/sync.ts'
import type {
  BackupSource,
  ForgetOptions,
  ForgetResult,
  ExportOptions,
  ImportOptions,
  ImportResult,
  StopOptions
} from '../api/device.ts'
import type {
  ChangePlan,
  EvictOptions,
  EvictResult,
  MemberInfo,
  MembershipChange
} from '../api/members.ts'
import { planChange } from '../engine/cluster/change-plan.ts'
import { placement, ringInfo } from '../engine/cluster/ring-view.ts'
import { writeBatch, type BatchDependencies } from './collections/batch.ts'
import { Clearings } from './collections/clearing.ts'
import { Collections } from './collections/collection.ts'
import { Editor } from './collections/editor.ts'
import { Notices } from './collections/notices.ts'
import type { LoadReunion } from './collections/reunion.ts'
import { Strays } from './collections/strays.ts'
import { presenceOf } from './collections/presence.ts'
import { chunksOf } from '../sync/device/backup-source.ts'
import { TabParts } from '../sync/device/tab-parts.ts'
import {
  checkChanges,
  checkCutoff,
  checkEviction,
  checkForgetting,
  checkImport,
  checkListing,
  checkLists,
  checkRangeWatch,
  checkRevocation,
  checkScope,
  checkSignal,
  checkStopping
} from '../engine/input/call-input.ts'
import { contextInput, keyBytes, valueBytes } from '../support/key-input.ts'
import {
  checkJoinList,
  checkRange,
  checkRequestOptions,
  type CheckedRequestOptions,
  type requestOptions
} from '../engine/input/options.ts'
import { Mirrors } from './mirror/mirrors.ts'
import { watchKey, watchRange } from './mirror/raw-watches.ts'
import { offlineState } from './mirror/offline-state.ts'
import type { PlannedWrite, UpdateRound } from '../sync/requests/update.ts'
import type { Live } from '../support/live.ts'
import {
  isForgotten,
  unlessOrdinary,
  untilStopped,
  withReason
} from '../engine/runtime/stop-reason.ts'
import { hooksKey } from '../extension/hooks.ts'
import { OptionReader } from '../support/option-reader.ts'
import { withReadDefaults } from '../extension/write-author.ts'
import { readLogs } from '../support/read-log.ts'
import { kindOf } from '../support/text.ts'
import { preparing } from './service/failing-early.ts'
import type { EngineLink } from './service/engine-link.ts'
import type { GroupOptions, GroupState } from '../api/group.ts'
import { groupState } from './mirror/group-state.ts'

export class PublicPeer extends EventTarget implements Peer {
  readonly #engineLink: EngineLink
  readonly #mirrors: Mirrors
  readonly #internals: BatchDependencies
  /**
   * Unsent work that this tab keeps outside the outbox, such as files or a Yjs document. Each kind
   * is a *part*, and a sign-out asks the parts what would be lost.
   */
  readonly #parts = new TabParts(caller => this.#engineLink.call('offerParts', caller))
  #refused: Live<RefusedWrites> | undefined
  #group: Live<GroupState> | undefined
  #offline: Live<OfflineState> | undefined

  constructor(engineLink: EngineLink, loadReunion: LoadReunion) {
    super()
    this.#engineLink = engineLink
    this.#mirrors = new Mirrors(engineLink)
    // All collections of this peer share these helpers. `#mirrors` are the in-memory copies of
    // watched data, and show `edits`, the optimistic updates that `editor` makes in this tab.
    // `clearings` tracks the calls of `deleteList` that are under way. `notices` reports mistakes
    // in the app's code, such as an outdated schema. `strays` notices a copy of a moved entry that
    // lies at the wrong place, and a `Reunion` then merges that copy into the entry.
    const { edits } = this.#mirrors
    const clearings = new Clearings(engineLink)
    const editor = new Editor(engineLink, edits, clearings)
    const shared = { engineLink, editor, clearings, notices: new Notices(engineLink) }
    const strays = new Strays(engineLink, paths =>
      loadReunion().then(
        Reunion => new Reunion(this, this.#internals).run(paths),
        // The script could not be loaded, so `strays` tries again later.
        () => 'unknown'
      )
    )
    const collections = new Collections({
      ...shared,
      peer: this,
      strays,
      mirrors: this.#mirrors,
      mustRun: () => engineLink.mustRun()
    })
    this.#internals = { ...shared, collections, edits }
    engineLink.options.hooks.isEncrypted = list => collections.isEncrypted(list)
    // Not enumerable, so that a logged peer does not print it.
    Object.defineProperty(this, hooksKey, { value: engineLink.options.hooks, configurable: true })
    engineLink.attach(this)
    // Under access rules, a server hands back a write that has missed a move, and a `Reunion`
    // redirects it. The call ends only when the peer stops.
    if (engineLink.options.authorities.length > 0)
      engineLink
        .call('redirects', { back: async ([path, id]) => strays.suspect([path], id) })
        .catch(() => undefined)
  }

  /**
   * Returns a peer's channel to its engine, and its collections. Calls such as `moveGroup` need them:
   * they are functions and not methods, so that an app without them does not load their code.
   */
  static internalsOf(peer: Peer): BatchDependencies {
    return (peer as PublicPeer).#internals
  }

  get peerId(): string {
    return this.#engineLink.peerId
  }

  get replicaId(): string {
    return this.#engineLink.replicaId
  }

  get cluster(): string {
    return this.#engineLink.options.cluster
  }

  get(key: KeyInput, options?: GetOptions): Promise<GetResult> {
    return rejecting(() => {
      const bytes = keyBytes(key)
      const request = this.#request('get', withReadDefaults(this, options))
      // A read log records which keys and lists some code has read (`../support/read-log.ts`).
      readLogs.get(this)?.keys.push(bytes)
      return this.#engineLink.call('get', request, bytes, request)
    })
  }

  range(list: KeyPart, options?: RangeOptions): Promise<RangeResult> {
    return rejecting(() => {
      const range = checkRange(list, options)
      const request = this.#request('range', withReadDefaults(this, options))
      readLogs.get(this)?.lists.push(range.list)
      return this.#engineLink.call('range', request, range, request)
    })
  }

  put(
    key: KeyInput,
    context: ContextInput,
    value: ValueInput,
    options?: PutOptions
  ): Promise<PutResult> {
    return rejecting(() => {
      // `preparing` runs the checks. If one throws, the key's sync state shows that failure too.
      // `afterClear` holds the write back while a `deleteList` of its list is under way.
      const [bytes, stored, request, seen] = preparing(
        this.#engineLink,
        key,
        () =>
          [
            keyBytes(key),
            valueBytes(value),
            this.#request('put', options),
            contextInput(context)
          ] as const
      )
      return this.#internals.clearings.afterClear(bytes, () =>
        this.#engineLink.call('put', request, bytes, seen, stored, request)
      )
    })
  }

  delete(key: KeyInput, context: ContextInput, options?: DeleteOptions): Promise<DeleteResult> {
    return rejecting(() => {
      const [bytes, request, seen] = preparing(
        this.#engineLink,
        key,
        () => [keyBytes(key), this.#request('delete', options), contextInput(context)] as const
      )
      return this.#internals.clearings.afterClear(bytes, () =>
        this.#engineLink.call('delete', request, bytes, seen, request)
      )
    })
  }

  batch(fill: (batch: Batch) => void, options?: BatchOptions): Promise<BatchResult> {
    return writeBatch(this.#internals, fill, options)
  }

  deleteList(list: KeyPart, options?: ClearOptions): Promise<ClearResult> {
    return this.#internals.clearings.deleteList(list, options)
  }

  update(key: KeyInput, change: UpdateChange, options?: UpdateOptions): Promise<PutResult> {
    return rejecting(() => {
      const [bytes, request] = preparing(this.#engineLink, key, () => {
        const checked = keyBytes(key)
        if (typeof change !== 'function')
          throw new StoreError(
            'ERR_OPTIONS',
            `update needs a function that makes the new value of the old ones, got ${kindOf(change)}.`
          )
        return [checked, this.#request('update', options)] as const
      })
      // The engine reads the key, and calls back with its siblings and with a `plan`: the write
      // that it will make, without a value. The app's function runs here, and gives that value.
      const back = async ({ siblings, plan }: UpdateRound): Promise<PlannedWrite> => {
        const values = siblings.flatMap(({ value }) => (value === undefined ? [] : [value]))
        const value = change(values, siblings)
        return {
          ...plan,
          value: value === undefined ? undefined : valueBytes(value),
          isStep: isStep(options)
        }
      }
      return this.#internals.clearings.afterClear(bytes, () =>
        // `'always'` says when the update's read waits for the owners: also while the device is
        // still connecting. A key that stays unknown fails the update, and never counts as absent.
        this.#engineLink.call('update', { signal: request.signal, back }, bytes, 'always', request)
      )
    })
  }

  watch(key: KeyInput, options?: WatchOptions): AsyncIterable<WatchChange> {
    this.#engineLink.mustRun()
    return watchKey(this.#mirrors, keyBytes(key), checkSignal('watch', options))
  }

  watchRange(list: KeyPart, options?: WatchRangeOptions): AsyncIterable<RangeChange> {
    this.#engineLink.mustRun()
    const { range, signal } = checkRangeWatch('watchRange', list, options)
    return watchRange(this.#mirrors, range, signal)
  }

  changes(list: KeyPart, options?: ChangesOptions): AsyncIterable<ListChanges> {
    this.#engineLink.mustRun()
    const { asked, signal } = checkChanges(list, options)
    return this.#engineLink.call('changes', { signal }, asked)
  }

  keys(options?: Parameters<Peer['keys']>[0]): AsyncIterable<KeyInfo> {
    try {
      return this.#engineLink.call('keys', {}, checkListing(options))
    } catch (error) {
      return failing(error)
    }
  }

  collection<Value>(name: string, options: CodecCollectionOptions<Value>): CodecCollection<Value>
  collection<Value>(
    name: string,
    options: DataTypeCollectionOptions<Value>
  ): DataTypeCollection<Value>
  collection<Value>(name: string, options: CollectionOptions<Value>): Collection<Value>
  collection<Value>(name: string, options: CollectionOptions<Value>): unknown {
    return this.#internals.collections.open(name, options)
  }

  presence<State>(room: string): Presence<State> {
    const { clock, random } = this.#engineLink
    return presenceOf(
      {
        peer: this,
        clock,
        random,
        call: (name, back) => this.#engineLink.call('visit', { back }, name)
      },
      room
    )
  }

  sync(scope?: SyncScope): Live<SyncState> {
    // Programs read the state after `stop()`, to learn whether their writes have arrived. So an
    // ordinary stop leaves the state as it is, and only a stop for another reason makes it
    // `'refused'`.
    return untilStopped(
      unlessOrdinary(this.stopped()),
      this.#engineLink.sync(checkScope(scope)),
      () => 'refused'
    )
  }

  outbox(): Promise<readonly UnsentWrite[]> {
    return rejecting(() => this.#engineLink.call('outbox', {}))
  }

  async sent(options?: SentOptions): Promise<void> {
    const reader = new OptionReader('sent options', options, [
      'signal',
      'except',
      'exceptActions',
      'shared'
    ])
    const signal = reader.signal('signal')
    // The outbox calls actions *dependent* writes. This flag leaves them out of the wait.
    const dependents = reader.boolean('exceptActions', false)
    const mustBeShared = reader.boolean('shared', false)
    reader.finish()
    const key = options?.except === undefined ? undefined : keyBytes(options.except)
    const isBounded = signal === undefined && !mustBeShared
    await this.#engineLink.call(
      'sent',
      { signal },
      { key, dependents },
      { mustBeShared, isBounded }
    )
  }

  addPart(part: DevicePart): () => void {
    return this.#parts.add(part)
  }

  parts(): Live<readonly DevicePart[]> {
    return this.#parts.live
  }

  refused(): Live<RefusedWrites> {
    return (this.#refused ??= untilStopped<RefusedWrites>(
      this.stopped(),
      this.#engineLink.refused(),
      (reason, writes) => withReason(isForgotten(reason) ? [] : writes, reason)
    ))
  }

  async keepOffline(lists: ListInput | readonly ListInput[]): Promise<void> {
    await this.#engineLink.call('keepOffline', {}, checkLists('keepOffline', lists), true)
  }

  async stopKeepingOffline(lists: ListInput | readonly ListInput[]): Promise<void> {
    await this.#engineLink.call('keepOffline', {}, checkLists('stopKeepingOffline', lists), false)
  }

  offline(): Live<OfflineState> {
    return (this.#offline ??= offlineState(this.#engineLink))
  }

  group(options?: GroupOptions): Live<GroupState> {
    const reader = new OptionReader('group options', options, ['progress'])
    reader.boolean('progress', false)
    reader.finish()
    return (this.#group ??= groupState(this.#engineLink))
  }

  async eraseMailbox(): Promise<void> {
    return this.#engineLink.call('setMailboxErased', {}, true)
  }

  async refillMailbox(): Promise<void> {
    return this.#engineLink.call('setMailboxErased', {}, false)
  }

  members(): readonly MemberInfo[] {
    return this.#engineLink.members()
  }

  ring(): RingInfo {
    return ringInfo(this.#engineLink.ring())
  }

  place(key: KeyInput): KeyPlacement {
    return placement(this.#engineLink.ring(), keyBytes(key))
  }

  status(): PeerStatus {
    return this.#engineLink.status()
  }

  metrics(): Readonly<Record<string, number>> {
    return this.#engineLink.metrics()
  }

  join(addresses: string | readonly string[]): void {
    this.#engineLink.mustRun()
    this.#engineLink.call('join', {}, checkJoinList(addresses))
  }

  cutNetwork(isCut: boolean): void {
    this.#engineLink.mustRun()
    if (typeof isCut !== 'boolean')
      throw new StoreError('ERR_OPTIONS', `cutNetwork needs true or false, got ${kindOf(isCut)}.`)
    this.#engineLink.call('cutNetwork', {}, isCut)
  }

  planChange(change: MembershipChange): ChangePlan {
    this.#engineLink.mustRun()
    return planChange(this.#engineLink.planner(), change)
  }

  async evict(peer: string, options?: EvictOptions): Promise<EvictResult> {
    this.#engineLink.mustRun()
    const { name, isForced, signal } = checkEviction(peer, options)
    return this.#engineLink.call('evict', { signal }, name, isForced)
  }

  async revoke(peer: string, options?: RevokeOptions): Promise<RevokeResult> {
    this.#engineLink.mustRun()
    const { name, onlyClient, signal } = checkRevocation(peer, options)
    return this.#engineLink.call('revoke', { signal }, name, onlyClient)
  }

  async expireTickets(
    peerId: string,
    options?: ExpireTicketsOptions
  ): Promise<ExpireTicketsResult> {
    this.#engineLink.mustRun()
    const { lifetimeMs, signal } = checkCutoff(peerId, options)
    return this.#engineLink.call('expireTickets', { signal }, peerId, lifetimeMs)
  }

  renewTicket(): Promise<void> {
    return this.#engineLink.call('renewTicket', {})
  }

  leave(options?: Parameters<Peer['leave']>[0]): Promise<void> {
    return rejecting(() => {
      this.#engineLink.mustRun()
      const caller = { signal: checkSignal('leave', options) }
      return this.#afterHooks(async () => {
        await this.#engineLink.call('leave', caller)
        // The peer has stopped by now. This rejects if it had refused writes in memory.
        await this.#engineLink.lastDelivery?.stop({})
      })
    })
  }

  export(options?: ExportOptions): AsyncIterable<Uint8Array<ArrayBuffer>> {
    return this.#engineLink.call('export', {}, options?.allowIncomplete === true)
  }

  async import(backup: BackupSource, options?: ImportOptions): Promise<ImportResult> {
    this.#engineLink.mustRun()
    this.#engineLink.options.gate?.mustTakeWrites()
    return this.#import(backup, options)
  }

  /** Imports another storage of this device. A removed person may do that too, to keep her edits. */
  static importOwn(peer: Peer, backup: BackupSource): Promise<ImportResult> {
    return (peer as PublicPeer).#import(backup)
  }

  async #import(backup: BackupSource, options?: ImportOptions): Promise<ImportResult> {
    const { stale, signal } = checkImport(options)
    const chunks = chunksOf(backup)
    let isReading = false
    const back = async (): Promise<Uint8Array | undefined> => {
      isReading = true
      return (await chunks.next().finally(() => (isReading = false))).value ?? undefined
    }
    try {
      return await this.#engineLink.call('import', { signal, back }, stale)
    } finally {
      const closed = chunks.return().catch(() => undefined)
      // A source closes only after the chunk that it is reading, which may never come.
      if (!isReading) await closed
    }
  }

  forget(options?: ForgetOptions): Promise<ForgetResult> {
    return rejecting(() => this.#engineLink.call('forget', {}, checkForgetting(options)))
  }

  stop(options?: StopOptions): Promise<void> {
    return rejecting(() => {
      const checked = checkStopping(options)
      const { lastDelivery } = this.#engineLink
      return this.#afterHooks(() => lastDelivery?.stop(checked) ?? this.#engineLink.stop())
    })
  }

  /**
   * Runs the `beforeStop` hooks, and then calls `stop`. That happens synchronously, unless a hook
   * has something to wait for.
   */
  #afterHooks(stop: () => Promise<void>): Promise<void> {
    const { options } = this.#engineLink
    const waits = [...options.hooks.beforeStop].flatMap(hook => hook(options) ?? [])
    return waits.length === 0 ? stop() : Promise.all(waits).then(stop)
  }

  stopped(): Live<StoreError | undefined> {
    return this.#engineLink.stopped
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  override addEventListener(name: string, listener: unknown, options?: unknown): void {
    this.#engineLink.events.add(name, listener, options)
    this.#engineLink.listen(name)
  }

  override removeEventListener(name: string, listener: unknown): void {
    this.#engineLink.events.removeEventListener(name, listener)
  }

  override dispatchEvent(event: Event): boolean {
    this.#engineLink.events.dispatch(event)
    return !event.defaultPrevented
  }

  #request(kind: keyof typeof requestOptions, options: unknown): CheckedRequestOptions {
    this.#engineLink.mustRun()
    return checkRequestOptions(this.#engineLink.options, kind, options)
  }
}

/**
 * Turns what `call` throws into a rejection. An async function would do that too, but with a
 * further promise for every request.
 */
function rejecting<Result>(call: () => Promise<Result>): Promise<Result> {
  try {
    return call()
  } catch (error) {
    return rejected(error)
  }
}

async function rejected(reason: unknown): Promise<never> {
  throw reason
}

/** Bad options of a listing fail its loop, not the call that makes it. */
async function* failing(reason: unknown): AsyncGenerator<never> {
  yield await rejected(reason)
}
