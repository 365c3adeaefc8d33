/** The public peer object: a facade over requests, membership, events and the lifecycle of its parts. */
import { toMapKey } from '../../core/bytes.ts'
import { StoreError } from '../../core/errors.ts'
import { isGone } from '../../core/members/member-record.ts'
import { listPrefix } from '../../core/ring/two-part-key.ts'
import { isDeleted, maximalSiblings, recordHash, valueBytes } from '../../core/versions/record.ts'
import { leaveMintingId } from '../../protocol/membership/minting-id.ts'
import { partitionOfKey } from '../../protocol/partition/routing.ts'
import { decodeRow, keyOfRow, rowKey } from '../../protocol/machine/storage-layout.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { watchName, type Watched } from '../../protocol/requests/watch-server.ts'
import type { RevokeOptions, RevokeResult } from '../api/access.ts'
import { mustBeOperator, revoke } from '../cluster/revoking.ts'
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
import { departureOf, type Departure } from '../cluster/departure.ts'
import type { BackupSource, ForgetOptions, ForgetResult, ImportOptions, ImportResult } from '../api/device.ts'
import { exportBackup } from '../device/export.ts'
import { forgetDevice, type Forgetting } from '../device/forget.ts'
import { importBackup } from '../device/import.ts'
import { persistAtFirstWrite } from '../device/persistence.ts'
import { checkEviction } from '../cluster/eviction.ts'
import { listedRows } from '../disk/listed-rows.ts'
import { keyBytes, partBytes } from '../input/key-input.ts'
import { OptionReader } from '../input/option-reader.ts'
import { checkJoin, sortAddresses, checkRange } from '../input/options.ts'
import type { PeerEventEmitter } from '../engine/peer-events.ts'
import { memberInfo, peerState, placement, ringInfo } from '../cluster/peer-view.ts'
import type { JoiningNetwork, Platform } from '../runtime/platform.ts'
import { joinFailures, links } from '../cluster/links.ts'
import { rememberedJoin, remembersJoin } from '../disk/remembered-join.ts'
import type { RangeReading } from '../requests/ranges.ts'
import type { Reading } from '../requests/reads.ts'
import { Requests, type RequestParts } from '../requests/requests.ts'
import type { RememberedPeer } from '../disk/storage-state.ts'
import { kindOf, reasonOf, textOf } from '../runtime/text.ts'
import { mergedReading, versionOfReading, watchChanges, type WatchSubject } from '../watch/watch.ts'
import { misconductOf } from '../cluster/misconduct.ts'

/** Grace period for requests in flight when the peer stops or loses its storage. */
const drainTimeoutMs = 2000
/** Bounds of the exponential backoff for reopening a lost storage. */
const [reopenMsMin, reopenMsMax] = [250, 10_000]

export interface LocalPeerParts extends Omit<RequestParts, 'mustRun' | 'sync' | 'wrote'> {
  readonly platform: Platform
  readonly network: JoiningNetwork
  readonly events: PeerEventEmitter
  /** Callbacks of each key's watchers, called on every change. */
  readonly watchers: Map<string, Set<() => void>>
  /** Releases listeners and timers outside the driver. */
  readonly release: () => void
  readonly seed: Uint8Array
  readonly startedEmpty: PeerStatus['startedEmpty']
  /** Resolves when the storage becomes unusable and must be reopened. */
  readonly storageGone: Promise<StoreError>
}

/** Lifecycle hooks supplied by the peer's creator. */
export interface LocalPeerOrigin {
  /** Reopens the storage and restarts the peer on it. Uses `remembered` if the storage is empty. */
  restart(remembered: RememberedPeer): Promise<LocalPeerParts>
  /** The peer was stopped. */
  ended(): void
}

export class LocalPeer extends EventTarget implements Peer {
  readonly #sync = new SyncStates(() => this.#parts)
  readonly #host: Host
  readonly #collections: Collections
  readonly #origin: LocalPeerOrigin
  #parts: LocalPeerParts
  #requests: Requests
  #phase: 'running' | 'storage-lost' | 'stopped' = 'running'
  /** The restart after a storage loss; resolves to true if the peer is running. */
  #returning: Promise<boolean> = Promise.resolve(true)
  #endPause: () => void = () => undefined
  #stopping: Promise<void> | undefined
  #departure: Departure | undefined
  #isCut = false
  #forgetting: Promise<ForgetResult> | undefined

  constructor(parts: LocalPeerParts, origin: LocalPeerOrigin) {
    super()
    parts.events.target = this
    this.#host = {
      peer: this,
      clock: parts.clock,
      random: parts.random,
      update: (key, change, options, mayBeBlind) => this.#requests.update(key, { change, mayBeBlind }, options, true),
      nextDot: (key, seen) => nextEditDot(this.#parts, this.replicaId, keyBytes(key), seen)
    }
    this.#collections = new Collections(this.#host)
    this.#origin = origin
    this.#parts = parts
    this.#requests = this.#begin(parts)
  }

  /** For `tabs/` and `operations/`, which need more than the public calls. */
  static inside(peer: LocalPeer): { readonly parts: LocalPeerParts; readonly requests: Requests } {
    return { parts: peer.#parts, requests: peer.#requests }
  }

  get peerId(): string {
    return this.#parts.ringPeer.self
  }

  get replicaId(): string {
    return this.#parts.ringPeer.membership.record?.replica ?? '0'.repeat(16)
  }

  get cluster(): string {
    return this.#parts.options.cluster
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
      clock: this.#parts.clock,
      isCutOff: () => !this.#parts.connectivity.isOnline,
      tombstoneGraceMs: this.#parts.ringPeer.time.graceMs,
      absences: () => this.#parts.ringPeer.absence.count,
      subscribe: changed => this.#subscribe(watched, changed),
      follow: () => this.#parts.driver.step(() => this.#parts.ringPeer.watches.follow(watched)),
      isFollowed: () => this.#parts.ringPeer.watches.isFollowed(watched),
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
    const { storage, driver, ringPeer } = this.#parts
    const damaged = (key: Uint8Array): void => driver.step(() => ringPeer.damaged.found([key]))
    for await (const { key, value } of listedRows(storage, range, damaged)) yield this.#keyInfo(keyOfRow(key), value)
  }

  members(): readonly MemberInfo[] {
    const { ringPeer, network } = this.#parts
    const connections = network.connections()
    return ringPeer.view.all().map(record => memberInfo(ringPeer, record, connections))
  }

  ring(): RingInfo {
    return ringInfo(this.#parts.ringPeer.ring())
  }

  place(key: KeyInput): KeyPlacement {
    return placement(this.#parts.ringPeer.ring(), keyBytes(key))
  }

  status(): PeerStatus {
    const { ringPeer, network, storage, options, connectivity } = this.#parts
    return {
      peerId: ringPeer.self,
      replicaId: this.replicaId,
      cluster: options.cluster,
      state: this.#phase === 'running' ? peerState(ringPeer, connectivity) : this.#phase,
      refusal: connectivity.refusal,
      ticket: this.#parts.tickets?.info,
      addresses: network.addresses(),
      connections: network.connections(),
      links: links(ringPeer, network),
      joinFailures: joinFailures(connectivity.addresses, network),
      storage: storage.status(),
      keys: ringPeer.index.keys,
      hints: ringPeer.hints.waiting(),
      ringDigest: ringPeer.ring().digest,
      warnings: ringPeer.ring().warnings,
      moves: ringPeer.moves.progress,
      backgroundRecordsPerSecond: ringPeer.admission.recordsPerSecond,
      members: ringPeer.view.all().filter(({ status }) => !isGone(status)).length,
      misconduct: ringPeer.witness.reports.map(misconductOf),
      settling: ringPeer.settling.isUnderWay,
      startedEmpty: this.#parts.startedEmpty,
      networkCut: this.#isCut
    }
  }

  metrics(): Readonly<Record<string, number>> {
    const { metrics, ringPeer } = this.#parts
    metrics.gauge('background.recordsPerSecond', ringPeer.admission.recordsPerSecond)
    return metrics.snapshot()
  }

  join(addresses: string | readonly string[]): void {
    this.#mustRun()
    const { platform, connectivity, options } = this.#parts
    const { usable, problems } = checkJoin(platform, addresses, options)
    for (const problem of problems) options.logger.warn('an address to join by cannot be used', { problem })
    connectivity.join(usable)
    if (remembersJoin(options)) void rememberedJoin(this.#parts.storage, [...sortAddresses(platform, options.join).usable, ...usable])
  }

  cutNetwork(isCut: boolean): void {
    this.#mustRun()
    if (typeof isCut !== 'boolean') throw new StoreError('ERR_OPTIONS', `cutNetwork needs true or false, got ${kindOf(isCut)}.`)
    if (isCut === this.#isCut) return
    this.#isCut = isCut
    this.#parts.network.cut(isCut)
    this.#parts.events.emit('network:cut', { cut: isCut })
  }

  planChange(change: MembershipChange): ChangePlan {
    this.#mustRun()
    const { ringPeer, storage, options } = this.#parts
    return planChange({ ringPeer, cluster: options.cluster, bytes: storage.status().bytes }, change)
  }

  async evict(peer: string, options?: EvictOptions): Promise<EvictResult> {
    this.#mustRun()
    const { calls, driver, ringPeer } = this.#parts
    mustBeOperator(ringPeer, 'evict')
    const { member, signal } = checkEviction(ringPeer, peer, options)
    const { peerId } = member
    if (isGone(member.status)) return { peerId, changed: false }
    await calls.run({ kind: 'other', signal, bytes: 0, timeoutMs: Number.POSITIVE_INFINITY }, (call, failed) =>
      driver.begin(
        () => ringPeer.membership.evict(peerId, () => ringPeer.io.emit({ kind: 'settle', call, outcome: { kind: 'evict' } })),
        failed
      )
    )
    return { peerId, changed: true }
  }

  async revoke(peer: string, options?: RevokeOptions): Promise<RevokeResult> {
    this.#mustRun()
    return revoke(this.#parts, peer, options)
  }

  async renewTicket(): Promise<void> {
    this.#mustRun()
    await this.#parts.tickets?.renew()
  }

  async leave(options?: { readonly signal?: AbortSignal | undefined }): Promise<void> {
    this.#mustRun()
    const signal = signalOf('leave', options)
    if (signal?.aborted === true) throw new StoreError('ERR_ABORTED', 'Leaving was given up before it began.', { cause: signal.reason })
    this.#departure ??= this.#depart()
    await this.#departure.left(signal)
    await this.stop()
  }

  async *export(): AsyncGenerator<Uint8Array<ArrayBuffer>, void> {
    const mustRun = this.#thisRun()
    for await (const chunk of exportBackup(this.#parts)) {
      mustRun()
      yield chunk
    }
  }

  async import(backup: BackupSource, options?: ImportOptions): Promise<ImportResult> {
    this.#mustRun()
    return importBackup(this.#parts, backup, options)
  }

  /** Calls take turns: one that follows a failure tries again, and one that follows a success gets its result. */
  forget(options?: ForgetOptions): Promise<ForgetResult> {
    const forget = async (): Promise<ForgetResult> => {
      const peer: Forgetting = {
        mustRun: this.#thisRun(),
        leave: () => (this.#departure ??= this.#depart()).left(undefined),
        end: erase => this.#endForGood(erase)
      }
      return forgetDevice(this.#parts, peer, options)
    }
    this.#forgetting = this.#forgetting?.catch(forget) ?? forget()
    return this.#forgetting
  }

  async #endForGood(erase: () => Promise<void>): Promise<void> {
    const { events, storage } = this.#parts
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
    const parts = this.#parts
    this.#mustRun()
    return () => {
      this.#mustRun()
      if (parts !== this.#parts) throw storageLostError(parts.storage.status().location)
    }
  }

  #depart(): Departure {
    const { driver, events, options, ringPeer } = this.#parts
    const isWaitedFor = (peer: PeerId): boolean => peer !== ringPeer.self && ringPeer.isDurable(peer) && !ringPeer.isReachable(peer)
    const peers = ringPeer.ring().members.flatMap(({ peerId }) => (isWaitedFor(peerId) ? [peerId] : []))
    // A client has nothing to hand over.
    if (peers.length > 0 && options.weight > 0)
      options.logger.warn('leaving waits for members that do not answer: start them, or evict those that are gone for good', { peers })
    return departureOf(events, failed => driver.begin(() => ringPeer.departure.begin(), failed))
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  override addEventListener(name: string, listener: unknown, options?: unknown): void {
    this.#parts.events.add(name, listener, options)
  }

  override removeEventListener(name: string, listener: unknown): void {
    this.#parts.events.removeEventListener(name, listener)
  }

  override dispatchEvent(event: Event): boolean {
    this.#parts.events.dispatch(event)
    return !event.defaultPrevented
  }

  #begin(parts: LocalPeerParts): Requests {
    void parts.storageGone.then(error => {
      if (this.#phase === 'running') this.#returning = this.#return(error)
    })
    return new Requests({ ...parts, sync: this.#sync, wrote: persistAtFirstWrite(parts), mustRun: () => this.#mustRun() })
  }

  /**
   * Recovers from a lost storage. Nothing is served until it reopens. If it is empty then, the peer is the same member with a new replica,
   * which the other owners refill.
   */
  async #return(error: StoreError): Promise<boolean> {
    this.#phase = 'storage-lost'
    const { events, options } = this.#parts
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
    const { events, options, clock, ringPeer, seed } = this.#parts
    for (let waitMs = reopenMsMin; this.#phase === 'storage-lost'; waitMs = Math.min(waitMs * 2, reopenMsMax)) {
      try {
        const parts = await this.#origin.restart({ seed, view: ringPeer.view })
        // A storage may be lost again while it is being refilled, and is not empty then.
        this.#parts = { ...parts, startedEmpty: parts.startedEmpty ?? this.#parts.startedEmpty }
        this.#requests = this.#begin(this.#parts)
        if (this.#isCut) this.#parts.network.cut(true)
        if (this.#phase === 'storage-lost') this.#phase = 'running'
        events.emit('storage:reopened', { replicaId: this.replicaId })
        return true
      } catch (failure) {
        options.logger.warn('the storage cannot be opened again yet', { reason: reasonOf(failure) })
        await new Promise<void>(resolve => {
          const cancel = clock.schedule(waitMs, resolve)
          this.#endPause = () => {
            cancel()
            resolve()
          }
        })
      }
    }
    return false
  }

  async #stop(): Promise<void> {
    this.#phase = 'stopped'
    this.#sync.stop()
    this.#departure?.close()
    for (const changed of [...this.#parts.watchers.values()].flatMap(set => [...set])) changed()
    this.#endPause()
    if (await this.#returning) await this.#end(new StoreError('ERR_CLOSED', 'The peer was stopped before the request was answered.'))
    this.#origin.ended()
  }

  /** Ends the current run. Calls in flight get a grace period, then fail with `reason`. */
  async #end(reason: StoreError, lastWrite = (): Promise<void> => this.#leaveMintingId()): Promise<void> {
    this.#departure?.close()
    this.#departure = undefined
    const { calls, clock, driver, kept, network, release, ringPeer, storage } = this.#parts
    await new Promise<void>(resolve => {
      const cancel = clock.schedule(drainTimeoutMs, resolve)
      void calls.idle().then(() => {
        cancel()
        resolve()
      })
    })
    calls.close(reason)
    release()
    driver.step(() => ringPeer.spares.releaseAll())
    await network.stop()
    driver.step(() => ringPeer.index.sums.rest())
    await driver.stop()
    await kept.written()
    try {
      await lastWrite()
    } finally {
      await storage.close()
    }
  }

  async #leaveMintingId(): Promise<void> {
    const { clock, ringPeer, storage } = this.#parts
    try {
      await storage.write([
        leaveMintingId({ mintingId: ringPeer.operations.mintingId, member: ringPeer.membership.record }, clock.wallMs())
      ])
    } catch {
      // Harmless: the next run mints its dots under a new id.
    }
  }

  #keyInfo(key: Uint8Array, value: Uint8Array): KeyInfo {
    const { record } = decodeRow(value)
    const { ringPeer } = this.#parts
    const ring = ringPeer.ring()
    return {
      key: key.slice(),
      text: textOf(key),
      siblings: maximalSiblings(record).length,
      bytes: valueBytes(record),
      owned: ring.isOwner(ringPeer.self, partitionOfKey(ring, key)),
      deleted: isDeleted(record),
      hash: recordHash(record)
    }
  }

  #subscribe(watched: Watched, changed: () => void): () => void {
    const { watchers } = this.#parts
    const mapKey = watchName(watched)
    const set = watchers.get(mapKey) ?? new Set()
    watchers.set(mapKey, set)
    set.add(changed)
    return () => {
      if (!set.delete(changed) || set.size > 0) return
      watchers.delete(mapKey)
      this.#parts.ringPeer.watches.unfollow(watched)
    }
  }

  #mustRun(): void {
    if (this.#phase === 'stopped') throw new StoreError('ERR_CLOSED', 'The peer was stopped. Create a new one to go on.')
    if (this.#phase === 'storage-lost') throw storageLostError(this.#parts.storage.status().location)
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
