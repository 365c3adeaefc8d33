/**
 * Checks that the peers of a simulation behave as the protocol says, in the cases where a violation
 * would lose no data, and so would pass the checks of the final state. `../simulate.ts` passes in
 * each message, event and answer, and gets each violation as a text.
 *
 * Some rules hold in every run. They are checked only for a *steady* peer, whose ring has not
 * changed for a while, because any other may still act on its former ring:
 * - A repair goes to owners only.
 * - "Not found" is never the answer of fallbacks alone.
 *
 * Others hold only in a *calm* run, whose network loses nothing, and whose only faults are
 * `calmKinds`:
 * - A call succeeds while enough peers are up.
 * - A peer that has joined holds what it owns.
 * - Nothing is repaired where nothing has failed.
 *
 * Further checks, such as those of handoffs and of member records, are described at their methods.
 * A peer's `ringPeer` is its protocol state, which the checks read directly. A *copy* is one peer's
 * record of one key.
 */
import { toHex, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { covers } from '../../dynamo/core/versions/causal-context.ts'
import { compareDots, type Dot } from '../../dynamo/core/versions/dot.ts'
import { contextActorsMax } from '../../dynamo/core/limits.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import {
  compareMembers,
  memberContentHash,
  type MemberRecord
} from '../../dynamo/core/members/member-record.ts'
import { maximalSiblings, type StoredRecord } from '../../dynamo/core/versions/record.ts'
import type { RingPeer } from '../../dynamo/protocol/ring-peer.ts'
import type { ProtocolEvent } from '../../dynamo/protocol/machine/effect.ts'
import type { Message } from '../../dynamo/protocol/wire/messages.ts'
import { partitionOfKey } from '../../dynamo/protocol/partition/routing.ts'
import type { Uplink } from '../cluster/uplinks.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { keyOfRow, prefixes } from '../../dynamo/protocol/machine/storage-layout.ts'
import { parseHintKey } from '../../dynamo/protocol/handoff/hint-keys.ts'
import { bytesOfKey } from '../cluster/client-keys.ts'
import { ReadRepairChecks } from './read-repair-checks.ts'
import type { AskedCall, GetAnswer, PutAnswer } from '../cluster/client-call.ts'
import { damagingKinds, type FaultKind } from '../faults/fault-kinds.ts'

/** Faults of calm runs. */
export const calmKinds: readonly FaultKind[] = ['crash', 'join', 'leave', 'clock-jump']

/**
 * How long a peer's ring must be stable before the peer is checked against it: longer than any call
 * of a client takes, also where timers fire once a minute.
 */
const steadyAfterMs = { usual: 10_000, throttled: 80_000 } as const
/**
 * Time in a calm run after which all reachable peers have noticed a start, a new ring or a write.
 */
const noticedAfterMs = 2000

/** Faults after which a peer may have lost its own member records. */
const dataLossKinds: ReadonlySet<FaultKind> = new Set<FaultKind>([
  ...damagingKinds,
  'disk-error-once',
  'disk-error-lasting',
  'disk-full'
])

export interface CalmRun {
  readonly isCalm: boolean
  /** The slow links of the simulated network. */
  readonly lines: readonly Uplink[]
  readonly kinds: readonly FaultKind[]
}

export class ConductChecks {
  readonly #cluster: Cluster
  readonly #run: CalmRun
  readonly #reportProblem: (problem: string) => void
  readonly #readRepair: ReadRepairChecks
  readonly #ringChangedMs = new Map<PeerId, number>()
  readonly #joiningPeers = new Set<PeerId>()
  /**
   * The latest record of each member that an observer has seen. The key is the observer's
   * `RingPeer`, its protocol state, and not its id. A peer that loses its storage gets a new one,
   * and may then have older records.
   */
  readonly #lastRecords = new WeakMap<RingPeer, Map<PeerId, MemberRecord>>()
  /** The hash of the content that was seen under each version of a member's record. */
  readonly #contentHashes = new Map<string, string>()
  readonly #acknowledged: { readonly key: string; readonly dot: Dot; readonly atMs: number }[] = []

  /** `found` is called with each problem. */
  constructor(cluster: Cluster, run: CalmRun, found: (problem: string) => void) {
    this.#cluster = cluster
    this.#run = run
    this.#reportProblem = found
    this.#readRepair = new ReadRepairChecks({
      cluster,
      replyWaitMs: this.#replyWaitMs,
      steadyMs: peer => this.#steadyMs(peer),
      found
    })
  }

  /** Call when a peer sends a message. */
  sent(from: PeerId, to: PeerId, message: Message): void {
    this.#readRepair.sent(from, to, message)
    if (message.type === 'transfer-done') this.#checkHandoff(from, to)
  }

  /** A read repairs owners only. */
  #checkRepairTarget(peer: PeerId, target: PeerId, key: Uint8Array): void {
    if (this.#isSteady(peer) && !this.#ownersSeenBy(peer, key).includes(target))
      this.#reportProblem(`${peer} repairs a key at ${target}, which does not own it`)
  }

  /**
   * A peer sends `transfer-done` to say that the receiver has all its copies. It must then have no
   * hint for the receiver. And each copy that it no longer owns must have a hint, or nothing would
   * ever take that copy to its owners.
   */
  #checkHandoff(from: PeerId, to: PeerId): void {
    if (this.#hasDiskDamage()) return
    if (this.#hints(from).some(({ target }) => target === to))
      this.#reportProblem(`${from} tells ${to} that it has everything, and holds hints for it`)
    // While moves are running, copies may still be on their way to other owners.
    if (this.#cluster.peer(from).ringPeer?.isMoving === true) return
    const hintedKeys = new Set(this.#hints(from).map(({ key }) => toMapKey(key)))
    for (const key of this.#copies(from)) {
      const owners = this.#ownersSeenBy(from, key)
      // While a ring has no members there is nobody to give a copy to.
      if (owners.length > 0 && !owners.includes(from) && !hintedKeys.has(toMapKey(key)))
        this.#reportProblem(
          `${from} tells ${to} that it has everything, and holds a key that it neither owns nor has hints for`
        )
    }
  }

  /** A peer that has left must hold no hints, because they go with it. */
  #checkDeparture(peer: PeerId): void {
    const isAlone = this.#cluster.peer(peer).ringPeer?.ring().members.length === 0
    if (isAlone || this.#hasDiskDamage()) return
    if (this.#hints(peer).length > 0) this.#reportProblem(`${peer} has left, and holds hints`)
  }

  #hasDiskDamage(): boolean {
    return this.#run.kinds.some(kind => damagingKinds.includes(kind))
  }

  #hints(peer: PeerId): readonly { readonly target: PeerId; readonly key: Uint8Array }[] {
    return this.#cluster
      .peer(peer)
      .storage.rows(prefixes.hint)
      .flatMap(({ key }) => parseHintKey(key) ?? [])
  }

  #copies(peer: PeerId): readonly Uint8Array[] {
    return this.#cluster
      .peer(peer)
      .storage.rows(prefixes.row)
      .map(({ key }) => keyOfRow(key))
  }

  /** Call when a peer reports an event. */
  reported(peer: PeerId, event: ProtocolEvent): void {
    this.#readRepair.reported(peer, event)
    if (event.type === 'left') this.#checkDeparture(peer)
    else if (event.type === 'ring-changed') this.#ringChangedMs.set(peer, this.#cluster.time.nowMs)
    else if (event.type === 'tombstone-reaped') this.#checkReaped(peer, event.record)
    else if (event.type === 'repair-sent') this.#checkRepairTarget(peer, event.target, event.key)
    else if (event.type === 'difference-found') this.#checkDifference(peer, event.peer)
    else if (event.type === 'row-damaged') this.#checkDamageReport(peer, event.storageKey)
    else if (event.type === 'members-changed') {
      for (const member of event.peers) this.#checkViewUpdate(peer, member)
      if (event.peers.includes(peer)) this.#ownStatusChanged(peer)
    }
  }

  /**
   * Call when a caller's get has ended. An answer from `'kept'` is the peer's cached copy, and not
   * a quorum's answer, so the rules for read repair and for "not found" do not apply to it.
   */
  got(call: AskedCall, answer: GetAnswer, record: StoredRecord | undefined): void {
    if (answer.status === 'quorum') this.#checkMissedQuorum(call)
    if (answer.from === 'kept') return
    if (answer.status === 'ok' && record !== undefined) this.#readRepair.got(call, answer, record)
    const isNotFound = answer.status === 'ok' && record?.siblings.length === 0
    if (!isNotFound || !this.#isSteady(call.peer)) return
    const owners = this.#cluster.ownersInRings(call.key, call.peer).flat()
    if (!answer.replied.some(peer => owners.includes(peer)))
      this.#reportProblem(
        `a read of ${call.key} was answered "not found" by ${answer.replied.join()}, of which none owns it`
      )
  }

  /** Call when a caller's put has ended. */
  wrote(call: AskedCall, answer: PutAnswer): void {
    const { key } = call
    if (answer.status === 'ok' && answer.dot !== undefined) {
      this.#acknowledged.push({ key, dot: answer.dot, atMs: this.#cluster.time.nowMs })
      this.#checkDurable(call, answer)
    } else if (answer.status === 'quorum' || answer.status === 'not-owner')
      this.#checkMissedQuorum(call, answer.coordinator)
  }

  /** True for a peer that runs and whose ring has not changed for a while. */
  #isSteady(peer: PeerId): boolean {
    return this.#steadyMs(peer) > this.#replyWaitMs
  }

  /**
   * A time that is longer than any call waits for its replies. A peer is steady once its ring is
   * older than that, because no call that began under its former ring can still be running.
   */
  get #replyWaitMs(): number {
    const { usual, throttled } = steadyAfterMs
    return this.#run.kinds.includes('throttled-timers') ? throttled : usual
  }

  /**
   * How long a peer has run with the ring that it has. It is `-Infinity` for a peer that is not
   * running.
   */
  #steadyMs(peer: PeerId): number {
    const { startedAtMs } = this.#cluster.peer(peer)
    return (
      this.#cluster.time.nowMs -
      Math.max(startedAtMs ?? Number.POSITIVE_INFINITY, this.#ringChangedMs.get(peer) ?? 0)
    )
  }

  #ownersSeenBy(peer: PeerId, key: Uint8Array): readonly PeerId[] {
    const ring = this.#cluster.peer(peer).ringPeer?.ring()
    return ring === undefined ? [] : ring.owners(partitionOfKey(ring, key))
  }

  /**
   * The time that `peer` needs to notice that the peer `started` has restarted. A restarted peer
   * dials its neighbours, which so notice at once. It does not dial a *distant* member, which it
   * connects to only on demand. Such a member must first detect that its connection is dead.
   */
  #restartNoticedAfterMs(peer: PeerId, started: PeerId): number {
    return this.#cluster.peer(peer).isDistant(started)
      ? noticedAfterMs + this.#cluster.network.quality.detectionMs
      : noticedAfterMs
  }

  /**
   * If a durable peer was up throughout the call, a durable peer must coordinate and store the
   * write.
   */
  #checkDurable(call: AskedCall, { durable: isDurable, coordinator, wallTime }: PutAnswer): void {
    // A tab may be the coordinator in one case. Say that a server has written the put, and has
    // missed its quorum by a moment. The caller then asks a second owner, which may be a tab. That
    // tab finds the server's write, only repeats it, and answers with a `wallTime` of 0.
    const isRepeatedWrite = wallTime === 0
    if (isDurable && isRepeatedWrite) return
    if (isDurable && coordinator !== undefined && this.#isDurable(call.peer, coordinator)) return
    const upPeers = this.#upThroughout(call)
    if (upPeers.length === 0) return
    const owners = this.#cluster.owners(call.key, call.peer)
    const durable = upPeers.find(
      peer => this.#isDurable(call.peer, peer) && (call.sloppy || owners.includes(peer))
    )
    if (durable !== undefined)
      this.#reportProblem(
        `a put of ${call.key} at ${call.peer} was coordinated by ${coordinator}, which is not durable, while ${durable} was there`
      )
  }

  /** Asks the observer's view, which still has the record of a peer that has just crashed. */
  #isDurable(observer: PeerId, peer: PeerId): boolean {
    return this.#cluster.peer(observer).ringPeer?.view.get(peer)?.durable === true
  }

  /**
   * A call may miss its quorum only if too few peers of the coordinator's rings were up throughout.
   */
  #checkMissedQuorum(call: AskedCall, coordinator = call.peer): void {
    const { peer, key, kind, quorum, sloppy } = call
    const upPeers = this.#upThroughout(call)
    if (!upPeers.includes(coordinator)) return
    const lacksCopies = (owner: PeerId): boolean => {
      const { ringPeer } = this.#cluster.peer(owner)
      return ringPeer?.member?.gaps.isIn(partitionOfKey(ringPeer.ring(), bytesOfKey(key))) === true
    }
    // An owner that still lacks copies does not count for a strict read.
    const isStrictRead = !sloppy && kind === 'get'
    const countsForQuorum = (owner: PeerId): boolean => !isStrictRead || !lacksCopies(owner)
    const isEnough = (owners: readonly PeerId[]): boolean => {
      const upOwners = upPeers.filter(member => owners.includes(member) && countsForQuorum(member))
      // A sloppy quorum counts fallbacks too, but needs at least one owner.
      const voters = sloppy ? upPeers : upOwners
      return upOwners.length > 0 && voters.length >= Math.min(quorum, owners.length)
    }
    if (this.#cluster.ownersInRings(key, coordinator).every(isEnough))
      this.#reportProblem(
        `a ${kind} of ${key} at ${peer} found no quorum of ${quorum}, while ${upPeers.join()} were there`
      )
  }

  /**
   * Returns the members that were up, and known to the calling peer, throughout the call. It
   * returns none if that cannot be told, as in a run that is not calm, and so nothing is demanded
   * of the call.
   */
  #upThroughout({ peer, askedAtMs }: AskedCall): readonly PeerId[] {
    const lastedMs = this.#cluster.time.nowMs - askedAtMs
    if (!this.#run.isCalm || this.#steadyMs(peer) < lastedMs + noticedAfterMs) return []
    // No peer answers in time over a link whose queue is longer than the call's timeout.
    if (this.#cluster.network.lines.overloadedUntilMs > askedAtMs) return []
    return this.#cluster
      .running()
      .filter(
        member =>
          (member.startedAtMs ?? askedAtMs) <
          askedAtMs - this.#restartNoticedAfterMs(peer, member.peer)
      )
      .filter(({ ringPeer }) => ringPeer?.status === 'up')
      .filter(({ ringPeer }) => (ringPeer?.membership.record?.weight ?? 0) > 0)
      .map(member => member.peer)
  }

  /**
   * A peer's view of the members never goes back to an older record. Unless a disk loses data, a
   * peer never publishes two different records with one version.
   */
  #checkViewUpdate(observer: PeerId, member: PeerId): void {
    const { ringPeer } = this.#cluster.peer(observer)
    const record = ringPeer?.view.get(member)
    if (ringPeer === undefined || record === undefined) return
    const learnt = this.#lastRecords.get(ringPeer) ?? new Map<PeerId, MemberRecord>()
    const before = learnt.get(member)
    this.#lastRecords.set(ringPeer, learnt.set(member, record))
    if (before !== undefined && compareMembers(record, before) < 0)
      this.#reportProblem(`${observer} went back to an older record of ${member}`)
    const version = `${member} ${record.incarnation} ${record.sequence}`
    const contentHash = toHex(memberContentHash(record))
    const known = this.#contentHashes.get(version)
    this.#contentHashes.set(version, contentHash)
    const isEquivocation = known !== undefined && known !== contentHash
    const mayHaveLostData = this.#run.kinds.some(kind => dataLossKinds.has(kind))
    if (isEquivocation && record.status !== 'evicted' && !mayHaveLostData)
      this.#reportProblem(
        `${member} signed two different records under version ${record.incarnation}.${record.sequence}`
      )
  }

  #ownStatusChanged(peer: PeerId): void {
    const status = this.#cluster.peer(peer).ringPeer?.status
    if (status === 'joining') this.#joiningPeers.add(peer)
    else if (status === 'up' && this.#joiningPeers.delete(peer)) this.#checkJoinedWithAllKeys(peer)
  }

  /**
   * A peer that has finished joining counts for quorums. So it must hold each write of its keys
   * that was acknowledged before it started, if another owner holds that write.
   */
  #checkJoinedWithAllKeys(peer: PeerId): void {
    if (!this.#run.isCalm || this.#run.kinds.includes('crash')) return
    const cluster = this.#cluster
    const beforeMs = (cluster.peer(peer).startedAtMs ?? 0) - noticedAfterMs
    for (const { key, dot, atMs } of this.#acknowledged) {
      const owners = cluster.owners(key, peer)
      if (atMs > beforeMs || !owners.includes(peer) || this.#holds(peer, key, dot)) continue
      // Usually a peer holds a write if its vector clock covers the write's dot. But a clock with
      // `contextActorsMax` actors is truncated, and forgets superseded writes. The newcomer's clock
      // may be truncated while those of the other owners are not yet. So with a full clock, a write
      // counts as lacking only if some owner still has it as a sibling.
      const isFull = (cluster.copy(peer, key)?.context.vector.size ?? 0) >= contextActorsMax
      const isCurrentAt = (owner: PeerId): boolean =>
        cluster.copy(owner, key)?.siblings.some(each => compareDots(each.dot, dot) === 0) === true
      if (owners.some(owner => (isFull ? isCurrentAt(owner) : this.#holds(owner, key, dot))))
        this.#reportProblem(`${peer} has joined, and lacks a write of ${key} that it owns`)
    }
  }

  #holds(peer: PeerId, key: string, dot: Dot): boolean {
    const copy = this.#cluster.copy(peer, key)
    return copy !== undefined && covers(copy.context, dot)
  }

  #checkDamageReport(peer: PeerId, storageKey: Uint8Array): void {
    if (!this.#cluster.peer(peer).storage.wasDamaged(storageKey))
      this.#reportProblem(`${peer} takes a row for damaged that it can read`)
  }

  /** Only tombstones may be reaped. */
  #checkReaped(peer: PeerId, record: StoredRecord): void {
    const siblings = maximalSiblings(record)
    if (siblings.some(({ value }) => value !== undefined))
      this.#reportProblem(`${peer} forgot a value as if it were a delete`)
  }

  /** In a run in which nothing fails, anti-entropy must find nothing to repair. */
  #checkDifference(peer: PeerId, other: PeerId): void {
    const { isCalm, kinds, lines } = this.#run
    // While somebody joins or leaves, copies are on their way to their new owners.
    if (this.#cluster.running().some(({ ringPeer }) => ringPeer?.isMoving === true)) return
    // Over slow links a write reaches one owner long before another, so a repair may come first.
    if (isCalm && lines.length === 0 && kinds.every(kind => kind === 'clock-jump'))
      this.#reportProblem(
        `${peer} and ${other} found a difference to repair, though nothing had failed`
      )
  }
}
