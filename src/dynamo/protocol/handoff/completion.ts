/**
 * Completion detection for a rebalancing: how a joining peer learns that it has everything, and a
 * leaving peer that it is no longer needed. This class has both sides of the exchange.
 *
 * 1. The asking peer sends `transfer-query` to the reachable members, again and again (`begin`).
 * 2. A member that gets the query sends the copies that the peer lacks (`answerQueries`).
 * 3. It then replies `transfer-done`: "I have given you all that you own in these rings". The reply
 *    also names the peers whose copies the member is still waiting for itself, so that the asking
 *    peer can query them.
 * 4. When all reachable members have replied for the present rings, `completed` is called.
 *
 * A leaving peer sends the same query, although it owns nothing in the new ring, and has nothing to
 * receive. It may shut down once all have replied. So a member holds its reply back until it has
 * the leaving peer's copies, and has stored that the peer leaves (`#mustStayForNow`).
 *
 * The asking peer pings each member that it waits for. A dead member fails the ping, and is
 * skipped. A member that is only busy still answers it, and is waited for.
 *
 * During a rebalancing a peer has two *rings*, the old and the new, and `rings` in a message is the
 * digest of both. A *gap* is an owned partition whose copies may not all have arrived (`gaps.ts`).
 */
import type { PeerId } from '../../core/identifiers.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import { Machine, Timer } from '../machine/io.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import type { Membership } from '../membership/membership.ts'
import type { Neighbourhood } from '../membership/neighbourhood.ts'
import { digestOfBoth } from '../membership/rings.ts'
import { storingMembers } from '../membership/wanted-peers.ts'
import type { ComparisonServer } from '../partition/comparison-server.ts'
import { waits } from '../partition/routing.ts'
import type { MessageOf } from '../wire/messages.ts'
import type { Transfer, TransferDependencies } from './transfer.ts'
import { ConcernedMembers } from './concerned-members.ts'
import type { Lineage } from '../serverless/lineage.ts'
import type { UnsharedWrites } from '../serverless/unshared-writes.ts'
import type { FirstSync } from '../serverless/first-sync.ts'

/**
 * `check` is the time between two checks, `repeat` the time until a query is retried, and `meet`
 * the time that a member has for its first connection.
 */
const completionMs = { check: 500, repeat: 500, meet: 2000 } as const

export interface CompletionDependencies extends TransferDependencies {
  readonly transfer: Transfer
  readonly detector: FailureDetector
  readonly membership: Membership
  readonly neighbourhood: Neighbourhood
  readonly comparisonServer: ComparisonServer
  /** The peers that this peer was given as its first contacts, for joining the cluster. */
  readonly entryPeers: readonly string[]
  readonly firstSync: FirstSync
  readonly lineage: Lineage
  readonly unshared: UnsharedWrites
  readonly absence: TransferDependencies['absence'] & { readonly count: number }
  readonly graveExchange: { offerTo(peer: PeerId): 'pending' | 'settled' }
  /**
   * Called when all reachable members have the same rings as this peer, and have given it what it
   * owns.
   */
  completed(): void
}

/** A query of another peer that has no reply yet. */
interface IncomingQuery {
  readonly rings: string
  /** Counts the asking peer's long absences, so that it is sent everything again after each. */
  readonly refill: number
  /** The rebalancing pass (`transfer.ts`) in which the copies began to be sent. */
  pass?: object
  /**
   * This peer's *origin* when the copies began to be sent. An origin names the data set that a full
   * replica holds. It changes when the replica's first download ends
   * (`../serverless/first-sync.ts`).
   */
  origin?: string
  /**
   * Called with the reply. It tells `unshared`, which tracks the writes that exist only on this
   * device, that the asking peer has all writes from before the query.
   */
  markShared?: () => void
}

export class Completion extends Machine<CompletionDependencies> {
  readonly #incomingQueries = new Map<PeerId, IncomingQuery>()
  /** For each member, the digest of the rings for which it has given everything. */
  readonly #doneByMember = new Map<PeerId, string>()
  readonly #lastQuerySent = new Map<PeerId, { readonly rings: string; readonly atMs: number }>()
  readonly #pingedAtMs = new Map<PeerId, number>()
  /**
   * The members that this peer must query. In a large cluster those are only the members that its
   * data may come from or go to.
   */
  readonly #concerned = new ConcernedMembers(this.dependencies)
  readonly #timer = new Timer(this.io, () => this.#query())
  /** Set while this peer queries. */
  #beganAtMs: number | undefined

  /** Begins the queries. Call it when this peer is joining or leaving. */
  begin(): void {
    if (this.#beganAtMs !== undefined) return
    this.#beganAtMs = this.nowMs
    this.#query()
  }

  /** Queries at once, because the rings changed or another member is reachable. */
  queryAgain(): void {
    if (this.#beganAtMs !== undefined) this.#timer.by(this.nowMs)
  }

  queried(from: PeerId, { rings, refill }: MessageOf<'transfer-query'>): void {
    const known = this.#incomingQueries.get(from)
    if (known?.rings !== rings || known.refill !== refill)
      this.#incomingQueries.set(from, { rings, refill })
    this.answerQueries()
    // A full replica takes its copies from one member at a time (`../serverless/catch-up.ts`). Say
    // that Cy is downloading from Ada, and tells Ben to try later, so Ben backs off. Cy repeats her
    // query when Ada has finished. So a query makes Ben compare his copies with hers at once,
    // without waiting for his backoff.
    if (isFullyReplicated(this.dependencies.routing.ring()))
      this.dependencies.sender.compareNow(from)
  }

  /** Handles a member's `transfer-done`. */
  given(from: PeerId, done: MessageOf<'transfer-done'>): void {
    this.#doneByMember.set(from, done.rings)
    this.dependencies.comparisonServer.gave(from)
    this.dependencies.gaps.gave(from, done)
    this.dependencies.transfer.settle()
    this.answerQueries()
    this.#completeIfReady()
  }

  /** Sends the querying peers what they lack, and replies to those that have everything. */
  answerQueries(): void {
    if (this.#incomingQueries.size === 0) return
    const { routing, transfer, gaps, graveExchange, firstSync } = this.dependencies
    const rings = digestOfBoth(routing.rings())
    for (const [peer, query] of this.#incomingQueries) {
      // An unreachable peer queries again when it is back.
      if (!routing.isReachable(peer)) this.#incomingQueries.delete(peer)
      if (!this.#incomingQueries.has(peer) || query.rings !== rings) continue
      this.#sendMissingCopies(peer, query)
      if (transfer.owes(peer)) continue
      // *Graves*, the records of garbage-collected tombstones, are sent separately.
      if (graveExchange.offerTo(peer) === 'pending') continue
      if (this.#mustStayForNow(peer)) continue
      this.#incomingQueries.delete(peer)
      this.io.send(peer, {
        type: 'transfer-done',
        rings,
        lacking: gaps.lackedFor(peer),
        // The last two fields are for rings without servers: the partitions that this peer has not
        // received itself, and the origin and size of a full replica's data.
        unreceived: this.dependencies.lineage.unreceived,
        source: firstSync.told
      })
      query.markShared?.()
    }
  }

  /**
   * Begins to send a querying peer what it lacks. For a query that is already being served, the
   * sending begins anew in two cases:
   *
   * - A new rebalancing pass has begun, and has stopped the transfers of the old pass.
   * - This peer is a full replica whose own first download has ended, which changes its origin. Say
   *   that Ben's device began to send its copies to Cy while it was still downloading from Ada. Its
   *   reply would name Ada's origin, so Cy would believe that she has all of Ada's data, although
   *   she got only the part that Ben had at the start.
   */
  #sendMissingCopies(peer: PeerId, query: IncomingQuery): void {
    const { transfer, firstSync, unshared } = this.dependencies
    if (query.pass !== transfer.pass || query.origin !== firstSync.origin) transfer.fill(peer)
    query.origin = firstSync.origin
    query.markShared ??= unshared.checkpoint(peer)
    query.pass = transfer.pass
  }

  /**
   * True if `peer` is leaving, and must not get its reply yet, because the reply lets it shut down.
   * The reply waits until that peer's `leaving` status is on this peer's disk, and until this peer
   * expects no more copies from it.
   */
  #mustStayForNow(peer: PeerId): boolean {
    const { membership, gaps } = this.dependencies
    if (membership.view.get(peer)?.status !== 'leaving') return false
    return !membership.isKept(peer) || gaps.lacks(peer)
  }

  #query(): void {
    const { routing, absence } = this.dependencies
    const rings = digestOfBoth(routing.rings())
    this.#timer.after(completionMs.check)
    for (const member of this.#concerned.peers()) {
      // A client owns no partition, so it has nothing to receive.
      if (this.dependencies.gate.isClient) this.#doneByMember.set(member, rings)
      if (!routing.isReachable(member) || this.#doneByMember.get(member) === rings) continue
      this.#ping(member)
      const last = this.#lastQuerySent.get(member)
      if (last?.rings === rings && this.nowMs - last.atMs < completionMs.repeat) continue
      this.#lastQuerySent.set(member, { rings, atMs: this.nowMs })
      this.io.send(member, {
        type: 'transfer-query',
        rings,
        // A member compares and sends its copies anew when `refill` changes, and `absence.count`
        // rises with each long absence of this peer. Say that Ada is back from one. She is *closed*
        // for a while: she serves no copies, and may yet drop her old ones. If Ben compared now, he
        // would find that she has those copies, and would never send them. So she sends the new
        // count only once she is open again.
        refill: routing.isClosed() ? 0 : absence.count
      })
    }
    this.#completeIfReady()
  }

  /** Pings a member that is awaited, and tells the failure detector if the last ping is overdue. */
  #ping(member: PeerId): void {
    const { detector } = this.dependencies
    const lastMs = this.#pingedAtMs.get(member)
    if (lastMs !== undefined && this.nowMs < detector.times.dueMs(member, lastMs, waits.replyMs))
      return
    this.#pingedAtMs.set(member, this.nowMs)
    detector.ping(member)
    if (lastMs !== undefined) detector.missed(member, lastMs)
  }

  /**
   * Calls `completed` once all reachable members have replied for the present rings. At first it
   * also waits up to `completionMs.meet` for members that it has not met, because those may only be
   * slow to connect. If nobody is reachable, only a joining peer that knows no other storing member
   * is complete.
   */
  #completeIfReady(): void {
    if (this.#beganAtMs === undefined) return
    const { routing, detector, membership } = this.dependencies
    const members = this.#concerned.peers()
    const hasNotMetAll = (): boolean =>
      members.some(member => detector.opinion(member) === 'unknown') || this.#mayMissTheCluster()
    if (this.nowMs < this.#beganAtMs + completionMs.meet && hasNotMetAll()) return
    const reachable = members.filter(member => routing.isReachable(member))
    const hasGiven = (member: PeerId): boolean =>
      this.#doneByMember.get(member) === digestOfBoth(routing.rings())
    const isAlone = (): boolean =>
      membership.status === 'joining' && storingMembers(membership.view, routing.self).length === 0
    const isComplete = reachable.length === 0 ? isAlone() : reachable.every(hasGiven)
    if (!isComplete) return
    this.#beganAtMs = undefined
    this.#timer.stop()
    for (const map of [this.#doneByMember, this.#lastQuerySent, this.#pingedAtMs]) map.clear()
    this.dependencies.completed()
  }

  /**
   * Returns true if a peer that this one was told to join by is still unknown, and no member is up.
   * Say that two new servers are given each other's address, and that of a busy old server. They
   * meet each other first. If they founded a ring then, they would answer "not found" for all keys
   * of the old server.
   */
  #mayMissTheCluster(): boolean {
    const { membership, entryPeers } = this.dependencies
    const isFounding = membership.view.all().every(({ status }) => status === 'joining')
    return isFounding && entryPeers.some(peer => membership.view.get(peer as PeerId) === undefined)
  }
}
