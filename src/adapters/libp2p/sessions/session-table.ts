/**
 * Tracks the *sessions* with each peer, which are its admitted connections (`session.ts`), and
 * chooses the one to send on. `../network.ts` owns the table.
 *
 * A pair of peers can have several sessions. Ada and Ben may dial each other at the same time, or
 * may reach each other directly after they were relayed. Both ends then choose by the same rule:
 *
 * - A direct connection (TCP or WebSocket) comes before WebRTC, and WebRTC before a relayed one.
 * - Among equals, the one that the peer with the smaller id has dialled comes first.
 * - If that still leaves two, the younger comes first.
 *
 * The other sessions are closed after a grace period for messages in flight, and only by the peer
 * with the smaller id. Ada and Ben may disagree about which of two connections is younger. If both
 * closed the one that they think is older, they could be left with none.
 *
 * A *run* is one life of a peer's process. The *hello*, with which each end opens a session, names
 * its run, so that the sessions of an earlier run can be ended.
 */
import type { Admission, Lane } from '../../../dynamo/ports/network.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { Writer } from '../../../dynamo/core/bytes/codec.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Hello } from './hello.ts'
import { isBetter, reachOf } from '../reach.ts'
import type { Session } from './session.ts'

/**
 * How long a replaced session stays open: to drain messages in flight, and to confirm that its
 * replacement is alive.
 */
const surplusGraceMs = 5_000

export interface SessionTableEvents {
  /** Is called when the first session with the peer has opened. */
  connected(peer: PeerId): void
  /** Is called when the last session with the peer has ended. */
  disconnected(peer: PeerId): void
}

export class SessionTable {
  readonly #self: PeerId
  readonly #clock: Clock
  readonly #events: SessionTableEvents
  /** Open sessions by peer, the one in use first. */
  readonly #open = new Map<PeerId, Session[]>()
  /** Cancels the closing of a peer's replaced sessions. */
  readonly #cancelGracePeriods = new Map<PeerId, () => void>()

  constructor(self: PeerId, clock: Clock, events: SessionTableEvents) {
    this.#self = self
    this.#clock = clock
    this.#events = events
  }

  /** The session that is used to send to `peer`. */
  current(peer: PeerId): Session | undefined {
    return this.#open.get(peer)?.[0]
  }

  /** The sessions in use, one per peer. */
  currents(): readonly Session[] {
    return [...this.#open.values()].map(sessions => sessions[0] as Session)
  }

  /** Every open session. */
  all(): readonly Session[] {
    return [...this.#open.values()].flat()
  }

  /**
   * Sends a message on the best session that has this lane. Returns false if it was not queued.
   * That session is not always `current`, in two cases:
   *
   * - A session has two *lanes*, which are its streams for requests and for bulk transfers. A new
   *   session gets its bulk lane a round trip late. Meanwhile, a transfer goes on over the session
   *   that it replaces.
   * - A session that is *doubted*, because it may be dead, is used only if there is no other. Say
   *   that Ben has changed his network, and dials Ada through a relay. She answers him there,
   *   although their direct connection has yet to time out.
   */
  send(peer: PeerId, lane: Lane, encode: (out: Writer) => void): boolean {
    const sessions = this.#open.get(peer)
    const session =
      sessions?.find(candidate => candidate.hasLane(lane) && !candidate.isDoubted) ??
      sessions?.find(candidate => candidate.hasLane(lane))
    return session?.send(lane, encode) ?? false
  }

  /**
   * Tells the peer's sessions that go through this relay that a slow transfer there has made
   * progress, so that they do not time out behind it.
   */
  moved(peer: PeerId, relay: PeerId): void {
    for (const session of this.#open.get(peer) ?? [])
      if (session.info.relayed && session.info.address.includes(relay)) session.moved()
  }

  /**
   * Refuses a hello if this peer is already connected to a run of the same peer that has started
   * later. Such a hello comes from a second process with a copy of the identity, or is a delayed
   * connection of a dead process.
   */
  validateRun(peer: PeerId, hello: Hello): Admission {
    const others = this.#otherRuns(peer, hello)
    if (others.every(other => (other.remote?.startedMs ?? 0) <= hello.startedMs))
      return { admit: true }
    // The refused run may be the newer one after all, if a power loss has set its clock back. The
    // connected sessions are then dead, so they are tested now.
    for (const other of others) other.doubt()
    const message = `Another process that started later is connected as ${peer}. If both are meant to run, give one an identity of its own.`
    return { admit: false, code: 'ERR_DUPLICATE_IDENTITY', message }
  }

  opened(session: Session): void {
    if (session.remote !== undefined) this.#dropOlderRuns(session.peer, session.remote)
    if (session.info.relayed && !session.isOpener) this.#dropStalled(session.peer)
    const older = this.#open.get(session.peer) ?? []
    const sessions = [...older, session]
    this.#open.set(
      session.peer,
      sessions.toSorted((a, b) => this.#compare(a, b))
    )
    if (sessions.length === 1) this.#events.connected(session.peer)
    else this.#closeSurplus(session.peer)
    // The other end may have dialled because the older connections are dead.
    for (const other of older) other.doubt()
  }

  closed(session: Session): void {
    const before = this.#open.get(session.peer)
    if (before?.includes(session) !== true) return
    const rest = before.filter(other => other !== session)
    if (rest.length > 0) return void this.#open.set(session.peer, rest)
    this.#open.delete(session.peer)
    this.#cancelGracePeriods.get(session.peer)?.()
    this.#cancelGracePeriods.delete(session.peer)
    this.#events.disconnected(session.peer)
  }

  /**
   * The peer's sessions with other runs than that of `hello`. A hello's `session` names its run.
   */
  #otherRuns(peer: PeerId, hello: Hello): readonly Session[] {
    return (this.#open.get(peer) ?? []).filter(session => session.remote?.session !== hello.session)
  }

  /**
   * Ends sessions with earlier runs of the peer: after a reload they would look alive for many
   * seconds.
   */
  #dropOlderRuns(peer: PeerId, hello: Hello): void {
    for (const session of this.#otherRuns(peer, hello)) {
      session.abort(new StoreError('ERR_CLOSED', 'The peer started anew and connected again.'))
    }
  }

  /**
   * Ends the sessions on which a ping is overdue, when their peer dials through a relay. Say that
   * Ben leaves his Wi-Fi, and dials Ada through a relay, because he has given up their direct
   * connection. What Ada has sent on that connection is lost. Ending it reports a disconnect to her
   * store, which then sends those messages again at once, and not only after a timeout.
   */
  #dropStalled(peer: PeerId): void {
    for (const session of this.#open.get(peer) ?? [])
      if (session.isStalled) session.abort(undefined)
  }

  /** Closes a peer's replaced sessions after the grace period, if this end has the smaller id. */
  #closeSurplus(peer: PeerId): void {
    if (this.#self > peer) return
    this.#cancelGracePeriods.get(peer)?.()
    const cancel = this.#clock.schedule(surplusGraceMs, () => {
      const quietSinceMs = this.#clock.monotonicMs() - surplusGraceMs
      for (const session of this.#open.get(peer)?.slice(1) ?? []) {
        // On a slow link, what was sent before the replacement may still be on its way.
        if (session.movedMs > quietSinceMs) this.#closeSurplus(peer)
        else void session.close()
      }
    })
    this.#cancelGracePeriods.set(peer, cancel)
  }

  /**
   * Negative when `a` is to be preferred. Both ends agree, except on the last criterion, where the
   * order of arrival may differ.
   */
  #compare(a: Session, b: Session): number {
    const reachA = reachOf(a.info)
    const reachB = reachOf(b.info)
    if (reachA !== reachB) return isBetter(reachA, reachB) ? -1 : 1
    const dialler = Number(this.#isDialledBySmaller(b)) - Number(this.#isDialledBySmaller(a))
    return dialler !== 0 ? dialler : b.order - a.order
  }

  /** True if the end with the smaller peer id has dialled this session. */
  #isDialledBySmaller(session: Session): boolean {
    const isSelfSmaller = this.#self < session.peer
    return session.isOpener === isSelfSmaller
  }
}
