/**
 * Evicts members from the cluster: by an operator's order, or after a long absence. Every member
 * runs this, and clients do not. An eviction is a signed member record that declares another member
 * gone for good.
 *
 * Two kinds of member are evicted for an absence: tabs and other non-durable members, which vanish
 * without notice, and members that have vanished while they were leaving. Such a member is evicted
 * only if no connected peer sees it either, because this peer's own link may be at fault. For the
 * same reason, a peer without connections evicts no member. Connections to clients do not count,
 * because clients cannot be asked whom they see. The exception is a cluster's only server: it may
 * never meet another member, so it does evict while only clients are connected.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { messageEntriesMax, goneMembersMax } from '../../core/limits.ts'
import {
  encodeMember,
  type MemberRecord,
  isFirstRun,
  isTransientClient,
  nextDepartureNumber,
  signMember,
  evictionOf
} from '../../core/members/member-record.ts'
import { isGone } from '../../core/members/member-status.ts'
import { Machine } from '../machine/io.ts'
import {
  membershipMs,
  type Membership,
  type MembershipDependencies,
  type MembershipOptions
} from './membership.ts'

interface EvictionsDependencies extends Pick<
  MembershipDependencies,
  'io' | 'detector' | 'neighbourhood' | 'gate'
> {
  readonly membership: Membership
}

type EvictionsOptions = Pick<MembershipOptions, 'evictAfterMs' | 'configuration'>

export class Evictions extends Machine<EvictionsDependencies> {
  readonly #options: EvictionsOptions
  /** Members without a connection, and since when. */
  #absentSinceMs = new Map<PeerId, number>()
  /**
   * Members that were nearly due for eviction at the last heartbeat. The connected peers were asked
   * whether they see them.
   */
  #missed: readonly PeerId[] = []

  constructor(dependencies: EvictionsDependencies, options: EvictionsOptions) {
    super(dependencies)
    this.#options = options
  }

  get afterMs(): number {
    return this.#options.evictAfterMs
  }

  /**
   * Called at each heartbeat. An eviction takes two steps. From two heartbeats before a member is
   * due, the pings to all connected peers name it as missed. If none answers that it sees the
   * member (`seen`), the first heartbeat after its time evicts it.
   */
  evictOverdue(): void {
    const { membership } = this.dependencies
    const connected = new Set(this.dependencies.detector.connectedPeers())
    const isCutOff = connected.size === 0 && !this.#isOnlyServerWithClients()
    const evicted: MemberRecord[] = []
    const before = this.#absentSinceMs
    this.#absentSinceMs = new Map()
    const missed: PeerId[] = []
    for (const peer of this.dependencies.neighbourhood.neighbours) {
      const record = membership.view.get(peer)
      if (record === undefined || connected.has(peer)) continue
      if (!this.#mayEvictForAbsence(record)) continue
      const sinceMs = before.get(peer) ?? this.nowMs
      this.#absentSinceMs.set(peer, sinceMs)
      const leftMs = sinceMs + this.#options.evictAfterMs - this.nowMs
      if (isCutOff || leftMs > 2 * membershipMs.heartbeat) continue
      // A member is evicted only after the other peers were asked for it at the last heartbeat.
      if (leftMs <= 0 && this.#missed.includes(peer)) evicted.push(this.#evictionOf(record))
      else if (missed.length < messageEntriesMax) missed.push(peer)
    }
    this.#missed = missed
    if (missed.length > 0)
      for (const peer of connected) this.dependencies.detector.ping(peer, missed)
    membership.merge(evicted)
    for (const record of evicted) this.io.emit({ kind: 'broadcast', bytes: encodeMember(record) })
  }

  /**
   * A durable member is evicted for an absence only while it is leaving, and only if this peer has
   * an operator's ticket.
   */
  #mayEvictForAbsence({ durable, status }: MemberRecord): boolean {
    const { gate, membership } = this.dependencies
    if (!durable) return !isGone(status)
    return status === 'leaving' && gate.isOperator(membership.record?.ticket)
  }

  #isOnlyServerWithClients(): boolean {
    const { gate, membership } = this.dependencies
    if (gate.clients.size === 0) return false
    const servers = membership.view
      .all()
      .filter(({ durable, status }) => durable && !isGone(status))
    return membership.record?.durable === true && servers.length === 1
  }

  /**
   * Call when another member reports that it is connected to these peers. Their absence is counted
   * again from now.
   */
  seen(peers: readonly PeerId[]): void {
    if (peers.length === 0) return
    this.#missed = this.#missed.filter(peer => !peers.includes(peer))
    for (const peer of peers)
      if (this.#absentSinceMs.has(peer)) this.#absentSinceMs.set(peer, this.nowMs)
  }

  /**
   * Declares a member gone for good. `done` is called once the write has ended, durable or not, and
   * the eviction has been sent.
   */
  evict(peer: PeerId, done?: () => void): void {
    const { membership } = this.dependencies
    const record = membership.view.get(peer)
    if (record === undefined || isGone(record.status)) return done?.()
    const eviction = this.#evictionOf(record)
    membership.merge([eviction], () => membership.tell(eviction, done))
  }

  #evictionOf(record: MemberRecord): MemberRecord {
    const { membership } = this.dependencies
    return signMember(
      evictionOf(record, nextDepartureNumber(membership.view.lastDepartureNumber)),
      this.#options.configuration.cluster,
      membership.signer
    )
  }

  /**
   * True if `record` may be of an evicted member whose eviction this peer has forgotten. A view
   * remembers only `goneMembersMax` departed members. Say that Ben was evicted long ago, and comes
   * back with a record that still says `up`. He lacks all writes to his partitions since then, so
   * that record cannot be trusted. The signs are: the view is at that limit, it does not know him,
   * and he is past his first run.
   */
  mayBeForgotten(record: MemberRecord): boolean {
    const { membership } = this.dependencies
    const isUp = membership.status === 'up' && record.status === 'up' && !isTransientClient(record)
    return (
      isUp &&
      !isFirstRun(record) &&
      membership.view.goneCount >= goneMembersMax &&
      membership.view.get(record.peerId) === undefined
    )
  }
}
