/**
 * Supervises a peer from its start until it stops, leaves the ring, or is wiped by `forget`.
 *
 * A *run* is the peer's components on one open storage (`store/engine/driver/run.ts`). If the
 * storage is lost, as when a browser evicts its database, the run ends. The storage is then
 * reopened with exponential backoff, and a new run begins behind the same `Peer`.
 *
 * A peer also ends its run on purpose, by `restart`. It does so to take a new id when a copy of its
 * storage runs under the old one (`new-identity.ts`), and to stop taking writes before its group
 * moves to a new invite link (`freeze.ts`).
 *
 * | phase | means | ends |
 * | --- | --- | --- |
 * | `running` | Calls are served, or wait for a restart. | with a lost storage, a failed reopening, or `forget` |
 * | `storage-lost` | Calls fail, because there is no usable storage. | when the next run has begun |
 * | `stopped` | `stop` was called, in either other phase. | never |
 */
import { backoffMs } from '../../../dynamo/core/backoff.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { TicketSources } from '../../engine/access/ticket-sources.ts'
import type { PeerStatus } from '../../api/status.ts'
import type { Outbox } from '../../sync/outbox/outbox.ts'
import { SyncStates } from '../../sync/outbox/sync-state.ts'
import { depart, heirsOf, type Departure } from '../../engine/cluster/departure.ts'
import type { ForgetResult } from '../../api/device.ts'
import { forgetDevice, type Forgetting, type LeftBehind } from '../../sync/device/forget.ts'
import { Persistence } from '../../sync/device/persistence.ts'
import type { AskParts } from '../../sync/device/tab-parts.ts'
import type { Reads } from '../../sync/requests/reads.ts'
import { Requests } from '../../sync/requests/requests.ts'
import type { RememberedPeer } from '../../engine/disk/storage-state.ts'
import {
  forgottenError,
  isForgotten,
  stoppedError,
  StopReason
} from '../../engine/runtime/stop-reason.ts'
import { reasonOf } from '../../support/text.ts'
import type { Mailboxes } from '../../mailbox/member/mailboxes.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { CachedCopies } from '../../sync/local/cached-copies.ts'
import type { LocalView } from '../../sync/local/local-view.ts'
import type { Watchers } from '../../engine/driver/reporter.ts'
import { whileAdvancing } from '../../engine/runtime/progress.ts'
import { within } from '../../support/wait.ts'
import { statusOf } from '../../engine/cluster/status.ts'
import type { MemberCode } from './member-code.ts'
import type { CheckedForgetting } from '../../engine/input/call-input.ts'
import { holdersOf } from '../../sync/local/unsent.ts'

/** How long requests in flight may make no progress when the peer stops or loses its storage. */
const drainTimeoutMs = 2000
/** Bounds of the exponential backoff for reopening a lost storage. */
const reopenBackoff = { firstMs: 250, longestMs: 10_000 }

/** A run that has just started, with the components and signals by which `Lifecycle` manages it. */
export interface Started {
  readonly run: Run
  readonly view: LocalView
  readonly outbox: Outbox
  readonly reads: Reads
  readonly watchers: Watchers
  /** The code that only a member needs. A client does not load it. */
  readonly memberCode: MemberCode | undefined
  /** Only with the option `mailbox`. */
  readonly mailboxes: Mailboxes | undefined
  /** Releases listeners and timers outside the driver. */
  readonly release: () => void
  /** The secret bytes of the peer's key. A storage that reopens empty gets them again. */
  readonly seed: Uint8Array
  /** The peer ids that this storage had before its present one. */
  readonly formerIds: readonly string[]
  /** Set if the storage was empty at the start, and says whether it was new or emptied. */
  readonly startedEmpty: PeerStatus['startedEmpty']
  /** True for a storage that knows of other members. */
  readonly hasMetOthers: boolean
  /**
   * Resolves when the peer has indexed all keys in its storage, or after `indexWaitMs` at the
   * latest (`start.ts`). So a large storage may still be being indexed when this has resolved.
   */
  readonly indexed: Promise<void>
  /** Resolves when the storage becomes unusable and must be reopened. */
  readonly storageGone: Promise<StoreError>
  /** Resolves when the peer must stop: an invariant is broken, or the user has changed. */
  readonly broken: Promise<StoreError>
  /** Resolves when another process is proven to run with this peer's key. */
  readonly duplicated: Promise<void>
}

/** Lifecycle hooks supplied by the peer's creator. */
interface CreatorHooks {
  readonly ticketSources: TicketSources
  /** Reopens the storage and restarts the peer on it. Uses `remembered` if the storage is empty. */
  restart(remembered: RememberedPeer): Promise<Started>
  /**
   * Starts a temporary peer on each storage that a closed tab has left behind, so that `forget` can
   * deal with those storages too. The peers run until `use` has ended.
   */
  withClosedTabs(use: (left: LeftBehind) => Promise<ForgetResult>): Promise<ForgetResult>
  /** The peer was stopped. */
  ended(): void
}

export class Lifecycle {
  readonly sync: SyncStates = new SyncStates(this)
  readonly persistence = new Persistence(() => this.run)
  readonly stopReason = new StopReason()
  /**
   * A *part* is a component of a tab that keeps unsent work outside the outbox, such as the queue
   * of file uploads. For each tab with parts, this set has the function by which the peer questions
   * them. A sign-out uses it to learn how much of that work would be lost.
   */
  readonly tabsWithParts = new Set<AskParts>()
  /** The peer's id at its start. A later run may have another. */
  readonly firstId: string
  readonly #creator: CreatorHooks
  #started: Started
  #requests: Requests
  #phase: 'running' | 'storage-lost' | 'stopped' = 'running'
  /**
   * The latest replacement of the run, after a storage loss, a restart or an erasure by `forget`.
   * It resolves to true if a new run has begun, and to false if the peer is left without one.
   */
  #replacingRun: Promise<boolean> = Promise.resolve(true)
  /** Is set during a {@link restart}. */
  #restart: PromiseWithResolvers<void> | undefined
  /** Ends the pause between two attempts to reopen the storage. */
  #endBackoff: () => void = () => undefined
  #stopping: Promise<void> | undefined
  #departure: Departure | undefined
  #hasLeft = false
  #isCut = false
  readonly #stopped = new AbortController()
  #forgetting: Promise<ForgetResult> | undefined

  constructor(started: Started, creator: CreatorHooks) {
    this.firstId = started.run.protocol.peerId
    this.#creator = creator
    this.#started = started
    this.#requests = this.#attachRun(started)
    const unsubscribe = started.run.options.gate?.isOpen.subscribe(() => {
      if (this.#phase === 'running') this.#applyNetworkCut()
    })
    if (unsubscribe !== undefined) this.stopped.addEventListener('abort', unsubscribe)
  }

  /** The current run; while the storage is lost, the last one. */
  get run(): Run {
    return this.#started.run
  }

  get requests(): Requests {
    return this.#requests
  }

  get cache(): CachedCopies {
    return this.view.cache
  }

  get view(): LocalView {
    return this.#started.view
  }

  get outbox(): Outbox {
    return this.#started.outbox
  }

  get reads(): Reads {
    return this.#started.reads
  }

  get watchers(): Watchers {
    return this.#started.watchers
  }

  get memberCode(): MemberCode | undefined {
    return this.#started.memberCode
  }

  get mailboxes(): Mailboxes | undefined {
    return this.#started.mailboxes
  }

  get ticketSources(): TicketSources {
    return this.#creator.ticketSources
  }

  get formerIds(): readonly string[] {
    return this.#started.formerIds
  }

  /** What new calls wait for during a {@link restart}. */
  get restarting(): Promise<void> | undefined {
    return this.#restart?.promise
  }

  get isStopped(): boolean {
    return this.#phase === 'stopped'
  }

  /** True once `leave` has handed this peer's copies over. */
  get hasLeft(): boolean {
    return this.#hasLeft
  }

  /** True while the app has cut the network. */
  get isCut(): boolean {
    return this.#isCut
  }

  /** Aborts when the peer begins to stop. */
  get stopped(): AbortSignal {
    return this.#stopped.signal
  }

  /** @throws `ERR_CLOSED`, `ERR_STORE_EVICTED` */
  mustRun(): void {
    if (this.#phase === 'stopped') throw stoppedError()
    if (this.#phase === 'storage-lost') throw storageLostError(this.run.storage.status().location)
  }

  /** Returns a check that throws once the current run has ended. */
  thisRun(): () => void {
    const { run } = this
    this.mustRun()
    return () => {
      this.mustRun()
      if (run !== this.run || this.#restart !== undefined)
        throw storageLostError(run.storage.status().location)
    }
  }

  status(): PeerStatus {
    const status = statusOf(this.run, this.outbox.offlineKeys, {
      phase: this.#phase,
      startedEmpty: this.#started.startedEmpty,
      networkCut: this.#isCut
    })
    return this.mailboxes?.areUnused === false
      ? { ...status, mailboxes: this.mailboxes.statuses, ...this.mailboxes.droppedStatus }
      : status
  }

  /** Disconnects the peer from the network, or reconnects it. That also applies to later runs. */
  cutNetwork(isCut: boolean): void {
    this.mustRun()
    if (isCut === this.#isCut) return
    this.#isCut = isCut
    this.#applyNetworkCut()
    this.run.events.emit('network:cut', { cut: isCut })
  }

  /**
   * The peer is offline while the app has cut its network, or while its *gate* is closed. Only the
   * peer of a group has a gate. The group's owner can replace the invite link, and the gate is open
   * only while this peer's link is known to be the newest.
   */
  #applyNetworkCut(): void {
    const isApart = this.#isCut || this.run.options.gate?.isOpen.snapshot() === false
    this.run.network.cut(isApart)
    this.run.connectivity.cut(isApart)
    // The mailboxes are not cut by a closed gate: they wait for the gate themselves, and are
    // `'checking'` meanwhile.
    this.mailboxes?.cut(this.#isCut)
  }

  async leave(signal: AbortSignal | undefined): Promise<void> {
    this.mustRun()
    if (signal?.aborted === true)
      throw new StoreError('ERR_ABORTED', 'Leaving was given up before it began.', {
        cause: signal.reason
      })
    const heirs = heirsOf(this.run)
    // The application may write again just as the last write is acknowledged.
    while (this.outbox.entries.at.waiting.size > 0) await this.#drainOutbox(signal)
    this.#departure ??= depart(this.run, heirs)
    await this.#departure.left(signal)
    this.#hasLeft = true
    await this.stop()
  }

  /** Waits until the outbox is sent, because a peer that has left can send nothing more. */
  async #drainOutbox(signal: AbortSignal | undefined): Promise<void> {
    await this.sync.sent([signal, this.stopped])
    this.mustRun()
    if (signal?.aborted === true)
      throw new StoreError(
        'ERR_ABORTED',
        'Leaving was given up while unsent writes waited for a server.',
        { cause: signal.reason }
      )
  }

  /**
   * Deletes this peer's data. Calls of `forget` run one at a time. If the call before has deleted
   * the data, this one gets its result. If that call has failed or has only checked, this one tries
   * for itself.
   */
  forget(options: CheckedForgetting): Promise<ForgetResult> {
    const forget = async (): Promise<ForgetResult> => {
      const own = this.forgetting()
      return this.#creator.withClosedTabs(left => forgetDevice(own, left, options))
    }
    const unlessForgotten = async (result: ForgetResult): Promise<ForgetResult> =>
      isForgotten(this.stopReason.live.snapshot()) ? result : forget()
    this.#forgetting = this.#forgetting?.then(unlessForgotten, forget) ?? forget()
    return this.#forgetting
  }

  /** What `forget` needs of the current run. */
  forgetting(): Forgetting {
    return {
      run: this.run,
      outbox: this.outbox,
      sync: this.sync,
      tabsWithParts: this.tabsWithParts,
      mustRun: this.thisRun(),
      leave: () => (this.#departure ??= depart(this.run)).left(undefined),
      end: erase => this.#eraseAndStop(erase)
    }
  }

  /**
   * Ends the run with `erase` as its last write, and stops the peer. If that fails, the peer goes
   * on in a new run, and the error is thrown.
   */
  async #eraseAndStop(erase: () => Promise<void>): Promise<void> {
    const { events, storage } = this.run
    this.#phase = 'storage-lost'
    // The phase above makes new calls fail while the data is erased, although no storage was lost.
    const erased = this.#endRun(
      new StoreError('ERR_CLOSED', 'The request was ended by forget().'),
      erase
    )
    this.#replacingRun = erased.then(
      () => false,
      () => this.#reopen()
    )
    await this.#replacingRun
    // This throws if the erasure has failed.
    await erased
    // `stop` keeps the reason of its first call. A listener of the event may call it too, so it is
    // called here first, with the reason that the data was forgotten.
    const stopping = this.stop(forgottenError())
    events.emit('storage:forgotten', { location: storage.status().location })
    await stopping
  }

  /**
   * Ends the run with `lastWrite` as its last write to the storage, and begins the next run. New
   * calls wait meanwhile. It does nothing if the peer is leaving, restarting already, or not
   * running.
   */
  restart(lastWrite: () => Promise<void>): void {
    const isEnding = this.#departure !== undefined || this.#restart !== undefined
    if (this.#phase !== 'running' || isEnding) return
    this.#restart = Promise.withResolvers()
    // This callback is registered first, so it runs just before the waiting calls go on. No new
    // call can overtake them.
    void this.#restart.promise.then(() => (this.#restart = undefined))
    this.#requests.hurryAll()
    const reason = new StoreError('ERR_ABORTED', 'The peer has restarted. Try again.')
    this.#replacingRun = this.#replaceRun(reason, lastWrite).finally(this.#restart.resolve)
  }

  stop(reason = stoppedError()): Promise<void> {
    this.#stopping ??= this.#stop()
    this.stopReason.set(reason)
    return this.#stopping
  }

  /** Connects a new run to the parts that outlive it, and returns the run's request handler. */
  #attachRun(started: Started): Requests {
    const { run, view, outbox, reads } = started
    outbox.onChange = this.sync.notify
    run.driver.onStepped.add(this.sync.checkSoon)
    run.driver.onStepped.add(this.persistence.stepped)
    const { gate } = run.options
    if (gate !== undefined) run.driver.onStepped.add(() => gate.closeIfExpired())
    run.connectivity.onChange(this.sync.checkSoon)
    outbox.dependents.tabs = this.tabsWithParts
    this.sync.notify()
    this.#handleFaults(started)
    return new Requests({
      run,
      view,
      outbox,
      reads,
      sync: this.sync,
      wrote: this.persistence.wrote,
      mustRun: () => this.mustRun()
    })
  }

  /** Reacts to what can end a run from within: a lost storage, a copied key, or a bug. */
  #handleFaults({ run, storageGone, duplicated, broken }: Started): void {
    const isCurrent = (): boolean => this.#phase === 'running' && this.run === run
    void storageGone.then(async error => {
      if (this.#restart !== undefined) await this.#restart.promise
      if (isCurrent()) this.#replacingRun = this.#recover(error)
    })
    void duplicated.then(async () => {
      if (isCurrent()) await this.memberCode?.resolveDuplicate(this)
    })
    void broken.then(async error => {
      // No call can be answered any more, so none gets the grace period of an ordinary stop.
      const stopping = this.stop(error)
      run.calls.close(error)
      // Whoever calls `stop` hears of a failure to close.
      await stopping.catch(() => undefined)
    })
  }

  /**
   * Recovers from a lost storage. Nothing is served until it reopens. If it is empty then, the peer
   * is the same member with a new replica, which the other owners refill.
   */
  async #recover(error: StoreError): Promise<boolean> {
    this.#phase = 'storage-lost'
    const { events, options } = this.run
    options.logger.warn('the storage is gone', { code: error.code, message: error.message })
    events.emit('storage:lost', { code: error.code, message: error.message })
    return this.#replaceRun(error)
  }

  async #replaceRun(reason: StoreError, lastWrite?: () => Promise<void>): Promise<boolean> {
    const { options } = this.run
    try {
      await this.#endRun(reason, lastWrite)
    } catch (failure) {
      // Failing to close a lost storage is harmless.
      options.logger.warn('the storage could not be closed', { reason: reasonOf(failure) })
    }
    return this.#reopen()
  }

  /**
   * Tries to begin the next run until that works. Resolves to false if the peer is stopped first.
   */
  async #reopen(): Promise<boolean> {
    const { run, seed, outbox } = this.#started
    const { events, options, clock, protocol } = run
    for (let attempt = 1; !this.isStopped; attempt++) {
      try {
        const started = await this.#creator.restart({ seed, view: protocol.members })
        // Say that the storage was emptied, and is lost a second time while other owners refill it.
        // The third run does not start empty, but still lacks data. So the earlier `startedEmpty`
        // is kept.
        this.#started = {
          ...started,
          startedEmpty: started.startedEmpty ?? this.#started.startedEmpty
        }
        this.#requests = this.#attachRun(this.#started)
        this.#reportLostWrites(run, outbox, started)
        this.persistence.reopened()
        if (this.#isCut || options.gate !== undefined) this.#applyNetworkCut()
        if (this.#phase === 'storage-lost') this.#phase = 'running'
        events.emit('storage:reopened', { replicaId: this.run.protocol.replicaId })
        return true
      } catch (failure) {
        options.logger.warn('the storage cannot be opened again yet', { reason: reasonOf(failure) })
        // Calls wait for a restart, but not for a storage that does not open.
        if (this.#phase === 'running') this.#phase = 'storage-lost'
        this.#restart?.resolve()
        await within(clock, backoffMs(attempt, reopenBackoff), done => (this.#endBackoff = done))
      }
    }
    return false
  }

  /**
   * Marks the unsent writes that were lost with the storage as failed. They have left the outbox,
   * so their sync state would otherwise say that they are on the server.
   */
  #reportLostWrites(oldRun: Run, oldOutbox: Outbox, next: Started): void {
    for (const { key } of oldOutbox.entries.undelivered())
      if (next.outbox.entries.ofKey(key).length === 0) this.sync.lost({ key })
    // A full replica acknowledges a write once its own replica has it, so the outbox no longer
    // lists that write. If the storage came back empty before another member had got such writes,
    // they are lost too. Their keys are not known, so the loss is reported for the whole peer.
    if (next.startedEmpty !== undefined && holdersOf(oldRun).hasSelfAcknowledged) this.sync.lost({})
  }

  async #stop(): Promise<void> {
    this.#phase = 'stopped'
    this.#stopped.abort()
    this.sync.stop()
    this.#departure?.close()
    // Each watch is woken, so that it sees the stop and ends.
    for (const changed of [...this.#started.watchers.values()].flatMap(set => [...set])) changed()
    this.#endBackoff()
    this.#started.outbox.isEnding = true
    // Edits in flight may be waiting for the owners, and would fail at the end of the grace period.
    // So when half of that period is over, `hurryAll` ends those waits. The edits are then stored
    // in the outbox, as if the device were offline.
    const cancel = this.run.clock.schedule(drainTimeoutMs / 2, () => this.#requests.hurryAll())
    try {
      const hasRun = await this.#replacingRun
      if (hasRun)
        await this.#endRun(
          new StoreError('ERR_CLOSED', 'The peer was stopped before the request was answered.')
        )
    } finally {
      cancel()
    }
    this.#creator.ended()
  }

  /** Ends the current run. Calls in flight get a grace period, then fail with `reason`. */
  async #endRun(
    reason: StoreError,
    lastWrite = (): Promise<void> => this.#saveMintingId()
  ): Promise<void> {
    this.#departure?.close()
    this.#departure = undefined
    const { run, view, outbox, release } = this.#started
    const { calls, clock, network, protocol, storage } = run
    const progressMs = (): number => Math.max(calls.progressMs, outbox.progressMs)
    await whileAdvancing(clock, drainTimeoutMs, calls.idle(), progressMs)
    if (this.isStopped && this.mailboxes !== undefined)
      await this.mailboxes.flushed(() => outbox.entries.at.waiting.size === 0, drainTimeoutMs)
    const outboxStopped = outbox.stop(reason)
    calls.close(reason)
    release()
    protocol.flushDeferredCopies()
    await network.stop()
    await protocol.stop()
    await outboxStopped
    await view.cache.written()
    try {
      await lastWrite()
    } finally {
      await storage.close()
    }
  }

  /**
   * Saves the id under which this run has numbered its writes in vector clocks (*minted dots*), so
   * that the next run can go on with that id.
   */
  async #saveMintingId(): Promise<void> {
    const { driver, protocol, storage } = this.run
    // After a broken invariant the counters are in doubt, so the next run takes a new id.
    if (driver.isBroken) return
    try {
      await storage.write([protocol.mintingIdRow()])
    } catch {
      // Harmless: the next run mints its dots under a new id.
    }
  }
}

function storageLostError(location: string): StoreError {
  const message = `The storage ${location} is gone, and the peer waits until it can be opened again. Nothing was done; try again later.`
  return new StoreError('ERR_STORE_EVICTED', message, { details: { location } })
}
