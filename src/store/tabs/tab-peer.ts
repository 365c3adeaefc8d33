/**
 * The `Peer` of a tab, whether or not that tab runs the peer. It checks and copies arguments, and runs the application's functions: changes,
 * codecs, merges, listeners. Everything else is a call of `service.ts`.
 */
import { toHex } from '../../core/bytes.ts'
import { numberedRequest } from '../../core/request-names.ts'
import { isStoreError, StoreError } from '../../core/errors.ts'
import { joinAddressesMax } from '../../core/limits.ts'
import { createRing, type Ring } from '../../core/ring/ring.ts'
import type { RevokeOptions, RevokeResult } from '../api/access.ts'
import type { CodecCollection, CodecCollectionOptions, Collection, CollectionOptions } from '../api/collections.ts'
import type { PeerEvents } from '../api/events.ts'
import type { ContextInput, KeyInput, KeyPart, ValueInput } from '../api/keys.ts'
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
  SiblingInfo,
  UpdateChange,
  UpdateOptions,
  WatchChange,
  WatchOptions,
  WatchRangeOptions
} from '../api/requests.ts'
import type { KeyInfo, KeyPlacement, PeerStatus, RingInfo } from '../api/status.ts'
import type { SyncScope, SyncState } from '../api/sync.ts'
import { planChange } from '../cluster/change-plan.ts'
import { Collections } from '../collections/collection.ts'
import type { Host } from '../collections/host.ts'
import { presenceOf } from '../collections/presence.ts'
import type { BackupSource, ForgetOptions, ForgetResult, ImportOptions, ImportResult } from '../api/device.ts'
import { asContext, contextInput, keyBytes, partBytes, valueBytes } from '../input/key-input.ts'
import { live, type Live } from '../runtime/live.ts'
import type { ChangePlan, EvictOptions, EvictResult, MemberInfo, MembershipChange } from '../api/members.ts'
import { OptionReader } from '../input/option-reader.ts'
import { checkRange, checkRequestOptions, mustBeMet, requestOptions } from '../input/options.ts'
import { placement, ringInfo } from '../cluster/peer-view.ts'
import type { PlannedWrite } from '../requests/requests.ts'
import { kindOf } from '../runtime/text.ts'
import { exportThrough, importThrough } from './backup-calls.ts'
import type { EarlyReads } from './early-reads.ts'
import { pulled } from './pulled.ts'
import type { Stream, UpdateRound } from '../service/service.ts'
import type { Tab } from './tab.ts'

type Change = (siblings: readonly SiblingInfo[]) => Promise<Uint8Array | undefined>

export class TabPeer extends EventTarget implements Peer {
  readonly #tab: Tab
  readonly #host: Host
  readonly #collections: Collections
  readonly #listening = new Set<string>()
  #ring: Ring | undefined
  #count: number

  constructor(tab: Tab) {
    super()
    const { clock, random } = tab.platform
    this.#tab = tab
    tab.events.target = this
    this.#count = Number.parseInt(toHex(random.bytes(4)), 16)
    this.#host = {
      peer: this,
      clock,
      random,
      update: (key, change, options, mayBeBlind) => this.#update(key, change, options, mayBeBlind),
      nextDot: (key, seen) => tab.calls.run('nextDot', [keyBytes(key), seen])
    }
    this.#collections = new Collections(this.#host)
  }

  get peerId(): string {
    return this.#tab.mirror.peerId
  }

  get replicaId(): string {
    return this.#tab.mirror.replicaId
  }

  get cluster(): string {
    return this.#tab.options.cluster
  }

  async get(key: KeyInput, options?: GetOptions): Promise<GetResult> {
    const bytes = keyBytes(key)
    const { plain, wait } = split('get', options, requestOptions.get)
    const early = this.#tab.isEarly ? await this.#readEarly('get', options, reads => reads.get(bytes)) : undefined
    return early ?? this.#tab.calls.run('get', [bytes, plain], wait)
  }

  async range(list: KeyPart, options?: RangeOptions): Promise<RangeResult> {
    const { list: bytes, ...bounds } = checkRange(list, options)
    const { plain, wait } = split('range', options, requestOptions.range)
    const early = this.#tab.isEarly ? await this.#readEarly('range', options, reads => reads.range({ list: bytes, ...bounds })) : undefined
    return early ?? this.#tab.calls.run('range', [bytes, { ...plain, ...bounds }], wait)
  }

  async put(key: KeyInput, context: ContextInput, value: ValueInput, options?: PutOptions): Promise<PutResult> {
    const [bytes, stored] = [keyBytes(key), valueBytes(value)]
    const { plain, wait } = split('put', options, requestOptions.put)
    const requestId = plain.requestId ?? this.#nextRequest()
    const call = { ...wait, bytes: stored.length, requestId: () => requestId }
    return this.#tab.calls.run('put', [bytes, asContext(contextInput(context)), stored, { ...plain, requestId }], call)
  }

  async delete(key: KeyInput, context: ContextInput, options?: DeleteOptions): Promise<DeleteResult> {
    const { plain, wait } = split('delete', options, requestOptions.delete)
    const requestId = plain.requestId ?? this.#nextRequest()
    const call = { ...wait, requestId: () => requestId }
    return this.#tab.calls.run('delete', [keyBytes(key), asContext(contextInput(context)), { ...plain, requestId }], call)
  }

  async update(key: KeyInput, change: UpdateChange, options?: UpdateOptions): Promise<PutResult> {
    if (typeof change !== 'function')
      throw new StoreError('ERR_OPTIONS', `update needs a function that makes the new value of the old ones, got ${kindOf(change)}.`)
    const changed: Change = async siblings => {
      const values = siblings.flatMap(({ value }) => (value === undefined ? [] : [value]))
      const value = change(values, siblings)
      return value === undefined ? undefined : valueBytes(value)
    }
    return this.#update(key, changed, options, false)
  }

  watch(key: KeyInput, options?: WatchOptions): AsyncIterable<WatchChange> {
    const bytes = keyBytes(key)
    const { signal } = split('watch', options, ['signal']).wait
    return this.#watch<WatchChange>({ kind: 'watch', key: bytes, options: {} }, signal, async reads => {
      const found = await reads.get(bytes)
      return found && { ...found, key: bytes.slice() }
    })
  }

  watchRange(list: KeyPart, options?: WatchRangeOptions): AsyncIterable<RangeChange> {
    const { signal } = split('watchRange', options, ['signal', 'from', 'to', 'limit', 'reverse']).wait
    const { list: key, ...bounds } = checkRange(list, options)
    return this.#watch<RangeChange>({ kind: 'watchRange', key, options: bounds }, signal, reads => reads.range({ list: key, ...bounds }))
  }

  keys(options?: Parameters<Peer['keys']>[0]): AsyncIterable<KeyInfo> {
    return pulled<KeyInfo>(undefined, async (push, signal) => {
      // The next leader goes on after the last key.
      const rest = { ...split('keys', options, ['prefix', 'limit', 'after']).plain }
      let left = rest.limit ?? Infinity
      let taken = Promise.resolve()
      const next = (info: unknown): Promise<void> => {
        rest.after = (info as KeyInfo).key.slice()
        if (left-- > 0) taken = taken.then(() => push(info as KeyInfo))
        return taken
      }
      await this.#tab.calls.run('stream', [{ kind: 'keys', options: rest }], { signal, attempt: () => next })
      await taken
    })
  }

  collection<Value>(name: string, options: CollectionOptions<Value>): Collection<Value>
  collection<Value>(name: string, options: CodecCollectionOptions<Value>): CodecCollection<Value>
  collection<Value>(name: string, options: CollectionOptions<Value> | CodecCollectionOptions<Value>): unknown {
    return this.#collections.open(name, options)
  }

  presence<State>(room: string): Presence<State> {
    return presenceOf(this.#host, room)
  }

  sync(scope?: SyncScope): Live<SyncState> {
    const tab = this.#tab
    const { key, list } = split<{ key?: KeyInput; list?: KeyPart }>('sync', scope, ['key', 'list']).plain
    const only = key === undefined ? (list === undefined ? undefined : { list: partBytes(list) }) : { key: keyBytes(key) }
    let told: SyncState | undefined
    const snapshot = (): SyncState => tab.ownPeer?.sync(only).snapshot() ?? told ?? tab.mirror.sync
    const { subscribe } = live<SyncState>('saving', (set, signal) => {
      set(snapshot())
      signal.addEventListener('abort', () => (told = undefined))
      this.#unawaited(tab.calls.run('sync', [only], { signal, timeoutMs: Infinity, attempt: () => async state => set((told = state)) }))
    })
    return { subscribe, snapshot }
  }

  members(): readonly MemberInfo[] {
    return this.#tab.mirror.members
  }

  ring(): RingInfo {
    return this.#tab.ownPeer?.ring() ?? ringInfo(this.#mirroredRing())
  }

  place(key: KeyInput): KeyPlacement {
    return this.#tab.ownPeer?.place(key) ?? placement(this.#mirroredRing(), keyBytes(key))
  }

  status(): PeerStatus {
    const { mirror, isStopped, ownPeer } = this.#tab
    return { ...mirror.status, tab: ownPeer === undefined ? 'follower' : 'leader', ...(isStopped && { state: 'stopped' }) }
  }

  metrics(): Readonly<Record<string, number>> {
    return this.#tab.mirror.metrics
  }

  join(addresses: string | readonly string[]): void {
    const tab = this.#tab
    tab.calls.mustBeOpen()
    const reader = new OptionReader('join', { addresses: [addresses].flat() }, ['addresses'])
    const added = reader.texts('addresses', [], joinAddressesMax)
    reader.finish()
    const remember = (): void => void (tab.join = [...new Set([...tab.join, ...added])].slice(-joinAddressesMax))
    if (tab.ownPeer === undefined) return this.#unawaited(tab.calls.run('join', [added]).then(remember))
    tab.ownPeer.join(added)
    remember()
  }

  cutNetwork(isCut: boolean): void {
    this.#tab.calls.mustBeOpen()
    if (typeof isCut !== 'boolean') throw new StoreError('ERR_OPTIONS', `cutNetwork needs true or false, got ${kindOf(isCut)}.`)
    this.#unawaited(this.#tab.calls.run('cutNetwork', [isCut]))
  }

  planChange(change: MembershipChange): ChangePlan {
    const { calls, ownPeer, mirror } = this.#tab
    calls.mustBeOpen()
    if (ownPeer !== undefined) return ownPeer.planChange(change)
    const { members, rings, status } = mirror
    const ring = this.#mirroredRing()
    const self = this.peerId as Ring['members'][number]['peerId']
    const index = { keys: status.keys, isComplete: false, sizeOf: () => status.keys / ring.partitionsOf(self).length }
    const serving = createRing(rings.serving, rings.options)
    const ringPeer = { self, index, view: { all: () => members }, ring: () => ring, rings: () => ({ serving }) }
    return planChange({ ringPeer, cluster: this.cluster, bytes: status.storage.bytes }, change)
  }

  async revoke(peer: string, options?: RevokeOptions): Promise<RevokeResult> {
    const { plain, wait } = split('revoke', options, ['signal', 'onlyClient'])
    return this.#tab.calls.run('revoke', [peer, plain], wait)
  }

  async renewTicket(): Promise<void> {
    await this.#tab.calls.run('renewTicket', [], split('renewTicket', undefined, []).wait)
  }

  async evict(peer: string, options?: EvictOptions): Promise<EvictResult> {
    const { plain, wait } = split('evict', options, ['signal', 'force'])
    return this.#tab.calls.run('evict', [peer, plain], wait)
  }

  async leave(options?: { readonly signal?: AbortSignal | undefined }): Promise<void> {
    await this.#tab.calls.run('leave', [], split('leave', options, ['signal']).wait)
    await this.stop()
  }

  export(): AsyncIterable<Uint8Array<ArrayBuffer>> {
    return exportThrough(this.#tab.calls)
  }

  async import(backup: BackupSource, options?: ImportOptions): Promise<ImportResult> {
    const { plain, wait } = split('import', options, ['signal', 'stale'])
    return importThrough(this.#tab.calls, backup, { ...plain, signal: wait.signal })
  }

  async forget(options?: ForgetOptions): Promise<ForgetResult> {
    const result = await this.#tab.calls.run('forget', [split('forget', options, ['timeoutMs', 'force']).plain])
    await this.#tab.forgotten()
    return result
  }

  stop(): Promise<void> {
    return this.#tab.stop()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  override addEventListener(name: string, listener: unknown, options?: unknown): void {
    const { events, calls } = this.#tab
    events.add(name, listener, options)
    // That event must reach tabs without a link too, so the tab emits it itself.
    if (this.#listening.has(name) || name === 'storage:forgotten') return
    this.#listening.add(name)
    const unheard = new AbortController()
    const tell = async (detail: unknown): Promise<void> => {
      events.dispatch(new CustomEvent(name, { detail }))
      if (events.hears(name as keyof PeerEvents)) return
      this.#listening.delete(name)
      unheard.abort()
    }
    this.#unawaited(calls.run('listen', [name], { signal: unheard.signal, timeoutMs: Infinity, attempt: () => tell }))
  }

  override removeEventListener(name: string, listener: unknown): void {
    this.#tab.events.removeEventListener(name, listener)
  }

  override dispatchEvent(event: Event): boolean {
    this.#tab.events.dispatch(event)
    return !event.defaultPrevented
  }

  /** The next leader gets the same write again: same request id, context and value. So `change` does not count twice. */
  async #update(key: KeyInput, change: Change, options: UpdateOptions | undefined, mayBeBlind: boolean): Promise<PutResult> {
    const { plain, wait } = split('update', options, requestOptions.update)
    let first: Promise<PlannedWrite> | undefined
    let requestId: string | undefined
    const decide = async ({ siblings, plan }: UpdateRound): Promise<PlannedWrite> => {
      const value = await change(siblings)
      requestId ??= plan.requestId
      return { ...plan, value }
    }
    const attempt = (): typeof decide => {
      let rounds = 0
      return round => (rounds++ === 0 ? (first ??= decide(round)) : decide(round))
    }
    return this.#tab.calls.run('update', [keyBytes(key), plain, mayBeBlind], { ...wait, attempt, requestId: () => requestId })
  }

  #watch<Item>(
    stream: Stream,
    signal: AbortSignal | undefined,
    read: (reads: EarlyReads) => Promise<Item | undefined>
  ): AsyncIterable<Item> {
    const tab = this.#tab
    tab.calls.mustBeOpen()
    return pulled<Item>(signal, async (push, signal) => {
      const early = await tab.readEarly(read)
      if (early !== undefined) void push(early)
      try {
        await tab.calls.run('stream', [stream], { signal, timeoutMs: Infinity, attempt: () => item => push(item as Item) })
      } catch (error) {
        if (!isStoreError(error) || error.code !== 'ERR_CLOSED') throw error
      }
    })
  }

  async #readEarly<Result>(
    kind: 'get' | 'range',
    options: unknown,
    read: (reads: EarlyReads) => Promise<Result | undefined>
  ): Promise<Result | undefined> {
    const request = checkRequestOptions(this.#tab.options, kind, options)
    const mayBeKept = !mustBeMet(request, 'r') && (await this.#tab.isLoadingSlowly()) && request.signal?.aborted !== true
    return mayBeKept ? this.#tab.readEarly(read) : undefined
  }

  #mirroredRing(): Ring {
    const { rings, status } = this.#tab.mirror
    if (this.#ring?.digest !== status.ringDigest) this.#ring = createRing(rings.next, rings.options)
    return this.#ring
  }

  #unawaited(call: Promise<void>): void {
    call.catch((error: unknown) => this.#tab.report(error))
  }

  /** The tab makes the id, so that it outlives the leader. */
  #nextRequest(): string {
    this.#count = (this.#count + 1) >>> 0
    return numberedRequest(this.replicaId, this.#count)
  }
}

/** Copies the options of a call. The signal stays in this tab, and the leader checks the values. */
function split<Options extends object>(what: string, options: Options | undefined, known: readonly string[]) {
  const reader = new OptionReader(`${what} options`, options, known)
  const timeoutMs = reader.get('timeoutMs')
  const wait = { signal: reader.signal('signal'), timeoutMs: Number.isFinite(timeoutMs) ? Number(timeoutMs) : undefined }
  reader.finish()
  const plain: Record<string, unknown> = {}
  for (const name of reader.names) if (name !== 'signal') plain[name] = reader.get(name)
  return { plain: plain as Options, wait }
}
