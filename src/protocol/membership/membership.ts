/**
 * Who is in the cluster (the paper, section 4.8): signed member records, merged into a view that ends up the same everywhere.
 *
 * Records spread by gossip when they change and at a slow heartbeat. Gossip may be lost, so each peer also compares the digest of its view
 * with a random peer every few seconds, and both pull what they lack. Nobody speaks for another; what others say about this peer is
 * answered with a higher incarnation.
 */
import { equalBytes, toHex } from '../../core/bytes.ts'
import { isStoreError } from '../../core/errors.ts'
import type { PeerId, ReplicaId } from '../../core/identifiers.ts'
import { arrivalsMax, checksMax, goneMembersMax, gossipPerSecondMax, messageEntriesMax } from '../../core/limits.ts'
import {
  checkMember,
  decodeMember,
  encodeMember,
  evictionOf,
  isFirstRun,
  isGone,
  isPassing,
  nextEnding,
  publishableAddresses,
  signMember,
  type MemberRecord,
  type MemberSigner,
  type MemberStatus,
  type MemberVerifier
} from '../../core/members/member-record.ts'
import type { Admittance } from '../../core/members/ticket.ts'
import { branchDigestBytes } from '../../core/members/view-branches.ts'
import { hasRoomFor, mergeMember, type MembershipView } from '../../core/members/membership-view.ts'
import type { Prng } from '../../core/prng.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine, type Io } from '../machine/io.ts'
import { Semaphore, spawn, type Task } from '../machine/task.ts'
import type { FailureDetector } from './failure-detector.ts'
import { memberRow, MemberKeeper, noRow } from './member-keeper.ts'
import type { MessageOf } from '../wire/messages.ts'
import { freshReplicaId, takeMintingId } from './minting-id.ts'
import { memberKey, metaKey } from '../machine/storage-layout.ts'
import type { Neighbourhood } from './neighbourhood.ts'
import { answerSummary, compareVersions, isNews, summaryOf, viewDigest } from './view-exchange.ts'
import { encodeUtf8 } from '../../core/codec.ts'

/** How often views are compared with a random peer, and the own record is gossiped again: the latter at most once in ten seconds by all members together. */
export const membershipMs = { exchange: 3000, heartbeat: 30_000, heartbeatPerMember: 10_000 } as const

/** Meta row of this storage incarnation's replica id. */
export const replicaIdKey: Uint8Array = metaKey('replica')

/** What this peer says of itself when it starts. */
export interface OwnMember {
  /** Version of the first that it says; see `nextRun`. */
  readonly incarnation: number
  readonly sequence: number
  readonly status: MemberStatus
  readonly weight: number
  readonly durable: boolean
  readonly zone: string | undefined
  readonly replica: ReplicaId
}

export interface MembershipOptions {
  readonly configuration: Admittance
  readonly signer: MemberSigner
  readonly verifier: MemberVerifier
  readonly random: Prng
  readonly own: OwnMember
  readonly view: MembershipView
  /** Absence after which a member that is not durable is evicted. */
  readonly evictAfterMs: number
  /** Reads a gossiped record; simulated peers share what they have in common. @default the codec itself */
  readonly recordOf?: (bytes: Uint8Array) => MemberRecord
}

export interface MembershipParts {
  readonly io: Io
  readonly detector: Pick<FailureDetector, 'connectedPeers' | 'ping'>
  readonly neighbourhood: Pick<Neighbourhood, 'neighbours'>
  readonly departure: { heard(from: PeerId): void }
  /** This peer is joining, and has exchanged views with a member: it knows the ring. */
  viewsAgreed(): void
  membersChanged(peers: readonly PeerId[]): void
  /** Another process used this storage's identity later than this one knew: its replica id is not safe any more. */
  rolledBack(replica: ReplicaId): void
}

export class Membership extends Machine<MembershipParts> {
  #view: MembershipView
  #own: OwnMember
  #sequence: number
  #addresses: readonly string[] = []
  readonly #options: MembershipOptions
  /** Not before this time, however many heartbeats pass. */
  #broadcastAtMs = Number.NEGATIVE_INFINITY
  /** Members without a connection, and since when. */
  #absentSinceMs = new Map<PeerId, number>()
  /** Those that were absent for too long at the last heartbeat. The others have been asked whether they see them. */
  #missed: readonly PeerId[] = []
  readonly #keeper = new MemberKeeper({ io: this.io, allKept: () => this.#tellParting() })
  /** Members that have left and wait until all of this view is durable. */
  readonly #parting = new Set<PeerId>()
  /** Until the first exchange with any member has ended: with whom one is under way. */
  #firstExchange: { readonly with: PeerId | undefined } | undefined = { with: undefined }
  /** Messages whose records wait to be checked. One is checked at a time. */
  #arrivals = 0
  readonly #checking = new Semaphore(1)
  #gossipSecond = 0
  #gossipCount = 0

  constructor(parts: MembershipParts, options: MembershipOptions) {
    super(parts)
    this.#options = options
    this.#view = options.view
    this.#own = options.own
    this.#sequence = options.own.sequence
  }

  get view(): MembershipView {
    return this.#view
  }

  /** What views are compared by. A client that passes by knows itself, and nobody else has to. */
  get shared(): MembershipView {
    const { record } = this
    return record !== undefined && isPassing(record) ? this.#view.without(record.peerId) : this.#view
  }

  get status(): MemberStatus {
    return this.#own.status
  }

  /** True once this peer knows all that another member knew. */
  get knowsMembers(): boolean {
    return this.#firstExchange === undefined
  }

  /** This peer's current record; present once started. */
  get record(): MemberRecord | undefined {
    return this.#view.get(this.#options.signer.peerId)
  }

  start(): void {
    this.#publish()
    this.#every(membershipMs.exchange, () => {
      const peers = this.parts.detector.connectedPeers().filter(each => this.parts.neighbourhood.neighbours.has(each))
      const peer = peers[this.#options.random.below(Math.max(peers.length, 1))]
      if (peer !== undefined) this.compare(peer)
    })
    this.#every(membershipMs.heartbeat, () => {
      this.#evictAbsent()
      if (this.nowMs >= this.#broadcastAtMs) this.#broadcast()
    })
  }

  /** True when a restart would not forget what this peer knows of that member. */
  isKept(peer: PeerId): boolean {
    return this.#keeper.isKept(peer)
  }

  /** The stored form of the member record at this storage key, if it is known. */
  rowAt(storageKey: Uint8Array): BatchOperation | undefined {
    const record = this.#view.all().find(({ peerId }) => equalBytes(memberKey(peerId), storageKey))
    return record === undefined ? undefined : memberRow(record)
  }

  /** The row of this storage incarnation's replica id. */
  identityRow(): BatchOperation {
    return { type: 'put', key: replicaIdKey, value: encodeUtf8(this.#own.replica) }
  }

  /** This peer's status changed; `told` is called once the others were told. */
  setStatus(status: MemberStatus, told?: () => void): void {
    if (this.#own.status === status) return
    this.#own = { ...this.#own, status }
    this.#publish(told)
  }

  setAddresses(addresses: readonly string[]): void {
    const publishable = publishableAddresses(this.#options.signer.peerId, addresses)
    if (publishable.join() === this.#addresses.join()) return
    this.#addresses = publishable
    this.#publish()
  }

  /** A connection was admitted: its hello carried `record`; then views are compared at once. */
  connected(peer: PeerId, record: MemberRecord | undefined): void {
    if (record !== undefined) {
      const isForgotten = this.#mayBeForgotten(record)
      this.#merge([record])
      if (isForgotten) this.evict(peer)
    }
    this.compare(peer)
  }

  /** Begins to compare views with a member, unless that has left. */
  compare(peer: PeerId): void {
    if (this.#view.get(peer)?.status !== 'left') this.io.send(peer, viewDigest(this.shared))
  }

  /** A gossip message: accepted ones are passed on by the network. */
  gossip(bytes: Uint8Array): 'accept' | 'ignore' | 'reject' {
    const second = Math.floor(this.nowMs / 1000)
    this.#gossipCount = second === this.#gossipSecond ? this.#gossipCount + 1 : 1
    this.#gossipSecond = second
    if (this.#gossipCount > gossipPerSecondMax) return 'ignore'
    try {
      const record = (this.#options.recordOf ?? decodeMember)(bytes)
      // Whoever passes on a newcomer that finds no room here did nothing wrong.
      if (isPassing(record) || !hasRoomFor(this.#view, record)) return 'ignore'
      const known = this.#view.get(record.peerId)
      // What was checked before is passed on, and what is outdated stops here, without another look at its signature.
      if (known === record || (known !== undefined && equalBytes(encodeMember(known), bytes))) return 'accept'
      if (compareVersions(record, known) < 0) return 'ignore'
      checkMember(record, this.#options.configuration, this.#options.verifier, known)
      this.#merge([record])
      return 'accept'
    } catch (error) {
      if (!isStoreError(error)) throw error
      return error.code === 'ERR_NOT_ADMITTED' ? 'ignore' : 'reject'
    }
  }

  receive(from: PeerId, message: MessageOf<'view-summary' | 'view-records'>): void {
    if (message.type === 'view-records') {
      this.#sendRecords(from, message.wanted)
      // Records beyond the bound come again with the next comparison.
      if (message.records.length > 0 && this.#arrivals < arrivalsMax) spawn(this.#recordsArrived(from, message.records))
    } else if (message.branches.length === branchDigestBytes) this.#digestArrived(from, toHex(message.branches))
    else this.#summaryArrived(from, message)
  }

  /**
   * Members that are not durable, such as tabs, do not say that they are gone for good. One is evicted that nobody sees: it may be this peer's way to it that is
   * broken. A peer that sees nobody evicts nobody.
   */
  #evictAbsent(): void {
    const connected = new Set(this.parts.detector.connectedPeers())
    const evicted: MemberRecord[] = []
    const before = this.#absentSinceMs
    this.#absentSinceMs = new Map()
    const missed: PeerId[] = []
    for (const peer of this.parts.neighbourhood.neighbours) {
      const record = this.#view.get(peer)
      if (record === undefined || connected.has(peer)) continue
      const isMeantToStay = record.durable && record.status !== 'leaving'
      if (isMeantToStay || isGone(record.status)) continue
      const sinceMs = before.get(peer) ?? this.nowMs
      this.#absentSinceMs.set(peer, sinceMs)
      if (connected.size === 0 || this.nowMs - sinceMs < this.#options.evictAfterMs) continue
      if (this.#missed.includes(peer)) evicted.push(this.#evictionOf(record))
      else if (missed.length < messageEntriesMax) missed.push(peer)
    }
    this.#missed = missed
    if (missed.length > 0) for (const peer of connected) this.parts.detector.ping(peer, missed)
    this.#merge(evicted)
    for (const record of evicted) this.io.emit({ kind: 'broadcast', bytes: encodeMember(record) })
  }

  /** Another member is connected to these, which this one misses. */
  seen(peers: readonly PeerId[]): void {
    if (peers.length === 0) return
    this.#missed = this.#missed.filter(peer => !peers.includes(peer))
    for (const peer of peers) if (this.#absentSinceMs.has(peer)) this.#absentSinceMs.set(peer, this.nowMs)
  }

  /** An operator declares a member gone for good; `told` is called once this is kept, or the disk refused, and the others were told. */
  evict(peer: PeerId, told?: () => void): void {
    const record = this.#view.get(peer)
    if (record === undefined || isGone(record.status)) return told?.()
    const eviction = this.#evictionOf(record)
    this.#merge([eviction], () => this.#tell(eviction, told))
  }

  #evictionOf(record: MemberRecord): MemberRecord {
    return signMember(evictionOf(record, nextEnding(this.#view.lastEnding)), this.#options.configuration.cluster, this.#options.signer)
  }

  /**
   * True for a member of which this peer ought to know, and does not: it is up, not for the first time, and endings were forgotten. So it may have been
   * evicted, and miss what its partitions' owners took since.
   */
  #mayBeForgotten(record: MemberRecord): boolean {
    const isUp = this.#own.status === 'up' && record.status === 'up' && !isPassing(record)
    return isUp && !isFirstRun(record) && this.#view.goneCount >= goneMembersMax && this.#view.get(record.peerId) === undefined
  }

  /** To all that can be told at once, and to the others by whom those tell. */
  #tell(record: MemberRecord, told?: () => void): void {
    if (!isPassing(record)) {
      this.io.emit({ kind: 'broadcast', bytes: encodeMember(record) })
      for (const peer of this.parts.detector.connectedPeers()) this.io.send(peer, { type: 'view-records', records: [record], wanted: [] })
    }
    told?.()
  }

  #digestArrived(from: PeerId, digest: string): void {
    if (digest === this.shared.digest) {
      // A client that passes by is a member to nobody, so nobody compares views with it again: it would wait for ever for an answer that was lost.
      if (this.shared === this.#view && this.#view.get(from) === undefined) this.compare(from)
      if (this.#own.status === 'left') this.parts.departure.heard(from)
      else if (this.#view.get(from)?.status === 'left') this.#parting.add(from)
      this.#tellParting()
      this.#knowsMembers()
      return this.#agreed()
    }
    if (this.#firstExchange !== undefined) this.#firstExchange = { with: from }
    this.io.send(from, summaryOf(this.shared))
  }

  /** A member that has left goes once somebody would remember all that it knew: it is shown the same digest when that is durable, and not before. */
  #tellParting(): void {
    if (!this.#keeper.isAllKept) return
    for (const peer of this.#parting) this.io.send(peer, viewDigest(this.shared))
    this.#parting.clear()
  }

  #summaryArrived(from: PeerId, summary: MessageOf<'view-summary'>): void {
    const reply = answerSummary(this.shared, summary)
    this.io.send(from, reply)
    if (reply.type === 'view-records' && reply.wanted.length === 0) this.#knowsMembers()
    else if (this.#firstExchange !== undefined) this.#firstExchange = { with: from }
  }

  #sendRecords(to: PeerId, peers: readonly PeerId[]): void {
    const records = peers.flatMap(peer => this.shared.get(peer) ?? [])
    if (records.length > 0) this.io.send(to, { type: 'view-records', records, wanted: [] })
  }

  *#recordsArrived(from: PeerId, records: readonly MemberRecord[]): Task {
    this.#arrivals += 1
    try {
      yield* this.#checking.run(this.#takeRecords(from, records))
    } finally {
      this.#arrivals -= 1
    }
  }

  /** Checks a few records in each step, because a signature takes milliseconds in a browser. Then it merges them together. */
  *#takeRecords(from: PeerId, records: readonly MemberRecord[]): Task {
    const news: MemberRecord[] = []
    const unknown = records.filter(record => isNews(record, this.#view.get(record.peerId)))
    if (this.#arrivals > 1) yield* this.io.sleep(0)
    for (const [index, record] of unknown.entries()) {
      try {
        checkMember(record, this.#options.configuration, this.#options.verifier, this.#view.get(record.peerId))
        news.push(record)
      } catch (error) {
        if (!isStoreError(error) || error.code === 'ERR_INTERNAL') throw error
        this.io.count(`refused.${error.code}`)
        // A wrong ticket is not the sender's fault: it may accept a secret that this peer has given up.
        if (error.code !== 'ERR_NOT_ADMITTED') return
      }
      if ((index + 1) % checksMax === 0) yield* this.io.sleep(0)
    }
    this.#merge(news)
    // Where another version wins, such as one of two evictions, the sender is told. It may never begin a comparison itself.
    const outdone = news.flatMap(record => (this.shared.get(record.peerId) === record ? [] : [record.peerId]))
    this.#sendRecords(from, outdone)
    if (this.#firstExchange?.with === from) this.#knowsMembers()
    this.#agreed()
  }

  /** All that another member knew is known here. */
  #knowsMembers(): void {
    if (this.#firstExchange === undefined) return
    this.#firstExchange = undefined
    this.io.report({ type: 'members-known' })
  }

  /** After the first exchange with any member a joining peer knows the ring. */
  #agreed(): void {
    if (this.#own.status === 'joining') this.parts.viewsAgreed()
  }

  /** Merges checked records, but no newcomer into a full view; `told` is called once they are kept, or the disk refused. */
  #merge(records: readonly MemberRecord[], told?: () => void): void {
    const changed: MemberRecord[] = []
    const forgotten: PeerId[] = []
    for (const record of records.filter(each => !isPassing(each))) {
      if (!hasRoomFor(this.#view, record)) {
        this.io.count('refused.ERR_MEMBERS_FULL')
        continue
      }
      const merged = mergeMember(this.#view, record)
      if (!merged.changed) continue
      this.#view = merged.view
      changed.push(record)
      if (merged.forgotten !== undefined) forgotten.push(merged.forgotten)
    }
    if (changed.length === 0) return
    const about = changed.find(record => record.peerId === this.#options.signer.peerId)
    // What others say of this peer is not kept, but the answer to it.
    const rows = changed.filter(record => record !== about).map(record => ({ peer: record.peerId, batch: [memberRow(record)] }))
    this.#keeper.keep([...rows, ...forgotten.map(noRow)], told)
    if (about !== undefined) this.#refute(about)
    const peers = changed.map(record => record.peerId)
    this.parts.membersChanged(peers)
  }

  /**
   * Somebody knows a newer record of this peer than it made itself: an eviction, or its own words from a life that it has forgotten. One that was evicted
   * is no owner any more, and has missed what its partitions' owners took: it joins again. It goes on with the sequences of this run: others may hear
   * it before it is kept, and the next run must not say something else under the same version.
   */
  #refute(record: MemberRecord): void {
    const forgotten = record.issuer === this.#options.signer.peerId
    const replica = forgotten ? freshReplicaId(this.#options.random) : this.#own.replica
    const status = this.#own.status === 'up' && !forgotten ? 'joining' : this.#own.status
    this.#own = { ...this.#own, incarnation: record.incarnation + 1, replica, status }
    this.#sequence = this.#options.own.sequence
    if (forgotten) this.parts.rolledBack(replica)
    this.#publish()
  }

  /** Signs the own record anew, keeps it, and tells the others once it is kept, or the disk refused. */
  #publish(told?: () => void): void {
    const { signer, configuration } = this.#options
    const { incarnation, status, weight, durable, zone, replica } = this.#own
    const record = signMember(
      {
        peerId: signer.peerId,
        incarnation,
        sequence: this.#sequence,
        status,
        weight,
        durable,
        zone,
        replica,
        addresses: this.#addresses,
        ending: isGone(status) ? nextEnding(this.#view.lastEnding) : 0
      },
      configuration.cluster,
      signer
    )
    this.#sequence += 1
    this.#view = this.#view.with(record)
    const batch = [this.identityRow(), memberRow(record), takeMintingId]
    this.#keeper.keep([{ peer: signer.peerId, batch }], () => this.#tell(record, told))
    this.parts.membersChanged([signer.peerId])
  }

  #broadcast(): void {
    const { record } = this
    this.#broadcastAtMs =
      this.nowMs + (this.#view.present.length - membershipMs.heartbeat / membershipMs.heartbeatPerMember) * membershipMs.heartbeatPerMember
    if (record !== undefined && !isPassing(record)) this.io.emit({ kind: 'broadcast', bytes: encodeMember(record) })
  }

  /** Each pause is between 3/4 and 5/4 of `ms`, so that peers do not fall into step. */
  #every(ms: number, run: () => void): void {
    this.io.at(this.nowMs + Math.floor(ms * 0.75) + this.#options.random.below(Math.floor(ms / 2)), () => {
      this.#every(ms, run)
      run()
    })
  }
}
