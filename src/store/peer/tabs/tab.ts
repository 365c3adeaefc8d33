/**
 * One tab's use of the peer that all tabs share, from `createPeer` to `stop`. The *leader* is the
 * tab that runs that peer, whose code is the *engine*. A tab goes through these steps:
 *
 * 1. It enters the leader election (`election.ts`), whose events this class handles.
 * 2. Until it first reaches a leader, it is *early*: it reads straight from the database
 *    (`early-reads.ts`), or, if the device has none yet (a *first visit*), from the group's mailbox
 *    (`first-visit.ts`).
 * 3. If it wins, it loads the engine and starts the peer (`#lead`).
 * 4. It gets a *route* to each new leader, itself included, and repeats its unanswered calls over
 *    that route (`#onRouteChanged`, `open-calls.ts`).
 * 5. It stops, after a grace period for those calls.
 *
 * In this file, a *link* is a group's invite link. A new link gives the peer new options, so a
 * leader has to start the peer again. Only the type `EngineLink` is something else: the channel to
 * the running peer.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { assert, isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Origin } from '../../../dynamo/ports/origin.ts'
import type { Random } from '../../../dynamo/ports/random.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { startWaitMs } from '../../engine/access/ticket-timeout.ts'
import type { RefusedWrite } from '../../api/sync.ts'
import type { CheckedPeerOptions } from '../../engine/input/options.ts'
import { PeerEventEmitter } from '../../engine/driver/peer-events.ts'
import { pause } from '../../support/pause.ts'
import type { StoredRows } from '../../sync/local/stored-view.ts'
import { refusedWrites } from '../../sync/outbox/refused-writes.ts'
import type { Live } from '../../support/live.ts'
import {
  forgottenError,
  stoppedError,
  StopReason,
  type Stopped
} from '../../engine/runtime/stop-reason.ts'
import { EarlyReads, type EarlyDependencies } from './early-reads.ts'
import { Election, otherOptions, type Candidate, type TermEvents } from './election.ts'
import type { FirstVisit } from './first-visit.ts'
import { FollowedSync } from './followed-sync.ts'
import { HeadStart } from './head-start.ts'
import { readLastRun } from './last-run.ts'
import type { Leader, Term } from './leader.ts'
import { tickMs, type Route, type PeerStateCopy } from './route.ts'
import { leaderWaitMs, noTab, OpenCalls } from './open-calls.ts'
import { offerTickets } from './ticket-offer.ts'
import { observedClock, whileAdvancing } from '../../engine/runtime/progress.ts'
import { atMost } from '../../support/wait.ts'
import type { EngineLink, Relinking } from '../service/engine-link.ts'
import type { PeerOptions } from '../../api/options.ts'

/** How long `stop` waits for calls that make no progress. */
const drainMs = 2000
/** How long a read waits for the peer's code before it answers from the database. */
const loadWaitMs = 250
/**
 * The pause before a start repeats its `join` call to a leader that is reopening a lost storage.
 */
const reopenWaitMs = 100

type StartLeader = (term: Term) => Promise<Leader>

export type LoadFirstVisit = () => Promise<{
  readonly beginFirstVisit: (tab: Tab) => FirstVisit
}>

/** What a tab needs in order to run the peer under one link of its group. */
export interface LinkSetup {
  readonly options: CheckedPeerOptions
  readonly load: TabPlatform['load']
  /**
   * The clusters of the links that the group has left. A leader that still runs one of them is
   * about to move to the new link too, so this tab waits for it.
   */
  readonly formerClusters: readonly string[]
}

/** Only for the peer of a group that the device has stored, and whose link may change. */
interface GroupLinks extends Pick<LinkSetup, 'formerClusters'> {
  setupOf(options: PeerOptions): LinkSetup
  /**
   * Makes all tabs read the group's stored record again, in case the group has a new link
   * (`checkLink` in `../../support/link-change.ts`).
   */
  check(): Promise<void>
}

export interface TabPlatform {
  /** Name of the database and of its lock. */
  readonly name: string
  readonly version: string
  readonly origin: Origin
  readonly clock: Clock
  readonly random: Random
  readonly rows: StoredRows
  readonly links?: GroupLinks | undefined
  readonly loadOutbox: EarlyDependencies['loadOutbox']
  /**
   * Fetches the code of the peer. `undefined` in a service worker, which the browser ends too often
   * to run one.
   */
  readonly load: (() => Promise<StartLeader>) | undefined
  /**
   * True if `load` probably needs no download. The tab then shows its first rows before it calls
   * `load`, because running the script would delay them. A download begins at once, since a first
   * visit has nothing to show without it.
   */
  readonly hasScriptsAtHand?: boolean
  /** Fetches the code that shows a first visit's rows. `undefined` without a mailbox. */
  readonly loadFirstVisit?: LoadFirstVisit | undefined
  /** Asks the browser to keep the site's data. `undefined` in a worker, which cannot ask. */
  readonly persist?: (() => Promise<void>) | undefined
  /**
   * Reports when the user hides the page, or begins to leave or reload it, and it can still write.
   * Returns a function that unsubscribes.
   */
  readonly onLeaving?: (leaving: () => void) => () => void
  /**
   * Reports when the page is frozen or left, and when it is back. Returns a function that ends the
   * platform.
   */
  onLifecycle(away: () => void, back: () => void): () => void
}

export class Tab implements Relinking {
  readonly id: string
  readonly calls: OpenCalls
  /**
   * The clock for the code behind this tab's calls. Long work may keep this tab's timers from
   * firing, but it reads the clock. So each read counts as a sign of life, and the election sends a
   * heartbeat if one is overdue.
   */
  readonly clock: Clock
  readonly events = new PeerEventEmitter()
  /** Holds the engine's start back while the page makes its first reads, so that it draws first. */
  readonly headStart: HeadStart
  readonly sync = new FollowedSync()
  readonly platform: TabPlatform
  /** Called when this tab has moved to a new link. */
  readonly listeners: Set<() => void> = new Set()
  options: CheckedPeerOptions
  /** Addresses that this tab wants every leader to join by. */
  join: readonly string[]
  readonly #election: Election
  /** Settles `start`. */
  readonly #ready = Promise.withResolvers<void>()
  /** The options and the engine's loader for the current link. */
  #setup: LinkSetup
  /** The setup with which this tab has last started the peer. */
  #lastStartedSetup: LinkSetup | undefined
  /** Is set if this tab is about to stop because its group has a new link. */
  #movedReason: StoreError | undefined
  /**
   * The startup cache is the peer's last state, from which a tab answers while it is early
   * (`last-run.ts`). It is valid only under this name, which is a hash of the library's version and
   * of the options at the tab's start. The next page finds the cache only if it arrives at the same
   * name. So for a group the hash leaves the options out: they change with each new link, while the
   * group's rows stay the same.
   */
  readonly #startupCacheName: string
  readonly #endPlatform: () => void
  readonly #stopReason = new StopReason()
  /**
   * Where `stateCopy`, this tab's copy of the peer's state, comes from: the route to the leader, or
   * before that the stored state of the last run.
   */
  #stateSource: { readonly stateCopy: PeerStateCopy } | undefined
  /** Resolves when this tab first reaches a leader. */
  readonly #firstRoute = Promise.withResolvers<undefined>()
  #earlyReads: Promise<EarlyReads | undefined> | undefined
  /**
   * Is set on a first visit, until this tab first reaches the peer. The peer's identity is not
   * stored yet during that time.
   */
  #firstVisit: FirstVisit | undefined
  /**
   * Loads the code for a first visit. It is cleared once that code is of no use any more, because
   * the peer is starting or the link has changed.
   */
  #loadFirstVisit: LoadFirstVisit | undefined
  #engineLoading: Promise<StartLeader> | undefined
  /** True from a change of the link until this tab reaches a leader again. */
  #isBetweenLinks = false
  /**
   * Resolves to true if the peer's code has not arrived within `loadWaitMs`, and otherwise to
   * false.
   */
  readonly #isEngineSlow = Promise.withResolvers<boolean>()
  #cancelSlowLoadTimer: (() => void) | undefined
  /** Aborts when the leader that this tab follows is gone. */
  #leaderSubscription: AbortController | undefined
  #refusedWrites: Live<readonly RefusedWrite[]> | undefined
  #hasReachedLeader = false
  /** Only in a service worker: the ticks for which it has waited for its first leader. */
  #leaderlessTicks = 0
  #stopping: Promise<void> | undefined

  constructor(platform: TabPlatform, options: CheckedPeerOptions) {
    this.id = toHex(platform.random.bytes(8))
    this.platform = platform
    this.headStart = new HeadStart(platform.clock)
    this.calls = new OpenCalls(platform.clock)
    this.options = options
    this.join = options.join
    this.#loadFirstVisit = platform.loadFirstVisit
    const { load, links } = platform
    this.#startupCacheName = digest([platform.version, links === undefined ? options : 'a group'])
    this.#setup = { options, load, formerClusters: links?.formerClusters ?? [] }
    this.#election = new Election({
      ...platform,
      identity: () => identityOf(this.#setup.options),
      mismatched: cluster => void this.#onOtherOptions(cluster),
      lead: load && (term => this.#lead(term)),
      routeChanged: route => this.#onRouteChanged(route),
      starting: () => void (this.#earlyReads ??= this.#startEarly()),
      advanced: () => this.calls.leaderAdvanced(),
      waited: () => this.#onLeaderlessTick(),
      failed: error => void this.#onStartFailed(error),
      refused: error => this.#stopWithError(error),
      ended: isForgotten => void (isForgotten ? this.forgotten() : this.stop())
    })
    this.clock = observedClock(platform.clock, this.#election.running)
    this.#endPlatform = platform.onLifecycle(
      () => this.#election.withdraw(),
      () => this.#election.enter()
    )
  }

  /** Resolves when there is a copy of the peer's state: the leader's, or that of the last run. */
  start(): Promise<void> {
    const { ticket } = this.options
    // The tab offers its `ticket` function to the leader. That is its first call, so it reaches
    // each leader before any `renewTicket` of this tab does.
    if (typeof ticket === 'function') this.unawaited(offerTickets(this, ticket))
    this.#election.enter()
    this.#startSlowLoadTimer()
    return this.#ready.promise
  }

  /** This tab's copy of the peer's state. It exists once `start` has resolved. */
  get stateCopy(): PeerStateCopy {
    return this.#stateSource?.stateCopy as PeerStateCopy
  }

  /** The channel to the peer while this tab leads, and `undefined` in a follower. */
  get direct(): EngineLink | undefined {
    return this.#election.leader?.engineLink
  }

  get stopped(): Stopped {
    return this.#stopReason.live
  }

  /** True from the first call of `stop` on. */
  get isStopped(): boolean {
    return this.#stopping !== undefined
  }

  /** True until this tab first reaches the peer. */
  get isEarly(): boolean {
    return !this.#hasReachedLeader && !this.isStopped
  }

  /**
   * Follows the refused writes. Each new leader first sends all of them, so none is missed in a
   * takeover.
   */
  refusedWrites(): Live<readonly RefusedWrite[]> {
    return (this.#refusedWrites ??= refusedWrites({
      follow: back => this.calls.run('refused', [], { attempt: () => back }),
      decide: (id, decision) => this.calls.run('decideRefused', [id, decision])
    }))
  }

  /** Reads from the database; `undefined` if the peer has to answer. */
  async readEarly<Result>(
    read: (reads: EarlyReads) => Promise<Result | undefined>
  ): Promise<Result | undefined> {
    const reads = this.isEarly ? await this.#earlyReads : undefined
    // The read may have to wait for a script. If this tab reaches the peer meanwhile, the race
    // gives `undefined`, and the caller asks the peer instead.
    return reads && Promise.race([this.headStart.during(read(reads)), this.#firstRoute.promise])
  }

  /**
   * Resolves to true if the engine's script is slow to arrive, so that a `get` should answer from
   * the database. If the script is quick, the read had better wait for it and ask the owners.
   */
  isLoadingSlowly(): Promise<boolean> {
    this.headStart.end()
    return this.#isEngineSlow.promise
  }

  /** Reports the failure of a call that nobody awaits. */
  unawaited(call: Promise<unknown>): void {
    call.catch((error: unknown) => this.#report(error))
  }

  #report(error: unknown): void {
    if (!isStoreError(error) || error.code === 'ERR_ABORTED' || this.isStopped) return
    this.options.logger.warn(error.message, { code: error.code })
    this.events.emit('error', { code: error.code, message: error.message, outcome: error.outcome })
  }

  /** The group has a new link, and this tab goes on under it. */
  follow(options: PeerOptions): void {
    this.#relink(options)
    this.options = { ...this.#setup.options, hooks: this.options.hooks }
    for (const listener of this.listeners) listener()
  }

  /**
   * The group has a new link, under which this tab only finishes its open calls before it stops.
   */
  finishUnder(options: PeerOptions): void {
    this.#movedReason = new StoreError('ERR_CLOSED', 'The group has a new link. Open it again.')
    this.#relink(options)
  }

  #relink(options: PeerOptions): void {
    const { links } = this.platform
    assert(links !== undefined, 'a peer outside a group gets a new link')
    this.#setup = links.setupOf(options)
    this.#engineLoading = this.#loadFirstVisit = undefined
    this.#isBetweenLinks = true
    if (this.#stateSource === undefined) this.headStart.end()
    this.#election.linkChanged()
  }

  /**
   * Loads the peer's code and starts the peer, after this tab has won the election. If the group
   * gets a new link meanwhile, the loop begins again with that link's setup.
   */
  async #lead(term: TermEvents): Promise<Leader> {
    const { platform } = this
    if (this.#loadFirstVisit !== undefined)
      await this.headStart.atMost(this.#showFirstVisit(this.#loadFirstVisit))
    // The first rows are drawn before the engine's script takes the main thread. That delay does
    // not count as slow loading.
    const drawsRowsFirst = platform.hasScriptsAtHand === true || this.#firstVisit !== undefined
    if (drawsRowsFirst) {
      this.#cancelSlowLoadTimer?.()
      await this.headStart.wait()
      this.#startSlowLoadTimer()
    }
    for (;;) {
      const setup = this.#setup
      const lead = await this.#loadEngine()
      await this.headStart.wait()
      this.#loadFirstVisit = undefined
      if (this.#storedState !== undefined) await this.#mustNotBeForgotten()
      // A returning page often hears of a new link just now, and then starts only that link's peer.
      if (setup !== this.#setup) continue
      this.#lastStartedSetup = setup
      return lead({
        ...term,
        origin: platform.origin,
        isTakeover: this.#hasReachedLeader,
        tabId: this.id,
        runName: this.#startupCacheName,
        handover: this.#firstVisit?.handOver(setup.options.cluster)
      })
    }
  }

  /**
   * The leader has other options than this tab. In a group, one of the two may not have heard of a
   * new link yet, so all tabs read the group's record again before this tab gives up.
   */
  async #onOtherOptions(cluster: string): Promise<void> {
    const setup = this.#setup
    if (this.platform.links !== undefined) await this.platform.links.check()
    if (setup === this.#setup && !setup.formerClusters.includes(cluster))
      this.#stopWithError(otherOptions())
  }

  stop(reason: StoreError = this.#movedReason ?? stoppedError()): Promise<void> {
    this.#stopping ??= this.#stop(reason)
    this.#stopReason.set(reason)
    return this.#stopping
  }

  /** The peer's data is deleted, so this tab stops. */
  forgotten(): Promise<void> {
    const wasRunning = !this.isStopped
    const stopping = this.stop(forgottenError())
    if (wasRunning) this.events.emit('storage:forgotten', { location: this.platform.name })
    return stopping
  }

  /**
   * Stops this tab if its database is gone. Say that Ada signs out in one tab, which calls
   * `forget`, while this tab is frozen or in the back-forward cache and hears nothing. When it
   * wakes and becomes the leader, it must not create her database again.
   */
  async #mustNotBeForgotten(): Promise<void> {
    if (await this.#mayBeStored()) return
    void this.forgotten()
    throw forgottenError()
  }

  /** False only if the database certainly holds no peer. A read that fails counts as true. */
  #mayBeStored(): Promise<boolean> {
    return this.platform.rows.read([metaKey('seed'), metaKey('cluster')]).then(
      rows => rows.some(Boolean),
      () => true
    )
  }

  /**
   * This tab's copy of the peer's state, if that peer is known to have a database. On a first visit
   * it has none yet.
   */
  get #storedState(): PeerStateCopy | undefined {
    return this.#firstVisit === undefined ? this.#stateSource?.stateCopy : undefined
  }

  /** Begins to read the group's mailbox, if the device has no database yet. */
  async #showFirstVisit(load: LoadFirstVisit): Promise<void> {
    // Without this script, the page only has to wait for the peer.
    const loading = load().catch(() => undefined)
    const code = (await this.#mayBeStored()) ? undefined : await loading
    if (code === undefined || this.#loadFirstVisit === undefined || !this.isEarly) return
    this.#firstVisit ??= code.beginFirstVisit(this)
    this.#earlyReads = this.headStart
      .during(this.#firstVisit.reads)
      .then(reads => this.#useEarlyReads(reads))
  }

  async #stop(reason: StoreError): Promise<void> {
    this.#firstVisit?.handOver()
    this.headStart.end()
    this.#isEngineSlow.resolve(false)
    const { calls, platform } = this
    const drained = whileAdvancing(
      platform.clock,
      // An edit of a first visit has to wait for the download of the engine.
      this.#firstVisit || this.#isBetweenLinks ? leaderWaitMs : drainMs,
      calls.drain(reason),
      () => calls.progressMs
    )
    // After a change of the link, no leader runs the new link yet. This tab may have to become that
    // leader in order to finish its open calls. But once `#election.stop` is called, the tab no
    // longer asks for the leader's lock. So in this case the calls are awaited first.
    if (this.#isBetweenLinks) await drained
    await this.#election.stop(drained.then(() => this.calls.close(reason)))
    this.#endPlatform()
    this.#ready.reject(reason)
  }

  #startSlowLoadTimer(): void {
    this.#cancelSlowLoadTimer = this.platform.clock.schedule(loadWaitMs, () =>
      this.#isEngineSlow.resolve(true)
    )
  }

  #loadEngine(): Promise<StartLeader> {
    const { load } = this.#setup
    assert(load !== undefined, 'a service worker loads the peer')
    this.#engineLoading ??= load()
    this.#engineLoading.then(
      () => this.#isEngineSlow.resolve(false),
      () => (this.#engineLoading = undefined)
    )
    return this.#engineLoading
  }

  /** Called with the route to each new leader, and with `undefined` when the leader is gone. */
  #onRouteChanged(route: Route | undefined): void {
    const before = this.#stateSource?.stateCopy
    if (route !== undefined && this.#leadsToAnotherPeer(route)) return void this.forgotten()
    // Between two leaders the tab keeps a snapshot, because the live state of the last leader would
    // soon say 'stopped'.
    this.#stateSource = route ?? (before && { stateCopy: { ...before } })
    // If the last leader was told to cut its network, and this tab takes over, it cuts its own too.
    if (route !== undefined && before?.status.networkCut === true)
      this.direct?.call('cutNetwork', {}, true)
    this.#leaderSubscription?.abort()
    // This tab has become the leader. It drops its copy of the last leader's `peer.sync()` states
    // before it repeats its calls. Otherwise a write that the last leader reported as 'saving'
    // would still show that state after its repeated call has been answered.
    if (this.direct !== undefined) this.sync.forget()
    this.calls.setRoute(route)
    if (route !== undefined) this.#onLeaderReached(route, before !== undefined)
  }

  /**
   * True if this tab's user has signed out, and the next user has started a new peer. That peer
   * must not get this tab's calls.
   */
  #leadsToAnotherPeer({ stateCopy }: Route): boolean {
    return !isSamePeer(stateCopy, this.#storedState ?? stateCopy)
  }

  /**
   * Ends the early phase, joins through the new leader, and lets `start` resolve. `hadState` says
   * that this tab had a copy of the peer's state before, so that the page may show something.
   */
  #onLeaderReached(route: Route, hadState: boolean): void {
    this.#isBetweenLinks = false
    if (this.direct === undefined) this.#followLeader()
    if (!this.#hasReachedLeader) this.#onFirstRoute()
    this.#hasReachedLeader = true
    // These fields may hold a whole mailbox in memory, so they are released.
    this.#firstVisit = this.#earlyReads = this.#loadFirstVisit = undefined
    this.headStart.end()
    this.#firstRoute.resolve(undefined)
    this.#isEngineSlow.resolve(false)
    Promise.all([this.#join(), this.#tryTicket()]).then(
      () => this.#ready.resolve(),
      (error: unknown) => {
        // The join has failed. A tab that already had a state to show keeps running. Any other tab
        // stops, so that its `start` rejects with this error.
        if (!hadState && isStoreError(error)) this.#stopWithError(error)
      }
    )
    // This tab has missed the events from the time without a leader. This event makes the app read
    // the members again.
    const self = route.stateCopy.members.find(member => member.self)
    if (self !== undefined) this.events.emit('members:changed', self)
  }

  #onFirstRoute(): void {
    const { load, clock, persist } = this.platform
    // Followers fetch the engine too, so that a takeover is quick and works offline.
    if (load !== undefined) clock.schedule(tickMs / 2, () => void this.#loadEngine())
    if (persist !== undefined)
      this.unawaited(this.calls.run('offerToPersist', [], { attempt: () => persist }))
  }

  /**
   * Follows the leader's sync state and refused writes. These calls are answered before the join,
   * for which the start waits, so the application's first snapshots are already right.
   */
  #followLeader(): void {
    this.#leaderSubscription = new AbortController()
    this.unawaited(this.sync.follow(this.calls, this.#leaderSubscription.signal))
    this.refusedWrites()
  }

  /**
   * Lets the leader try this follower's `ticket` function. Ada may have signed in again in this
   * tab, while the leader's login has expired, and this tab's first calls need the new ticket.
   */
  async #tryTicket(): Promise<void> {
    if (typeof this.options.ticket !== 'function' || this.direct !== undefined) return
    const trying = this.calls.run('tryTicket', [this.id])
    this.unawaited(trying)
    await atMost(this.platform.clock, startWaitMs, Promise.allSettled([trying]))
  }

  /**
   * The leader may be reopening a storage that was lost. That takes a moment, so it does not fail
   * the start.
   */
  async #join(): Promise<void> {
    for (let waitedMs = 0; ; waitedMs += reopenWaitMs) {
      try {
        return await this.calls.run('join', [this.join])
      } catch (error) {
        if (!isStoreError(error) || error.code !== 'ERR_STORE_EVICTED' || waitedMs >= leaderWaitMs)
          throw error
      }
      await pause(this.platform.clock, reopenWaitMs)
    }
  }

  /** Opens the early reads, if the database has a valid startup cache. */
  async #startEarly(): Promise<EarlyReads | undefined> {
    const run = this.isEarly
      ? await this.headStart.during(readLastRun(this.platform.rows, this.#startupCacheName))
      : undefined
    // Without a cache there is usually nothing to draw, and `#useEarlyReads` lets the engine start
    // at once. But this may be a first visit, whose rows `#showFirstVisit` has yet to fetch from
    // the mailbox. So `headStart` goes on holding the engine back.
    if (run === undefined && this.#loadFirstVisit !== undefined) return undefined
    return this.#useEarlyReads(run && new EarlyReads(this.platform, run))
  }

  /** Lets `start` resolve before the peer runs, if there is something to read. */
  #useEarlyReads(reads: EarlyReads | undefined): EarlyReads | undefined {
    if (reads === undefined) this.headStart.end()
    if (reads === undefined || !this.isEarly) return undefined
    this.#stateSource = reads.run
    this.#ready.resolve()
    return reads
  }

  /** Called at each tick that this tab spends waiting for a leader. */
  #onLeaderlessTick(): void {
    // The open calls must not time out while the engine downloads. On a slow network that may take
    // minutes, while the user edits the rows of a first visit.
    if (this.#firstVisit && this.#engineLoading) this.calls.leaderAdvanced()
    this.calls.waited()
    const isServiceWorker = this.platform.load === undefined
    if (isServiceWorker && this.#stateSource === undefined) this.#stopIfNoTabLeads()
  }

  /**
   * A service worker cannot lead, and would wait for ever. So it gives up if no tab holds the
   * leader's lock, or after `leaderWaitMs`.
   */
  #stopIfNoTabLeads(): void {
    const check = (isLockFree: boolean): void => {
      if (!isLockFree) this.#leaderlessTicks += 1
      if (isLockFree || this.#leaderlessTicks * tickMs >= leaderWaitMs) this.#stopWithError(noTab())
    }
    const { origin, name } = this.platform
    // With 'give up' the request does not wait. It only tells `check` whether the lock was free.
    origin.requestLock(name, 'give up', check).ended.catch(() => this.#stopWithError(noTab()))
  }

  /**
   * Handles a failed start of the peer. If this tab has something to show and a retry may help, the
   * error is only reported. Otherwise the tab stops.
   */
  async #onStartFailed(error: StoreError): Promise<void> {
    // A tab that was frozen may find that another tab has given the storage to a newer link. If the
    // check brings that link, the failure is ignored, and the next start uses the new setup.
    if (error.code === 'ERR_STORE_CLUSTER' && this.platform.links !== undefined) {
      await this.platform.links.check()
      if (this.#lastStartedSetup !== this.#setup) return
    }
    // Whether this tab has something to show is known only when the early read has ended. That is
    // not awaited if the database does not open, because the read would never end.
    if (error.code !== 'ERR_IDB_CONNECTION_LOST') await this.#earlyReads
    if (this.#stateSource !== undefined && error.retryable) this.#report(error)
    else this.#stopWithError(error)
  }

  #stopWithError(error: StoreError): void {
    this.#report(error)
    void this.stop(error)
  }
}

/** True if `now` is the state of the same peer, which may have got a new id since. */
function isSamePeer(now: PeerStateCopy, { peerId }: PeerStateCopy): boolean {
  return now.peerId === peerId || now.formerIds.includes(peerId)
}

/**
 * Returns hashes of the options on which tabs must agree in order to share a peer. There is one for
 * each secret or authority, so that tabs still share during a rotation. Secrets are too strong to
 * be guessed from a hash.
 */
function fingerprintsOf(options: CheckedPeerOptions): readonly string[] {
  const { cluster, isLocalOnly, partitions, replicas, r, w, durable } = options
  const keys = [...options.secrets, ...options.authorities]
  return (keys.length > 0 ? keys : ['']).map(key =>
    digest([cluster, key, isLocalOnly, partitions, replicas, r, w, durable])
  )
}

function identityOf(options: CheckedPeerOptions): ReturnType<Candidate['identity']> {
  return { cluster: options.cluster, fingerprints: fingerprintsOf(options) }
}

function digest(value: unknown): string {
  return toHex(sha256(new TextEncoder().encode(JSON.stringify(value))).subarray(0, 8))
}
