/** The public peer object: a facade over requests, membership, events and the lifecycle of its parts. */
import { toMapKey } from '../../core/bytes.ts'
import { StoreError } from '../../core/errors.ts'
import { listPrefix } from '../../core/ring/two-part-key.ts'
import { keyOfRow, rowKey } from '../../protocol/machine/storage-layout.ts'
import { watchName, type Watched } from '../../protocol/requests/watch-server.ts'
import type { RevokeOptions, RevokeResult } from '../api/access.ts'
import { revoke } from '../cluster/revoking.ts'
import type { CodecCollection, CodecCollectionOptions, Collection, CollectionOptions } from '../api/collections.ts'
import type { ContextInput, KeyInput, KeyPart, ValueInput } from '../api/keys.ts'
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
import type { Peer } from '../api/peer.ts'
import type { Presence } from '../api/presence.ts'
import type { SyncScope, SyncState } from '../api/sync.ts'
import type { ChangePlan, EvictOptions, EvictResult, MemberInfo, MembershipChange } from '../api/members.ts'
import { planChange } from '../cluster/change-plan.ts'
import { Collections } from '../collections/collection.ts'
import type { Host } from '../collections/host.ts'
import { presenceOf } from '../collections/presence.ts'
import { nextEditDot } from '../local/edit-dots.ts'
import type { Live } from '../runtime/live.ts'
import { SyncStates } from '../local/sync-state.ts'
import { depart, type Departure } from '../cluster/departure.ts'
import type { BackupSource, ForgetOptions, ForgetResult, ImportOptions, ImportResult } from '../api/device.ts'
import { exportBackup } from '../device/export.ts'
import { forgetDevice, type Forgetting } from '../device/forget.ts'
import { importBackup } from '../device/import.ts'
import { persistAtFirstWrite } from '../device/persistence.ts'
import { evict } from '../cluster/eviction.ts'
import { listedRows } from '../disk/listed-rows.ts'
import { keyBytes, partBytes } from '../input/key-input.ts'
import { OptionReader } from '../input/option-reader.ts'
import { checkJoin, sortAddresses, checkRange } from '../input/options.ts'
import { placement, ringInfo } from '../cluster/peer-view.ts'
import { rememberedJoin, remembersJoin } from '../disk/remembered-join.ts'
import type { RangeReading } from '../requests/ranges.ts'
import type { Reading, Reads } from '../requests/reads.ts'
import { Requests } from '../requests/requests.ts'
import type { RememberedPeer } from '../disk/storage-state.ts'
import { kindOf, reasonOf } from '../runtime/text.ts'
import { mergedReading, versionOfReading, watchChanges, type WatchSubject } from '../watch/watch.ts'
import type { Run } from '../engine/run.ts'
import type { KeptCopies } from '../local/kept-copies.ts'
import type { Watchers } from '../engine/reporter.ts'
import { atMost, within } from '../runtime/wait.ts'
import { keyInfo, membersOf, metricsOf, plannerOf, ringOf, statusOf } from '../cluster/status.ts'

/** Grace period for requests in flight when the peer stops or loses its storage. */
const drainTimeoutMs = 2000
/** Bounds of the exponential backoff for reopening a lost storage. */
const [reopenMsMin, reopenMsMax] = [250, 10_000]

/** A run that has just started, with what only its owner needs. */
export interface Started {
  readonly run: Run
  readonly kept: KeptCopies
  readonly reads: Reads
  readonly watchers: Watchers
  /** Releases listeners and timers outside the driver. */
  readonly release: () => void
  readonly seed: Uint8Array
  readonly startedEmpty: PeerStatus['startedEmpty']
  /** True for a storage that knows of other members. */
  readonly hasMetOthers: boolean
  /** Resolves when all keys in storage are known; a large store is not waited for. */
  readonly indexed: Promise<void>
  /** Resolves when the storage becomes unusable and must be reopened. */
  readonly storageGone: Promise<StoreError>
}

/** Lifecycle hooks supplied by the peer's creator. */
export interface LocalPeerOrigin {
  /** Reopens the storage and restarts the peer on it. Uses `remembered` if the storage is empty. */
  restart(remembered: RememberedPeer): Promise<Started>
  /** The peer was stopped. */
  ended(): void
}

export class LocalPeer extends EventTarget implements Peer {
  readonly #sync = new SyncStates(() => this.#run)
  readonly #host: Host
  readonly #collections: Collections
  readonly #origin: LocalPeerOrigin
  #started: Started
  #requests: Requests
  #phase: 'running' | 'storage-lost' | 'stopped' = 'running'
  /** The restart after a storage loss; resolves to true if the peer is running. */
  #returning: Promise<boolean> = Promise.resolve(true)
  #endPause: () => void = () => undefined
  #stopping: Promise<void> | undefined
  #departure: Departure | undefined
  #isCut = false
  #forgetting: Promise<ForgetResult> | undefined

  constructor(started: Started, origin: LocalPeerOrigin) {
    super()
    started.run.events.target = this
    this.#host = {
      peer: this,
      clock: started.run.clock,
      random: started.run.random,
      update: (key, change, options, mayBeBlind) => this.#requests.update(key, { change, mayBeBlind }, options, true),
      nextDot: (key, seen) => nextEditDot(this.#run, this.replicaId, keyBytes(key), seen)
    }
    this.#collections = new Collections(this.#host)
    this.#origin = origin
    this.#started = started
    this.#requests = this.#begin(started)
  }

  get #run(): Run {
    return this.#started.run
  }

  /** For `tabs/` and `operations/`, which need more than the public calls. */
  static inside(peer: LocalPeer): { readonly parts: Run; readonly requests: Requests } {
    return { parts: peer.#run, requests: peer.#requests }
  }

  get peerId(): string {
    return this.#run.protocol.peerId
  }

  get replicaId(): string {
    return this.#run.protocol.replicaId
  }

  get cluster(): string {
    return this.#run.options.cluster
  }

  range(list: KeyPart, options?: RangeOptions): Promise<RangeResult> {
    return this.#requests.range(list, options)
  }

  get(key: KeyInput, options?: GetOptions): Promise<GetResult> {
    return this.#requests.get(key, options)
  }

  put(key: KeyInput, context: ContextInput, value: ValueInput, options?: PutOptions): Promise<PutResult> {
    return this.#requests.put(key, context, value, options)
  }

  delete(key: KeyInput, context: ContextInput, options?: DeleteOptions): Promise<DeleteResult> {
    return this.#requests.delete(key, context, options)
  }

  update(key: KeyInput, change: UpdateChange, options?: UpdateOptions): Promise<PutResult> {
    return this.#requests.update(key, change, options)
  }

  watch(key: KeyInput, options?: WatchOptions): AsyncIterable<WatchChange> {
    this.#mustRun()
    const bytes = keyBytes(key)
    return this.#watch({ key: bytes, isList: false }, signalOf('watch', options), {
      read: (shown, asked) => this.#requests.peek(bytes, shown?.record, asked),
      kept: () => this.#requests.kept(bytes),
      merged: mergedReading,
      version: versionOfReading,
      change: reading => this.#requests.change(bytes, reading)
    })
  }

  watchRange(list: KeyPart, options?: WatchRangeOptions): AsyncIterable<RangeChange> {
    this.#mustRun()
    const signal = signalOf('watchRange', options, ['from', 'to', 'limit', 'reverse'])
    const range = checkRange(list, options)
    // Throws for a name that leaves no room for an item.
    keyBytes([range.list, Uint8Array.of(0)])
    return this.#watch<RangeReading, RangeChange>({ key: listPrefix(range.list), isList: true }, signal, {
      read: (shown, asked) => this.#requests.peekRange(range, shown, asked),
      kept: () => this.#requests.keptRange(range),
      // The read has merged what was shown, item by item.
      merged: (_shown, read) => read,
      version: ({ items, next }) => JSON.stringify([next === undefined, items.map(({ reading }) => versionOfReading(reading))]),
      change: reading => this.#requests.rangeChange(reading)
    })
  }

  #watch<State extends Pick<Reading, 'from'>, Change>(
    watched: Watched,
    signal: AbortSignal | undefined,
    subject: WatchSubject<State, Change>
  ): AsyncIterable<Change> {
    return watchChanges({
      ...subject,
      signal,
      clock: this.#run.clock,
      isCutOff: () => !this.#run.connectivity.isOnline,
      tombstoneGraceMs: this.#run.protocol.tombstoneGraceMs,
      absences: () => this.#run.protocol.absences,
      subscribe: changed => this.#subscribe(watched, changed),
      follow: () => this.#run.protocol.follow(watched),
      isFollowed: () => this.#run.protocol.isFollowed(watched),
      isStopped: () => this.#phase === 'stopped'
    })
  }

  collection<Value>(name: string, options: CollectionOptions<Value>): Collection<Value>
  collection<Value>(name: string, options: CodecCollectionOptions<Value>): CodecCollection<Value>
  collection<Value>(name: string, options: CollectionOptions<Value> | CodecCollectionOptions<Value>): unknown {
    this.#sync.isOn = true
    return this.#collections.open(name, options)
  }

  presence<State>(room: string): Presence<State> {
    return presenceOf(this.#host, room)
  }

  sync(scope?: SyncScope): Live<SyncState> {
    const reader = new OptionReader('sync scope', scope, ['key', 'list'])
    reader.finish()
    const [key, list] = [reader.get('key'), reader.get('list')]
    const only = key === undefined ? undefined : toMapKey(keyBytes(key))
    const prefix = list === undefined ? '' : toMapKey(listPrefix(partBytes(list)))
    return this.#sync.live(name => name === (only ?? name) && name.startsWith(prefix))
  }

  async *keys(options?: {
    readonly prefix?: KeyInput
    readonly limit?: number
    readonly after?: KeyInput
  }): AsyncGenerator<KeyInfo, void, undefined> {
    this.#mustRun()
    const reader = new OptionReader('keys options', options, ['prefix', 'limit', 'after'])
    const limit = reader.integer('limit', undefined, 1, Number.MAX_SAFE_INTEGER)
    const prefix = isEmpty(reader.get('prefix')) ? new Uint8Array(0) : keyBytes(reader.get('prefix'))
    const after = isEmpty(reader.get('after')) ? undefined : rowKey(keyBytes(reader.get('after')))
    reader.finish()
    const range = { prefix: rowKey(prefix), ...(after === undefined ? {} : { after }), ...(limit === undefined ? {} : { limit }) }
    const { storage, protocol } = this.#run
    const damaged = (key: Uint8Array): void => protocol.damaged(key)
    for await (const { key, value } of listedRows(storage, range, damaged)) yield keyInfo(this.#run, keyOfRow(key), value)
  }

  members(): readonly MemberInfo[] {
    return membersOf(this.#run)
  }

  ring(): RingInfo {
    return ringInfo(ringOf(this.#run))
  }

  place(key: KeyInput): KeyPlacement {
    return placement(ringOf(this.#run), keyBytes(key))
  }

  status(): PeerStatus {
    return statusOf(this.#run, { phase: this.#phase, startedEmpty: this.#started.startedEmpty, networkCut: this.#isCut })
  }

  metrics(): Readonly<Record<string, number>> {
    return metricsOf(this.#run)
  }

  join(addresses: string | readonly string[]): void {
    this.#mustRun()
    const { platform, connectivity, options } = this.#run
    const { usable, problems } = checkJoin(platform, addresses, options)
    for (const problem of problems) options.logger.warn('an address to join by cannot be used', { problem })
    connectivity.join(usable)
    if (remembersJoin(options)) void rememberedJoin(this.#run.storage, [...sortAddresses(platform, options.join).usable, ...usable])
  }

  cutNetwork(isCut: boolean): void {
    this.#mustRun()
    if (typeof isCut !== 'boolean') throw new StoreError('ERR_OPTIONS', `cutNetwork needs true or false, got ${kindOf(isCut)}.`)
    if (isCut === this.#isCut) return
    this.#isCut = isCut
    this.#run.network.cut(isCut)
    this.#run.events.emit('network:cut', { cut: isCut })
  }

  planChange(change: MembershipChange): ChangePlan {
    this.#mustRun()
    return planChange(plannerOf(this.#run), change)
  }

  async evict(peer: string, options?: EvictOptions): Promise<EvictResult> {
    this.#mustRun()
    return evict(this.#run, peer, options)
  }

  async revoke(peer: string, options?: RevokeOptions): Promise<RevokeResult> {
    this.#mustRun()
    return revoke(this.#run, peer, options)
  }

  async renewTicket(): Promise<void> {
    this.#mustRun()
    await this.#run.tickets?.renew()
  }

  async leave(options?: { readonly signal?: AbortSignal | undefined }): Promise<void> {
    this.#mustRun()
    const signal = signalOf('leave', options)
    if (signal?.aborted === true) throw new StoreError('ERR_ABORTED', 'Leaving was given up before it began.', { cause: signal.reason })
    this.#departure ??= depart(this.#run)
    await this.#departure.left(signal)
    await this.stop()
  }

  async *export(): AsyncGenerator<Uint8Array<ArrayBuffer>, void> {
    const mustRun = this.#thisRun()
    for await (const chunk of exportBackup(this.#run, this.#started.kept)) {
      mustRun()
      yield chunk
    }
  }

  async import(backup: BackupSource, options?: ImportOptions): Promise<ImportResult> {
    this.#mustRun()
    return importBackup(this.#run, backup, options)
  }

  /** Calls take turns: one that follows a failure tries again, and one that follows a success gets its result. */
  forget(options?: ForgetOptions): Promise<ForgetResult> {
    const forget = async (): Promise<ForgetResult> => {
      const peer: Forgetting = {
        mustRun: this.#thisRun(),
        leave: () => (this.#departure ??= depart(this.#run)).left(undefined),
        end: erase => this.#endForGood(erase)
      }
      return forgetDevice(this.#run, peer, options)
    }
    this.#forgetting = this.#forgetting?.catch(forget) ?? forget()
    return this.#forgetting
  }

  async #endForGood(erase: () => Promise<void>): Promise<void> {
    const { events, storage } = this.#run
    this.#phase = 'storage-lost'
    const erased = this.#end(new StoreError('ERR_CLOSED', 'The request was ended by forget().'), erase)
    this.#returning = erased.then(
      () => false,
      () => this.#reopen()
    )
    await this.#returning
    await erased
    events.emit('storage:forgotten', { location: storage.status().location })
    await this.stop()
  }

  /** Returns a check that throws once the current run has ended. */
  #thisRun(): () => void {
    const parts = this.#run
    this.#mustRun()
    return () => {
      this.#mustRun()
      if (parts !== this.#run) throw storageLostError(parts.storage.status().location)
    }
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  override addEventListener(name: string, listener: unknown, options?: unknown): void {
    this.#run.events.add(name, listener, options)
  }

  override removeEventListener(name: string, listener: unknown): void {
    this.#run.events.removeEventListener(name, listener)
  }

  override dispatchEvent(event: Event): boolean {
    this.#run.events.dispatch(event)
    return !event.defaultPrevented
  }

  #begin({ run, kept, reads, storageGone }: Started): Requests {
    void storageGone.then(error => {
      if (this.#phase === 'running') this.#returning = this.#return(error)
    })
    return new Requests({ ...run, kept, reads, sync: this.#sync, wrote: persistAtFirstWrite(run), mustRun: () => this.#mustRun() })
  }

  /**
   * Recovers from a lost storage. Nothing is served until it reopens. If it is empty then, the peer is the same member with a new replica,
   * which the other owners refill.
   */
  async #return(error: StoreError): Promise<boolean> {
    this.#phase = 'storage-lost'
    const { events, options } = this.#run
    options.logger.warn('the storage is gone', { code: error.code, message: error.message })
    events.emit('storage:lost', { code: error.code, message: error.message })
    try {
      await this.#end(error)
    } catch (failure) {
      // Failing to close a lost storage is harmless.
      options.logger.warn('the storage could not be closed', { reason: reasonOf(failure) })
    }
    return this.#reopen()
  }

  async #reopen(): Promise<boolean> {
    const { run, seed } = this.#started
    const { events, options, clock, protocol } = run
    for (let waitMs = reopenMsMin; this.#phase === 'storage-lost'; waitMs = Math.min(waitMs * 2, reopenMsMax)) {
      try {
        const started = await this.#origin.restart({ seed, view: protocol.members })
        // A storage may be lost again while it is being refilled, and is not empty then.
        this.#started = { ...started, startedEmpty: started.startedEmpty ?? this.#started.startedEmpty }
        this.#requests = this.#begin(this.#started)
        if (this.#isCut) this.#run.network.cut(true)
        if (this.#phase === 'storage-lost') this.#phase = 'running'
        events.emit('storage:reopened', { replicaId: this.replicaId })
        return true
      } catch (failure) {
        options.logger.warn('the storage cannot be opened again yet', { reason: reasonOf(failure) })
        await within(clock, waitMs, done => (this.#endPause = done))
      }
    }
    return false
  }

  async #stop(): Promise<void> {
    this.#phase = 'stopped'
    this.#sync.stop()
    this.#departure?.close()
    for (const changed of [...this.#started.watchers.values()].flatMap(set => [...set])) changed()
    this.#endPause()
    if (await this.#returning) await this.#end(new StoreError('ERR_CLOSED', 'The peer was stopped before the request was answered.'))
    this.#origin.ended()
  }

  /** Ends the current run. Calls in flight get a grace period, then fail with `reason`. */
  async #end(reason: StoreError, lastWrite = (): Promise<void> => this.#leaveMintingId()): Promise<void> {
    this.#departure?.close()
    this.#departure = undefined
    const { run, kept, release } = this.#started
    const { calls, clock, network, protocol, storage } = run
    await atMost(clock, drainTimeoutMs, calls.idle())
    calls.close(reason)
    release()
    protocol.releaseSpares()
    await network.stop()
    await protocol.stop()
    await kept.written()
    try {
      await lastWrite()
    } finally {
      await storage.close()
    }
  }

  async #leaveMintingId(): Promise<void> {
    const { clock, protocol, storage } = this.#run
    try {
      await storage.write([protocol.mintingIdRow(clock.wallMs())])
    } catch {
      // Harmless: the next run mints its dots under a new id.
    }
  }

  #subscribe(watched: Watched, changed: () => void): () => void {
    const { watchers } = this.#started
    const mapKey = watchName(watched)
    const set = watchers.get(mapKey) ?? new Set()
    watchers.set(mapKey, set)
    set.add(changed)
    return () => {
      if (!set.delete(changed) || set.size > 0) return
      watchers.delete(mapKey)
      this.#run.protocol.unfollow(watched)
    }
  }

  #mustRun(): void {
    if (this.#phase === 'stopped') throw new StoreError('ERR_CLOSED', 'The peer was stopped. Create a new one to go on.')
    if (this.#phase === 'storage-lost') throw storageLostError(this.#run.storage.status().location)
  }
}

function storageLostError(location: string): StoreError {
  const message = `The storage ${location} is gone, and the peer waits until it can be opened again. Nothing was done; try again later.`
  return new StoreError('ERR_STORE_EVICTED', message, { details: { location } })
}

function signalOf(what: string, options: unknown, others: readonly string[] = []): AbortSignal | undefined {
  const reader = new OptionReader(`${what} options`, options, ['signal', ...others])
  const signal = reader.signal('signal')
  reader.finish()
  return signal
}

/** True for a bound that is missing or empty: it limits nothing. */
function isEmpty(value: unknown): boolean {
  return value === undefined || value === '' || (value instanceof Uint8Array && value.length === 0)
}
