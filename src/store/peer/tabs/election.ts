/**
 * Leader election among tabs: the tab that holds the database's Web Lock runs the peer. The browser
 * passes the lock on when a tab closes or crashes. A tab that hangs keeps it, so a follower that
 * hears nothing steals it. Safety does not depend on any of this: the storage *fences* an old
 * leader, that is, it refuses that leader's writes once a new one has opened it.
 *
 * After a site's data was cleared, tabs that were open before and tabs that are opened later no
 * longer share their locks, so two tabs can hold this one. The fenced tab then follows the other
 * one, but keeps its own lock. If it released that lock, a tab that is waiting for it would start a
 * third peer.
 *
 * A *term* is one tab's time as the leader. Time is counted in *ticks* of one second (`route.ts`).
 *
 * A tab is in one of four states:
 *
 * - It waits for the lock, and follows the leader through `#session` once there is one.
 * - It has a `#term`: it is starting the peer, and then runs it as `leader`.
 * - It *stands by*: it holds the lock, but was fenced, and follows the other tab.
 * - It backs off after a failed start, and has no `#lockRequest` meanwhile.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Channel, Origin } from '../../../dynamo/ports/origin.ts'
import type { Random } from '../../../dynamo/ports/random.ts'
import { within } from '../../support/wait.ts'
import { compareVersions, type Announcement } from './channel.ts'
import { FollowerSession } from './follower-session.ts'
import type { Leader, Term } from './leader.ts'
import { tickMs, type Route } from './route.ts'

/** Ticks without a message from the holder of the lock before it is stolen. */
const silentTicksMax = 5

/** The longest backoff after failed starts of the peer. It doubles up to so many ticks. */
const backoffTicksMax = 30

/**
 * A tick that has not run for this long is overdue, probably because long work blocks its timer.
 */
const overdueTickMs = 1.25 * tickMs

export type TermEvents = Pick<
  Term,
  'lease' | 'fenced' | 'ended' | 'advanced' | 'running' | 'wantsTick'
>

/** What the election needs of its tab, and the events that it reports to that tab. */
export interface Candidate {
  /** The name of the lock and of the channel. */
  readonly name: string
  readonly version: string
  readonly origin: Origin
  readonly clock: Clock
  readonly random: Random
  /**
   * Returns the tab's cluster name and fingerprints, which both change when the group gets a new
   * invite link. A *fingerprint* is a hash of a secret and of the options on which tabs must agree.
   * A tab has one for each of its secrets, and tabs share a peer only if they have one in common.
   */
  identity(): { readonly cluster: string; readonly fingerprints: readonly string[] }
  /** The leader shares no fingerprint with this tab. `cluster` is the name of its cluster. */
  mismatched(cluster: string): void
  /** Starts the peer in this tab. It is `undefined` for a tab that can only follow. */
  readonly lead: ((term: TermEvents) => Promise<Leader>) | undefined
  /** Called with the route to each new leader, and with `undefined` between two leaders. */
  routeChanged(route: Route | undefined): void
  /** Some tab is starting the peer. */
  starting(): void
  /** That start has made progress. */
  advanced(): void
  /** A tick passed without a leader that answers. */
  waited(): void
  /** This tab could not start the peer. It tries again unless it is stopped. */
  failed(error: StoreError): void
  /** This tab cannot use the peer any more. */
  refused(error: StoreError): void
  /**
   * The peer has stopped for all tabs, as after `leave`. `isForgotten` is true if its data was
   * erased too, as at a sign-out. See {@link Term.ended}.
   */
  ended(isForgotten: boolean): void
}

type Versioned = Announcement & { readonly version: string }

export class Election {
  leader: Leader | undefined
  readonly #tab: Candidate
  #channel: Channel<Versioned> | undefined
  /** Aborting it withdraws the request for the lock, or releases the lock. */
  #lockRequest: AbortController | undefined
  /** Aborting it ends this tab's term. */
  #lease: AbortController | undefined
  /** True while this tab holds the lock, and another one leads. */
  #isStandingBy = false
  /**
   * The random id of this tab's term, from the start of its peer on. It is `undefined` while this
   * tab does not lead.
   */
  #term: string | undefined
  #session: FollowerSession | undefined
  #silentTicks = 0
  /** When this tab last sent a heartbeat, and when it last told of the progress of its start. */
  #lastHeartbeatMs = 0
  #lastProgressMs = 0
  /** How often in a row this tab has failed to start the peer. */
  #failedStarts = 0
  /**
   * The ticks that this tab still waits after such a failure, before it asks for the lock again.
   */
  #backoffTicks = 0
  #isStopping = false
  #cancelTick: (() => void) | undefined
  #releaseStealLock: () => void = () => undefined

  constructor(tab: Candidate) {
    this.#tab = tab
  }

  enter(): void {
    if (this.#channel !== undefined || this.#isStopping) return
    const { origin, name } = this.#tab
    this.#channel = origin.openChannel(name, (message: Versioned) => this.#receive(message))
    this.#silentTicks = 0
    this.#lastHeartbeatMs = this.#tab.clock.monotonicMs()
    this.#announce({ type: 'hello' })
    this.#requestLock('wait')
    this.#scheduleTick()
  }

  /** Gives up everything at once, before the page is frozen or left. It may `enter` again. */
  withdraw(): void {
    this.#releaseStealLock()
    this.#resign()
    this.#disconnect()
    this.#channel?.close()
    this.#channel = undefined
    this.#cancelTick?.()
    this.#cancelTick = undefined
  }

  /** Withdraws for good. This tab's `calls` settle first. */
  async stop(calls: Promise<void>): Promise<void> {
    this.#isStopping = true
    await calls
    await this.leader?.stop()
    this.leader = undefined
    this.withdraw()
  }

  /** The tab's group has a new invite link, so no call may go to a peer of the old one any more. */
  linkChanged(): void {
    this.#disconnect()
    if (this.leader !== undefined) void this.#leadAgain(this.leader)
    if (this.#term === undefined) this.#announce({ type: 'hello' })
    else this.#announceTerm()
  }

  /** Stops the peer of the old invite, and begins a new term. The lock stays with this tab. */
  async #leadAgain(leader: Leader): Promise<void> {
    const lease = this.#lease
    this.leader = undefined
    this.#tab.routeChanged(undefined)
    this.#scheduleTick()
    leader.engineLink.stopSyncing()
    await leader.stop()
    if (lease === undefined || lease.signal.aborted) return
    lease.abort()
    await this.#lead()
  }

  /**
   * Call whenever the library's code runs in this tab. On a slow phone, long work may keep the
   * tick's timer from firing, and the other tabs would take this tab for hanging. So if a tick is
   * overdue, the heartbeat is sent from here.
   */
  readonly running = (nowMs: number): void => {
    if (nowMs - this.#lastHeartbeatMs < overdueTickMs) return
    this.#lastHeartbeatMs = nowMs
    this.leader?.sayAlive()
    this.#session?.ping()
  }

  /**
   * Reports that this tab's start of the peer has made progress, once a tick at most. The waiting
   * calls of all tabs then do not time out.
   */
  #advanced(): void {
    const nowMs = this.#tab.clock.monotonicMs()
    if (nowMs - this.#lastProgressMs < tickMs) return
    this.#lastProgressMs = nowMs
    this.#tab.advanced()
    this.#announce({ type: 'advanced' })
  }

  #announce(message: Announcement): void {
    this.#channel?.post({ ...message, version: this.#tab.version })
  }

  #announceTerm(): void {
    // A leader that is stopping stays silent. Say that Ada signs out, and Ben's tab opens with
    // another secret. If her tab still announced itself, his would see other options, and fail.
    if (this.#term !== undefined && !this.#isStopping)
      this.#announce({
        type: 'leader',
        term: this.#term,
        ...this.#tab.identity(),
        isReady: this.leader !== undefined
      })
  }

  #receive(message: Versioned): void {
    const order = compareVersions(message.version, this.#tab.version)
    // A tab of an older version gets an answer, from which it learns that it is outdated.
    if (order < 0) return this.#announce({ type: 'hello' })
    if (order > 0) return this.#tab.refused(outdated(this.#tab.version, message.version))
    switch (message.type) {
      case 'hello':
        return this.#announceTerm()
      case 'advanced':
        this.#silentTicks = 0
        return this.#tab.advanced()
      case 'connect':
        return message.term === this.#term ? this.leader?.accept(message.session) : undefined
      case 'ended':
        return this.#ended(message.isForgotten)
      case 'leader':
        return this.#onLeaderAnnounced(message)
    }
  }

  /** Another tab says that it leads. This tab follows it, if the two have the same options. */
  #onLeaderAnnounced(message: Extract<Announcement, { type: 'leader' }>): void {
    // This tab leads too, so the storage has fenced one of the two. This tab tries a write: if the
    // storage refuses it, this tab is the fenced one, and stands by.
    if (this.#term !== undefined) return this.leader?.probeFence()
    this.#silentTicks = 0
    if (!message.fingerprints.some(each => this.#tab.identity().fingerprints.includes(each)))
      return this.#tab.mismatched(message.cluster)
    if (message.term !== this.#session?.term) this.#disconnect()
    return message.isReady ? this.#connect(message.term) : this.#tab.starting()
  }

  #ended(isForgotten: boolean): void {
    if (this.leader === undefined) this.#resign()
    this.#tab.ended(isForgotten)
  }

  /**
   * Connects to the leader of this term. An existing session is announced again, because the leader
   * may have missed the first `connect`, or this tab the leader's `close`.
   */
  #connect(term: string): void {
    this.#session ??= this.#newSession(term)
    this.#announce({ type: 'connect', term, session: this.#session.name })
  }

  #newSession(term: string): FollowerSession {
    const name = `${this.#tab.name} ${toHex(this.#tab.random.bytes(8))}`
    return new FollowerSession(this.#tab.origin, name, term, {
      opened: route => this.#tab.routeChanged(route),
      heard: () => (this.#silentTicks = 0),
      closed: () => {
        this.#disconnect()
        this.#announce({ type: 'hello' })
      }
    })
  }

  #disconnect(): void {
    if (this.#session === undefined) return
    this.#session.close()
    this.#session = undefined
    this.#tab.routeChanged(undefined)
  }

  readonly #scheduleTick = (): void => {
    if (this.#channel !== undefined)
      this.#cancelTick ??= this.#tab.clock.schedule(tickMs, () => this.#tick())
  }

  /**
   * Runs once a second. A leader passes the tick on to its peer. Any other tab pings the leader and
   * counts the silence, and then acts by its state: it leads again, ends its backoff, or steals the
   * lock.
   */
  #tick(): void {
    this.#cancelTick = undefined
    if (this.leader?.needsTick !== false) this.#scheduleTick()
    this.#lastHeartbeatMs = this.#tab.clock.monotonicMs()
    if (this.leader !== undefined) return this.leader.tick()
    this.#session?.ping()
    if (this.#session === undefined || this.#silentTicks > 0) {
      this.#announce({ type: 'hello' })
      this.#tab.waited()
    }
    if (this.#term !== undefined) return
    this.#silentTicks += 1
    if (this.#isStandingBy) {
      // This tab has the lock already, and leads again once the other leader is silent. Without a
      // session to that leader, it waits for only one tick.
      const ticksMax = this.#session === undefined ? 1 : silentTicksMax
      if (this.#silentTicks > ticksMax) void this.#lead()
    } else if (this.#lockRequest === undefined) {
      this.#backoffTicks -= 1
      if (this.#backoffTicks <= 0) this.#requestLock('wait')
    } else if (this.#silentTicks > silentTicksMax) void this.#steal()
  }

  /**
   * Steals the lock from a silent leader. All followers time out together, and would steal the lock
   * from each other. So they first ask for a second lock, and only the tab that gets it steals. It
   * holds that second lock for two ticks. If it hangs too, the others steal the second lock after
   * twice the usual silence.
   */
  async #steal(): Promise<void> {
    const { origin, name, clock } = this.#tab
    const ifHeld = this.#silentTicks > 2 * silentTicksMax ? 'steal' : 'give up'
    const steal = async (isGranted: boolean): Promise<void> => {
      if (!isGranted || this.#term !== undefined || this.#silentTicks <= silentTicksMax) return
      // This tab has withdrawn meanwhile, and may be about to be frozen. Its timers would then
      // stand still, and it would never release the second lock. So it returns at once.
      if (this.#channel === undefined) return
      this.#requestLock('steal')
      await within(clock, 2 * tickMs, done => (this.#releaseStealLock = done))
    }
    await origin.requestLock(`steal ${name}`, ifHeld, steal).ended.catch(() => undefined)
  }

  /** Asks for the lock. Once it is granted, this tab leads, and holds it until `#resign`. */
  #requestLock(ifHeld: 'wait' | 'steal'): void {
    const { lead, origin, name } = this.#tab
    if (lead === undefined || this.#isStopping || this.#channel === undefined) return
    this.#lockRequest?.abort()
    this.#silentTicks = 0
    this.#lockRequest = new AbortController()
    const { signal } = this.#lockRequest
    const hold = async (): Promise<void> => {
      if (signal.aborted) return
      const released = new Promise(resolve => signal.addEventListener('abort', resolve))
      void this.#lead()
      await released
    }
    const request = origin.requestLock(name, ifHeld, hold)
    signal.addEventListener('abort', () => request.withdraw())
    request.ended.catch((cause: unknown) => {
      if (signal.aborted) return
      // A request that fails before it was ever granted means that the browser denies this page its
      // locks.
      if (this.#term === undefined && !this.#isStandingBy) return this.#tab.refused(denied(cause))
      // The lock was stolen.
      this.#lease?.abort()
      this.#resign()
      this.#announce({ type: 'hello' })
    })
  }

  /**
   * Begins a term, and starts the peer. The tab may lose the term meanwhile, which aborts `lease`.
   * If the start fails, the tab gives up the lock and backs off, so that another tab can try.
   */
  async #lead(): Promise<void> {
    const { lead } = this.#tab
    if (lead === undefined || (this.#isStandingBy && this.#isStopping)) return
    this.#disconnect()
    this.#isStandingBy = false
    this.#lease = new AbortController()
    const lease = this.#lease.signal
    const fenced = (): void => (lease.aborted ? undefined : this.#standBy())
    const ended = (isForgotten: boolean): void => {
      this.#announce({ type: 'ended', isForgotten })
      this.#ended(isForgotten)
    }
    const advanced = (): void => (lease.aborted ? undefined : this.#advanced())
    this.#lastProgressMs = this.#tab.clock.monotonicMs()
    this.#term = toHex(this.#tab.random.bytes(8))
    this.#announceTerm()
    this.#tab.starting()
    try {
      const leader = await lead({
        lease,
        fenced,
        ended,
        advanced,
        running: this.running,
        wantsTick: this.#scheduleTick
      })
      if (lease.aborted) return leader.abandon()
      // The group has got a new invite link during the start.
      if (leader.engineLink.options.cluster !== this.#tab.identity().cluster)
        return void this.#leadAgain(leader)
      this.leader = leader
      this.#failedStarts = 0
      this.#announceTerm()
      this.#tab.routeChanged(leader.route)
    } catch (cause) {
      if (lease.aborted) return
      this.#resign()
      this.#backoffTicks = Math.min(2 ** this.#failedStarts++, backoffTicksMax)
      this.#tab.failed(
        isStoreError(cause)
          ? cause
          : new StoreError('ERR_INTERNAL', 'The peer did not start. Reload the page.', { cause })
      )
    }
  }

  /**
   * Another tab has fenced this one. This tab ends its term, keeps its lock, and follows the other.
   */
  #standBy(): void {
    // `#lease` is aborted first, which keeps this tab's peer from saying goodbye to the cluster.
    // The other tab now runs the peer under the same id.
    this.#lease?.abort()
    this.#endTerm()
    this.#isStandingBy = true
    this.#silentTicks = 0
    this.#announce({ type: 'hello' })
  }

  #resign(): void {
    this.#endTerm()
    this.#isStandingBy = false
    this.#lockRequest?.abort()
    this.#lockRequest = undefined
  }

  #endTerm(): void {
    const { leader } = this
    if (this.#term !== undefined) this.#tab.routeChanged(undefined)
    this.leader = undefined
    this.#term = undefined
    leader?.abandon()
    this.#lease?.abort()
    this.#scheduleTick()
  }
}

function outdated(version: string, newer: string): StoreError {
  const message =
    `Another tab runs a newer version of this site (dynamesh ${newer}, here ${version}). ` +
    'Reload this page.'
  return new StoreError('ERR_STORE_VERSION', message, { details: { version, newer } })
}

export function otherOptions(): StoreError {
  return new StoreError(
    'ERR_STORE_CLUSTER',
    'Another tab uses this storage with another cluster, secret or quorum. Close the other ' +
      'tabs of this site and reload, or choose another storage.'
  )
}

function denied(cause: unknown): StoreError {
  const message =
    'The browser denies this page its storage. Allow site data, or run without keeping data: ' +
    "storage: 'memory'."
  return new StoreError('ERR_IDB_UNAVAILABLE', message, { cause })
}
