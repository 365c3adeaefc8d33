/**
 * The *leader* is the tab that runs the peer for all tabs, for one *term*: from getting the lock to
 * losing it (`election.ts`). It serves each other tab, a *follower*, in a session, and keeps the
 * startup cache up to date (`last-run.ts`).
 *
 * A leader is *fenced* when another tab has taken over, and the database refuses its writes. The
 * *startup cache* is one row with the peer's last state, which the next page reads before any peer
 * runs.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { Origin } from '../../../dynamo/ports/origin.ts'
import { startPeer } from '../service/start.ts'
import type { PeerPlatform } from '../service/member-code.ts'
import { observedClock } from '../../engine/runtime/progress.ts'
import { isForgotten } from '../../engine/runtime/stop-reason.ts'
import type { Handover } from '../../mailbox/member/handover.ts'
import { lastRunRow } from './last-run-row.ts'
import { LeaderSession } from './leader-session.ts'
import type { PeerStateCopy, Route } from './route.ts'
import type { DirectLink } from '../service/direct-link.ts'
import { callTable } from '../service/call-table.ts'
import { servingRingOf } from '../../engine/cluster/status.ts'

export interface Term {
  readonly origin: Origin
  /** Aborts when the term is over. The storage must refuse everything from then on. */
  readonly lease: AbortSignal
  /**
   * True if this tab has sent its calls to a leader before. Some of those calls may still be
   * waiting, so the start does not wait for other peers.
   */
  readonly isTakeover: boolean
  /** The id of the tab that leads. */
  readonly tabId: string
  /** The name under which the startup cache is valid (`last-run.ts`). */
  readonly runName: string
  /**
   * On a first visit to a group with a mailbox, the page makes an identity and starts its downloads
   * before the peer runs. This passes both on to the peer.
   */
  readonly handover?: Handover | undefined
  /** Call it after each step of a long start, to show that the start is making progress. */
  readonly advanced: () => void
  /** A sign of life, which is called whenever the peer's code reads the monotonic clock. */
  readonly running: (nowMs: number) => void
  /** Asks the election to call `Leader.tick`, because the leader has periodic work to do. */
  readonly wantsTick: () => void
  /** The database shows that another tab has taken over. */
  fenced(): void
  /** The peer has stopped for all tabs, as after `leave`. */
  ended(isForgotten: boolean): void
}

/**
 * Starts the peer for one term.
 *
 * A peer registers a function with `platform.onGoodbye`, by which it says goodbye to the cluster
 * when its page closes. But a tab that was fenced must not say goodbye for a peer that another tab
 * now runs. So `onGoodbye` is replaced here by one that only keeps the function, and
 * `Leader.abandon` decides whether to call it.
 */
export async function lead(platform: PeerPlatform, options: unknown, term: Term): Promise<Leader> {
  let leader: Leader | undefined = undefined
  let goodbye = (): void => undefined
  const onGoodbye: PeerPlatform['onGoodbye'] = say => {
    goodbye = say
    // The peer calls this to unregister once it has stopped, which tells the leader of that stop.
    return () => leader?.peerStopped()
  }
  const clock = observedClock(platform.clock, term.running)
  const engineLink = await startPeer({ ...platform, clock, onGoodbye }, options, term)
  leader = new Leader(engineLink, term, goodbye)
  return leader
}

export class Leader {
  readonly engineLink: DirectLink
  /** For this tab's own calls, and for those of its followers. */
  readonly route: Route
  readonly #term: Term
  readonly #goodbye: () => void
  readonly #sessions = new Map<string, LeaderSession>()
  #isResigning = false
  #followersGone: PromiseWithResolvers<void> | undefined
  #savedCacheVersion = ''

  constructor(engineLink: DirectLink, term: Term, goodbye: () => void) {
    this.engineLink = engineLink
    this.#term = term
    this.#goodbye = goodbye
    this.route = routeOver(engineLink)
    engineLink.events.addEventListener(
      'storage:lost',
      ({ detail }) => detail.code === 'ERR_STORE_LOCKED' && queueMicrotask(term.fenced)
    )
    engineLink.events.addEventListener('storage:reopened', () => this.#observeSteps())
    this.#saveStartupCache()
    this.#observeSteps()
  }

  /** False for a tab that is alone and has nothing to store. It then has no tick that wakes it. */
  get needsTick(): boolean {
    return this.#sessions.size > 0 || this.#cacheVersion !== this.#savedCacheVersion
  }

  accept(name: string): void {
    if (this.#isResigning || this.#sessions.has(name)) return
    const session = new LeaderSession(this.#term.origin, name, this.route, () => {
      this.#sessions.delete(name)
      if (this.#sessions.size === 0) this.#followersGone?.resolve()
    })
    this.#sessions.set(name, session)
    this.#term.wantsTick()
  }

  tick(): void {
    for (const session of this.#sessions.values()) session.tick()
    this.#saveStartupCache()
  }

  sayAlive(): void {
    for (const session of this.#sessions.values()) session.sayAlive()
  }

  /**
   * Call when another tab says that it leads. The database refuses the writes of the tab that was
   * fenced, so this tab finds out by writing the startup cache again.
   */
  probeFence(): void {
    this.#savedCacheVersion = ''
    this.#saveStartupCache()
  }

  /**
   * Is called when the peer has stopped. Unless this leader has stopped it in order to resign, the
   * peer has ended for all tabs, as after `leave` or `forget`.
   */
  peerStopped(): void {
    if (this.#isResigning) return
    // Keep the lock until the followers know, or one of them would start the peer again.
    if (this.#sessions.size > 0) this.#followersGone = Promise.withResolvers()
    this.#term.ended(isForgotten(this.engineLink.stopped.snapshot()))
  }

  /** Sends the followers away and stops the peer. */
  async stop(): Promise<void> {
    this.#isResigning = true
    if (this.#followersGone !== undefined) await this.#followersGone.promise
    for (const session of this.#sessions.values()) session.close()
    // A storage that was taken over may fail to close, and is no longer ours.
    await this.engineLink.stop().catch(() => undefined)
  }

  /**
   * Ends the term without waiting: the page is going away, or another tab already runs this peer.
   */
  abandon(): void {
    if (!this.#term.lease.aborted) this.#goodbye()
    // All traffic ends at once, because the stop below takes a while and is not awaited.
    this.engineLink.run.network.cut(true)
    void this.stop()
  }

  /**
   * An idle leader has no timer. So after each step of the protocol, this asks for a tick if the
   * startup cache has become outdated.
   */
  #observeSteps(): void {
    const check = (): void => (this.needsTick ? this.#term.wantsTick() : undefined)
    this.engineLink.run.driver.onStepped.add(check)
    check()
  }

  /**
   * Changes whenever the startup cache has to be stored again: with the replica id, the ring, the
   * key that authenticates contexts (`seal`), or the ticket.
   */
  get #cacheVersion(): string {
    const { engineLink } = this
    const { seal, tickets } = engineLink.run
    return `${engineLink.replicaId} ${engineLink.ring().digest} ${seal.tag} ${tickets?.changes}`
  }

  #saveStartupCache(): void {
    const { engineLink } = this
    const version = this.#cacheVersion
    if (version === this.#savedCacheVersion) return
    const { state } = engineLink.status()
    if (state === 'stopped' || state === 'storage-lost') return
    this.#savedCacheVersion = version
    engineLink.run.storage
      .write([lastRunRow(this.#term.runName, this.route.stateCopy, this.engineLink.run)])
      .catch((error: unknown) => {
        // After any other failure, the next page only has to wait for the peer.
        if (isStoreError(error) && error.code === 'ERR_STORE_LOCKED') this.#term.fenced()
      })
  }
}

/**
 * Serves calls by the peer in this tab. A stream's items go to the caller one by one, through its
 * callback `back`.
 */
function routeOver(engineLink: DirectLink): Route {
  return {
    stateCopy: stateCopyOf(engineLink),
    call: async (name, input, caller) => {
      const answer: unknown = engineLink.call(name, caller, ...(input as []))
      if (callTable[name].answer !== 'stream') return answer
      for await (const item of answer as AsyncIterable<unknown>) {
        await caller.back(item)
        if (caller.signal?.aborted === true) break
      }
      return undefined
    }
  }
}

/** Each part is computed when it is read. */
function stateCopyOf(engineLink: DirectLink): PeerStateCopy {
  const sync = engineLink.sync({})
  return {
    get peerId() {
      return engineLink.peerId
    },
    get formerIds() {
      return engineLink.formerIds
    },
    get replicaId() {
      return engineLink.replicaId
    },
    get clockLeadMs() {
      return engineLink.clockLeadMs
    },
    get hasRefused() {
      return engineLink.hasRefused
    },
    get status() {
      return engineLink.status()
    },
    get members() {
      return engineLink.members()
    },
    get metrics() {
      return engineLink.metrics()
    },
    get sync() {
      return sync.snapshot()
    },
    get rings() {
      const { partitions, replicas, members } = engineLink.ring()
      return {
        options: { cluster: engineLink.options.cluster, partitions, replicas },
        next: members,
        serving: servingRingOf(engineLink.run).members
      }
    }
  }
}
