/**
 * Coordinates a put at a peer that stores the key (the paper, sections 4.5 and 4.6): mint a dot, make it durable here and at the other N-1 at the same time,
 * answer at W durable acknowledgements from distinct peers, this one and a durable one among them.
 *
 * A disk that failed is asked alone the next time: what it refuses is then known to nobody, and another peer coordinates.
 *
 * An owner that cannot take the write is stood in for by the next reachable peer of the preference list, which keeps it as a hint;
 * where nobody is left, the coordinator keeps the hint itself. So after the answer the write is on its way to every owner.
 */
import { toMapKey } from '../../core/bytes.ts'
import { DeadlineQueue } from '../../core/deadline-queue.ts'
import { RecentMap } from '../../core/recent-map.ts'
import { stampOf } from '../../core/versions/causal-context.ts'
import type { Dot } from '../../core/versions/dot.ts'
import type { PeerId } from '../../core/identifiers.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { rememberedRequestsMax } from '../../core/limits.ts'
import { acknowledge, ask, fail, quorumTally, wasAsked, type QuorumTally } from '../../core/quorum-tally.ts'
import { maximalSiblings, type WholeRecord } from '../../core/versions/record.ts'
import { sizesOnly } from '../../core/versions/record-values.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import type { AdmissionControl } from '../machine/admission-control.ts'
import type { Effect } from '../machine/effect.ts'
import { ownersInBoth } from '../membership/rings.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import { hintStored, type HintedHandoff } from '../handoff/hinted-handoff.ts'
import type { Instant } from '../machine/instant.ts'
import type { MessageOf, PutCall, PutStatus } from '../wire/messages.ts'
import type { Replica } from '../replica/replica.ts'
import type { ReplicaOperations } from '../replica/replica-operation.ts'
import { sendingPlan, type SendingPlan } from './sending-plan.ts'
import { firstReachable, partitionOfKey, waits, type Routing } from '../partition/routing.ts'
import type { Tokens } from '../machine/tokens.ts'

/** Largest value that travels back to the peer that it came from. */
const valueBytesReturnedMax = 4096

/** A put to be coordinated here. */
export interface CoordinatedPut extends PutCall {
  /** Peer whose caller made it. */
  readonly from: PeerId
  /** Called once. */
  done(now: Instant, result: CoordinatedResult, effects: Effect[]): void
}

export type CoordinatedResult = Omit<MessageOf<'put-result'>, 'type' | 'id'>

/** What comes of a put of which nothing was written. */
export const nothingWritten: Omit<CoordinatedResult, 'status'> = {
  dot: undefined,
  stamp: 0,
  wallTime: 0,
  acknowledged: [],
  hinted: [],
  siblings: 0,
  n: 0
}

interface Coordination {
  readonly id: number
  readonly put: CoordinatedPut
  /** See {@link nameOf}. */
  readonly name: string
  readonly partition: number
  readonly owners: readonly PeerId[]
  /** Who was an owner in one of the rings at any time since it began. All others that have the write stand in for one. */
  readonly everOwners: Set<PeerId>
  readonly startedMs: number
  readonly startedClusterMs: number
  readonly deadlineMs: number
  /** Until then a short tally waits for peers to come back. */
  readonly waitUntilMs: number
  tally: QuorumTally
  dot: Dot | undefined
  stamp: number
  wallTime: number
  delta: WholeRecord | undefined
  /** True while the peer that forwarded the write is taken to have its value, which is large, and need not travel back. */
  hasOwnValue: boolean
  /** The others may be sent the write. */
  isTold: boolean
  siblings: number
  /** Owners that have not heard yet that they are: they are asked again soon. */
  readonly unaware: Set<PeerId>
  /** Which owners each asked peer stands in for; an owner stands for itself. */
  readonly keepsFor: Map<PeerId, readonly PeerId[]>
  readonly sentAtMs: Map<PeerId, number>
  /** When it is looked whether acknowledgements are overdue. */
  reviewAtMs: number
  /** Peers that were given up. Their acknowledgements count still. */
  readonly late: Set<PeerId>
  settled: boolean
  /** Everyone who sent this request: retries join the first. */
  readonly done: CoordinatedPut['done'][]
}

/** What the coordinator works with. */
export interface PutCoordinatorParts {
  readonly routing: Routing
  readonly tokens: Tokens
  readonly time: ClusterTime
  readonly replica: Replica
  readonly admission: AdmissionControl
  readonly operations: ReplicaOperations
  readonly hints: HintedHandoff
  readonly detector: FailureDetector
}

export class PutCoordinator {
  readonly #parts: PutCoordinatorParts
  readonly #active = new Map<number, Coordination>()
  /** By {@link nameOf}, like the next one. */
  readonly #byRequest = new Map<string, Coordination>()
  readonly #remembered = new RecentMap<string, CoordinatedResult>(rememberedRequestsMax)
  /** Coordinations to be looked at, by id. */
  readonly #due = new DeadlineQueue<number>()
  #lastMs = 0
  #hasDiskFailed = false

  constructor(parts: PutCoordinatorParts) {
    this.#parts = parts
  }

  /** Puts under way. */
  get active(): number {
    return this.#active.size
  }

  /** Finished puts that are remembered. */
  get remembered(): number {
    return this.#remembered.size
  }

  /** Cluster times of the last put that was begun here, and of the oldest that has not ended: until then all have their copies or their hints. */
  times(now: Instant): { readonly lastMs: number; readonly openSinceMs: number } {
    return { lastMs: this.#lastMs, openSinceMs: this.#active.values().next().value?.startedClusterMs ?? this.#parts.time.at(now) }
  }

  /** True while the oldest put has waited for the disk here until its time was half over. */
  isStalled(now: Instant): boolean {
    const oldest = this.#active.values().next().value
    return oldest !== undefined && this.#isBeingWritten(oldest) && now.ms > (oldest.startedMs + oldest.deadlineMs) / 2
  }

  start(now: Instant, put: CoordinatedPut, effects: Effect[]): void {
    const { routing, tokens, operations, replica } = this.#parts
    const ring = routing.ring()
    const partition = partitionOfKey(ring, put.key)
    const owners = ring.owners(partition)
    const needed = Math.min(put.w, Math.max(owners.length, 1))
    const name = nameOf(put)
    if (this.#joinEarlier(now, put, name, needed, effects)) return
    const coordination: Coordination = {
      id: tokens.next(),
      put,
      name,
      partition,
      owners,
      everOwners: new Set(ownersInBoth(routing.rings(), partition)),
      startedMs: now.ms,
      startedClusterMs: this.#parts.time.at(now),
      deadlineMs: now.ms + put.timeoutMs,
      waitUntilMs: now.ms + Math.min(waits.patienceMs, put.timeoutMs),
      tally: quorumTally(needed),
      dot: undefined,
      stamp: 0,
      wallTime: 0,
      delta: undefined,
      hasOwnValue: put.from !== routing.self && (put.value?.length ?? 0) > valueBytesReturnedMax,
      isTold: false,
      siblings: 0,
      unaware: new Set(),
      keepsFor: new Map(),
      sentAtMs: new Map(),
      reviewAtMs: Number.POSITIVE_INFINITY,
      late: new Set(),
      settled: false,
      done: [put.done]
    }
    this.#lastMs = coordination.startedClusterMs
    this.#active.set(coordination.id, coordination)
    this.#byRequest.set(name, coordination)
    this.#due.add(coordination.deadlineMs, coordination.id)
    const plan = sendingPlan(this.#parts.routing, coordination.partition, put.sloppy)
    if (this.#cannotHint(coordination, plan.get(undefined) ?? [])) return this.#failed(now, coordination, 'hints-full', effects)
    replica.change(now, put.key, operations.mint(this.#mint(coordination, plan)), effects)
  }

  /** A replica answered, this peer's own included. */
  replicated(now: Instant, from: PeerId, message: MessageOf<'replicated'>, effects: Effect[]): void {
    const coordination = this.#active.get(message.id)
    if (coordination === undefined || !wasAsked(coordination.tally, from)) return
    coordination.late.delete(from)
    if (message.status === 'failed' && from === coordination.put.from && coordination.hasOwnValue) {
      // Its caller waits no longer, and it has forgotten the value.
      coordination.hasOwnValue = false
      return this.#send(now, coordination, from, effects)
    }
    if (message.status === 'not-owner' && this.#isUnaware(now, coordination, from)) {
      coordination.unaware.add(from)
      return this.#reviewAt(now, coordination, now.ms + waits.disagreementMs)
    }
    if (message.status !== 'ok') return this.#gaveUp(now, coordination, from, effects)
    coordination.tally = acknowledge(coordination.tally, from)
    if (from === this.#parts.routing.self) {
      this.#parts.admission.served(now, now.ms - coordination.startedMs)
      this.#hasDiskFailed = false
      if (!coordination.isTold) this.#replicate(now, coordination, effects)
    } else this.#parts.detector.times.replied(now, from, coordination.sentAtMs.get(from) ?? now.ms)
    this.#judge(now, coordination, effects)
  }

  /** One of the rings changed: who has become an owner gets the writes that are under way. */
  ringChanged(now: Instant, effects: Effect[]): void {
    const rings = this.#parts.routing.rings()
    for (const coordination of this.#active.values())
      for (const owner of ownersInBoth(rings, coordination.partition)) {
        coordination.everOwners.add(owner)
        if (!wasAsked(coordination.tally, owner)) this.#askOwner(now, coordination, owner, effects)
      }
    for (const coordination of [...this.#active.values()]) this.#judge(now, coordination, effects)
  }

  /** A replica write did not even leave. */
  unsent(now: Instant, peer: PeerId, message: MessageOf<'replicate'>, effects: Effect[]): void {
    const coordination = this.#active.get(message.id)
    if (coordination?.tally.pending.includes(peer) === true) this.#gaveUp(now, coordination, peer, effects)
  }

  /** An owner is back: a put that still waits asks it. */
  reachable(now: Instant, peer: PeerId, effects: Effect[]): void {
    for (const coordination of this.#active.values()) this.#askOwner(now, coordination, peer, effects)
  }

  /** Sends a write that still waits to a peer that owns the key and does not have it. */
  #askOwner(now: Instant, coordination: Coordination, peer: PeerId, effects: Effect[]): void {
    const { tally, partition, settled, keepsFor } = coordination
    const { routing } = this.#parts
    if (settled || !routing.isReachable(peer) || tally.pending.includes(peer) || tally.acknowledged.includes(peer)) return
    if (!ownersInBoth(routing.rings(), partition).includes(peer)) return
    keepsFor.set(peer, routing.ring().isOwner(peer, partition) ? [peer] : [])
    this.#send(now, coordination, peer, effects)
  }

  /** A peer cannot be reached any more. */
  unreachable(now: Instant, peer: PeerId, effects: Effect[]): void {
    for (const coordination of this.#active.values()) {
      if (coordination.tally.pending.includes(peer)) this.#isLate(now, coordination, peer, effects)
    }
  }

  deadline(): number {
    return this.#due.next()
  }

  wake(now: Instant, effects: Effect[]): void {
    for (let due = this.#due.takeDue(now.ms); due !== undefined; due = this.#due.takeDue(now.ms)) {
      const coordination = this.#active.get(due)
      if (coordination === undefined) continue
      if (now.ms >= coordination.deadlineMs) this.#expire(now, coordination, effects)
      else this.#review(now, coordination, effects)
    }
  }

  /** True for an owner that says it is none. Only a write that nobody may stand in for waits for it. */
  #isUnaware(now: Instant, { put, partition, waitUntilMs }: Coordination, peer: PeerId): boolean {
    return !put.sloppy && now.ms < waitUntilMs && ownersInBoth(this.#parts.routing.rings(), partition).includes(peer)
  }

  /** Gives up whoever should have answered by now. */
  #review(now: Instant, coordination: Coordination, effects: Effect[]): void {
    for (const peer of coordination.unaware) this.#send(now, coordination, peer, effects)
    coordination.unaware.clear()
    const { sentAtMs, tally, startedMs, deadlineMs } = coordination
    const { times } = this.#parts.detector
    const dueMs = (peer: PeerId): number => {
      const sentMs = sentAtMs.get(peer) ?? now.ms
      return Math.min(times.dueMs(peer, sentMs, waits.patienceMs), Math.max(sentMs + waits.patienceMs, (startedMs + deadlineMs) / 2))
    }
    const silent = tally.pending.filter(peer => dueMs(peer) <= now.ms)
    for (const peer of silent) if (coordination.tally.pending.includes(peer)) this.#missed(now, coordination, peer, effects)
    if (silent.length === 0) this.#judge(now, coordination, effects)
    this.#reviewAt(now, coordination, Math.min(...coordination.tally.pending.map(dueMs)))
  }

  #reviewAt(now: Instant, coordination: Coordination, atMs: number): void {
    if (atMs === Number.POSITIVE_INFINITY || (coordination.reviewAtMs > now.ms && coordination.reviewAtMs <= atMs)) return
    coordination.reviewAtMs = atMs
    this.#due.add(atMs, coordination.id)
  }

  /**
   * A request that is under way or was acknowledged here before is answered, not repeated. A retry that asks for more, or for less, than the
   * first runs by itself: it finds the same dot, and counts its own acknowledgements. So does one that today's fewer owners would be enough for, and those
   * of the first answer would not.
   */
  #joinEarlier(now: Instant, put: CoordinatedPut, name: string, needed: number, effects: Effect[]): boolean {
    const remembered = this.#remembered.get(name)
    const underway = this.#byRequest.get(name)
    const repeated: CoordinatedPut['done'] = (at, result, out) => put.done(at, { ...result, wallTime: 0 }, out)
    const enoughOf = (n: number): number => Math.max(needed, Math.min(put.w, n))
    if (remembered !== undefined && remembered.acknowledged.length >= enoughOf(remembered.n)) repeated(now, remembered, effects)
    else if (underway?.settled === false && underway.tally.needed === enoughOf(underway.owners.length)) underway.done.push(repeated)
    else return false
    return true
  }

  #end(coordination: Coordination): void {
    this.#active.delete(coordination.id)
    const { name } = coordination
    if (this.#byRequest.get(name) === coordination) this.#byRequest.delete(name)
  }

  /** A coordinator that is no owner may only take what it can keep a hint for. */
  #cannotHint({ owners, put }: Coordination, targets: readonly PeerId[]): boolean {
    const { routing, hints } = this.#parts
    const bytes = put.key.length + (put.value?.length ?? 0)
    return !owners.includes(routing.self) && targets.some(target => hints.isFull(target, bytes))
  }

  #mint(coordination: Coordination, plan: SendingPlan): Parameters<ReplicaOperations['mint']>[0] {
    const { put } = coordination
    const { routing, hints } = this.#parts
    const own = plan.get(undefined) ?? []
    for (const [peer, owners] of plan) if (peer !== undefined) coordination.keepsFor.set(peer, owners)
    coordination.tally = ask(coordination.tally, routing.self)
    return {
      from: put.from,
      key: put.key,
      request: put.request,
      isUpdate: put.isUpdate,
      seen: put.seen,
      value: put.value,
      hints: record => hints.store(own, put.key, record),
      minted: (now, { dot, record, delta, wallTime }, effects) => {
        coordination.wallTime = wallTime
        coordination.dot = dot
        coordination.stamp = stampOf(record.context, dot.actor)
        coordination.delta = delta
        coordination.siblings = maximalSiblings(record).length
        if (!this.#hasDiskFailed) this.#replicate(now, coordination, effects)
        return [this.#ownAnswer(coordination, 'ok'), ...own.map(target => hintStored(target, put.key))]
      },
      refused: (now, reason, effects) => this.#failed(now, coordination, reason, effects),
      fail: (now, failure, effects) => {
        this.#hasDiskFailed = true
        if (coordination.sentAtMs.size === 0) coordination.dot = undefined
        this.#failed(now, coordination, failure, effects)
      }
    }
  }

  /** Nothing was written here. Who was told of it all the same knows the request when the next coordinator asks. */
  #failed(now: Instant, coordination: Coordination, status: PutStatus, effects: Effect[]): void {
    this.#settle(now, coordination, status, effects)
    this.#end(coordination)
  }

  #ownAnswer(coordination: Coordination, status: 'ok'): Effect {
    return { kind: 'send', to: this.#parts.routing.self, lane: 'request', message: { type: 'replicated', id: coordination.id, status } }
  }

  #replicate(now: Instant, coordination: Coordination, effects: Effect[]): void {
    coordination.isTold = true
    for (const peer of coordination.keepsFor.keys()) this.#send(now, coordination, peer, effects)
  }

  #send(now: Instant, coordination: Coordination, peer: PeerId, effects: Effect[]): void {
    const { id, put, delta, isTold } = coordination
    if (delta === undefined || !isTold) return
    coordination.tally = ask(coordination.tally, peer)
    this.#reviewAt(now, coordination, now.ms + waits.patienceMs)
    coordination.sentAtMs.set(peer, now.ms)
    const hintFor = (coordination.keepsFor.get(peer) ?? []).filter(owner => owner !== peer)
    const record = peer === put.from && coordination.hasOwnValue ? sizesOnly(delta) : delta
    effects.push({ kind: 'send', to: peer, lane: 'request', message: { type: 'replicate', id, key: put.key, record, hintFor } })
  }

  #missed(now: Instant, coordination: Coordination, peer: PeerId, effects: Effect[]): void {
    this.#parts.detector.missed(now, peer, coordination.sentAtMs.get(peer) ?? now.ms, effects)
    if (coordination.tally.pending.includes(peer)) this.#isLate(now, coordination, peer, effects)
  }

  #isLate(now: Instant, coordination: Coordination, peer: PeerId, effects: Effect[]): void {
    coordination.late.add(peer)
    this.#gaveUp(now, coordination, peer, effects)
  }

  /** `peer` did not take the write: the next one stands in for the owners it was to keep the write for, at last this peer itself. */
  #gaveUp(now: Instant, coordination: Coordination, peer: PeerId, effects: Effect[]): void {
    coordination.tally = fail(coordination.tally, peer)
    const unserved = coordination.keepsFor.get(peer) ?? []
    coordination.keepsFor.delete(peer)
    const used = new Set([
      ...coordination.owners,
      ...coordination.tally.acknowledged,
      ...coordination.tally.failed,
      ...coordination.keepsFor.keys(),
      this.#parts.routing.self
    ])
    const [standIn] = coordination.put.sloppy ? firstReachable(this.#parts.routing, coordination.partition, 1, false, used) : []
    if (unserved.length > 0) {
      if (standIn === undefined) this.#keepHints(now, coordination, unserved, effects)
      else {
        coordination.keepsFor.set(standIn, unserved)
        this.#send(now, coordination, standIn, effects)
      }
    }
    this.#judge(now, coordination, effects)
  }

  #keepHints(now: Instant, coordination: Coordination, owners: readonly PeerId[], effects: Effect[]): void {
    if (coordination.dot !== undefined) this.#parts.hints.keep(now, owners, coordination.put.key, effects)
  }

  #judge(now: Instant, coordination: Coordination, effects: Effect[]): void {
    if (this.#isHeld(now, coordination)) this.#reached(now, coordination, effects)
    else if (coordination.tally.pending.length === 0) this.#fallShort(now, coordination, effects)
    if (coordination.tally.pending.length === 0 && coordination.settled) this.#end(coordination)
  }

  /**
   * True when W peers hold the write, and W owners in each of the two rings. Stand-ins count in both, and
   * former owners in none; where no other owner may still answer it is enough that W peers hold it, unless the caller wants owners only.
   */
  #isHeld(now: Instant, coordination: Coordination): boolean {
    const { partition, tally, put, waitUntilMs, deadlineMs, everOwners } = coordination
    const { acknowledged, pending, needed } = tally
    const { routing, detector } = this.#parts
    const rings = routing.rings()
    const isUnmet = (owner: PeerId): boolean => now.ms < waitUntilMs && owner !== routing.self && detector.isAwaited(now, owner)
    const mayAnswer = (owner: PeerId): boolean => now.ms < deadlineMs && (pending.includes(owner) || isUnmet(owner))
    const isHeldIn = (ring: Ring): boolean => {
      const inRing = ring.owners(partition)
      const held = acknowledged.filter(peer => inRing.includes(peer) || !everOwners.has(peer)).length
      return held >= Math.min(put.w, inRing.length) || (put.sloppy && !inRing.some(mayAnswer))
    }
    return acknowledged.length >= needed && isHeldIn(rings.next) && (rings.serving === rings.next || isHeldIn(rings.serving))
  }

  /** The write is acknowledged once this peer and a durable one hold it, if any was asked. */
  #reached(now: Instant, coordination: Coordination, effects: Effect[]): void {
    const { settled, tally } = coordination
    if (settled || this.#isBeingWritten(coordination)) return
    const isDurable = (peer: PeerId): boolean => this.#parts.routing.isDurable(peer)
    if (tally.acknowledged.some(isDurable) || !tally.pending.some(isDurable)) this.#settle(now, coordination, 'ok', effects)
  }

  /** Nobody is left to ask: who comes back within the patience still counts, and who is late as long as the caller waits. */
  #fallShort(now: Instant, coordination: Coordination, effects: Effect[]): void {
    const { late, owners, waitUntilMs } = coordination
    const { detector, routing } = this.#parts
    const isUnmet = (owner: PeerId): boolean => owner !== routing.self && detector.isAwaited(now, owner)
    const mayAnswer = [...late].some(peer => detector.isConnected(peer)) || owners.some(isUnmet)
    if (now.ms < waitUntilMs) this.#reviewAt(now, coordination, waitUntilMs)
    else if (mayAnswer) this.#reviewAt(now, coordination, now.ms + waits.patienceMs)
    else this.#settle(now, coordination, 'quorum', effects)
  }

  #expire(now: Instant, coordination: Coordination, effects: Effect[]): void {
    for (const peer of coordination.tally.pending) {
      const unserved = coordination.keepsFor.get(peer) ?? []
      if (unserved.length > 0) this.#keepHints(now, coordination, unserved, effects)
    }
    this.#settle(now, coordination, this.#isHeld(now, coordination) ? 'ok' : 'quorum', effects)
    if (!this.#isBeingWritten(coordination)) this.#end(coordination)
  }

  /** True while the copy here is on its way to the disk. It goes on to the others from there, also when nobody waits for it any more. */
  #isBeingWritten({ tally }: Coordination): boolean {
    return tally.pending.includes(this.#parts.routing.self)
  }

  #settle(now: Instant, coordination: Coordination, status: PutStatus, effects: Effect[]): void {
    if (coordination.settled) return
    coordination.settled = true
    const { tally, owners, everOwners, dot, stamp, wallTime, siblings } = coordination
    const hinted = tally.acknowledged.filter(peer => !everOwners.has(peer))
    const result = { status, dot, stamp, wallTime, acknowledged: tally.acknowledged, hinted, siblings, n: owners.length }
    if (status === 'ok') this.#remembered.set(coordination.name, result)
    for (const done of coordination.done.splice(0)) done(now, result, effects)
    if (dot === undefined && !this.#isBeingWritten(coordination)) this.#end(coordination)
  }
}

/** Callers may use one request id for several keys: each of these writes counts. */
function nameOf({ request, key }: PutCall): string {
  return request + toMapKey(key)
}
