/**
 * Membership (the paper, section 4.8): signed member records, merged into a view that converges on
 * all peers.
 *
 * Records are gossiped when they change, and at a slow heartbeat. Gossip may be lost, so every few
 * seconds each peer also compares views with a random neighbour, and both pull what they lack. A
 * peer signs only its own record, with one exception: an *eviction* is a record by which one member
 * declares another gone. If Ada gets a record about herself that is newer than her own, such as an
 * eviction, she *refutes* it: she publishes her own record again under a higher version.
 *
 * A *view* is the newest record of each member. A record's version is a pair: first the
 * *incarnation*, a counter that a refutation raises, and then a sequence number, which rises with
 * each record that the peer signs. A *run* lasts from a peer's start to its stop. A *transient
 * client* stores nothing, and is in no other peer's view.
 *
 * A comparison, or *view exchange*, narrows the difference down (`view-exchange.ts`). One peer
 * sends the digest of its view. If that differs, the other answers with a summary of its versions.
 * Then each sends the records that the other lacks.
 *
 * Until its *first exchange* has ended, a peer knows only the members that it had stored, and so
 * may have a wrong ring. Other machines ask `knowsMembers` before they rely on the view.
 */
import { equalBytes, toHex } from '../../core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../core/errors.ts'
import type { PeerId, ReplicaId } from '../../core/identifiers.ts'
import { arrivalsMax, checksMax, memberAddressesMax } from '../../core/limits.ts'
import type { Placement } from '../../core/members/former-placement.ts'
import {
  checkMember,
  encodeMember,
  isTransientClient,
  nextDepartureNumber,
  publishableAddresses,
  signMember,
  type MemberRecord,
  type MemberSigner,
  type MemberVerifier
} from '../../core/members/member-record.ts'
import { isGone, type MemberStatus } from '../../core/members/member-status.ts'
import { branchDigestBytes } from '../../core/members/view-branches.ts'
import {
  hasCapacityFor,
  mergeMember,
  type MembershipView
} from '../../core/members/membership-view.ts'
import type { Prng } from '../../core/prng.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine, type Io } from '../machine/io.ts'
import { Semaphore, spawn, type Task } from '../machine/task.ts'
import type { FailureDetector } from './failure-detector.ts'
import { memberRow, MemberWriter, noRow } from './member-writer.ts'
import type { MessageOf } from '../wire/messages.ts'
import { freshReplicaId, takeMintingId } from './minting-id.ts'
import { metaKey } from '../machine/storage-layout.ts'
import { memberKey } from './member-writer.ts'
import type { Neighbourhood } from './neighbourhood.ts'
import { answerSummary, mayBeNewer, summaryOf, viewDigest } from './view-exchange.ts'
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import type { Witness } from '../machine/witness.ts'
import { ceilingAt, forgedMin } from '../../core/ceiling.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import type { ClusterConfiguration } from './hello.ts'
import { hasStoringServer } from './rings.ts'
import { hasProbation, type SettlingOptions } from './probation.ts'

/**
 * `exchange` is the interval of view exchanges, and `heartbeat` that of heartbeats. In a large
 * cluster each member skips heartbeats, so that the whole cluster gossips at most about one in
 * every `heartbeatPerMember` milliseconds.
 */
export const membershipMs = {
  exchange: 3000,
  heartbeat: 30_000,
  heartbeatPerMember: 10_000
} as const

/** Key of the row with the *replica id*, the random name of this storage's contents. */
export const replicaIdKey: Uint8Array = metaKey('replica')

/** This peer's member record at its start. */
export interface OwnMember {
  /** With `sequence`, the version of this run's first record; see `nextRun`. */
  readonly incarnation: number
  readonly sequence: number
  readonly status: MemberStatus
  readonly weight: number
  readonly durable: boolean
  readonly zone: string | undefined
  /** The weight and zone that still serve while copies move to the new ones. */
  readonly former?: Placement | undefined
  readonly replica: ReplicaId
}

export interface MembershipOptions {
  readonly configuration: ClusterConfiguration
  readonly signer: MemberSigner
  readonly verifier: MemberVerifier
  readonly random: Prng
  readonly own: OwnMember
  readonly view: MembershipView
  /** Absence after which a member that is not durable is evicted. */
  readonly evictAfterMs: number
  /**
   * The probation of a new device, which owns nothing until it has been connected for `settleMs`,
   * and then gets `weight` (`settling.ts`).
   *
   * @default the peer owns at once
   */
  readonly settling?: SettlingOptions
  /** Decodes a gossiped record. Simulated peers share the results. @default `decodeMember` */
  readonly recordOf?: (bytes: Uint8Array) => MemberRecord
}

export interface MembershipDependencies {
  readonly io: Io
  readonly witness: Witness
  readonly detector: Pick<FailureDetector, 'connectedPeers' | 'ping'>
  readonly neighbourhood: Pick<Neighbourhood, 'neighbours'>
  readonly viewPolling: { takesTurn(neighbour: PeerId): boolean }
  /** The machines that only a member runs. */
  readonly member:
    | {
        readonly departure: { heard(from: PeerId): void }
        readonly evictions: {
          evictOverdue(): void
          evict(peer: PeerId): void
          mayBeForgotten(record: MemberRecord): boolean
          seen(peers: readonly PeerId[]): void
        }
      }
    | undefined
  readonly gate: {
    readonly isClient: boolean
    readonly clients: ReadonlyMap<PeerId, unknown>
    accepts(record: MemberRecord): boolean
    isOperator(ticket: Uint8Array | undefined): boolean
  }
  /**
   * Called when this peer is joining and has exchanged views with a member, so that it knows the
   * ring.
   */
  viewsAgreed(): void
  membersChanged(peers: readonly PeerId[]): void
  /**
   * Called when this peer receives a record that it has signed itself, and that is newer than the
   * one in its storage. The storage has then gone back in time, as after a restore from a backup,
   * and has forgotten writes that were numbered under its replica id. Those numbers must not be
   * used again, so `replica` is a new id that replaces the old one.
   */
  rolledBack(replica: ReplicaId): void
}

export class Membership extends Machine<MembershipDependencies> {
  #view: MembershipView
  #own: OwnMember
  #sequence: number
  #addresses: readonly string[] = []
  #options: MembershipOptions
  /** Heartbeats before this time do not gossip the own record. */
  #broadcastAtMs = Number.NEGATIVE_INFINITY
  readonly #writer = new MemberWriter({ io: this.io, allDurable: () => this.#confirmDepartures() })
  /** Members that have left and wait until all of this view is durable. */
  readonly #awaitingConfirmation = new Set<PeerId>()
  /**
   * Set until the first view exchange has ended. `with` is the partner of the exchange under way.
   */
  #firstExchange: { readonly with: PeerId | undefined } | undefined = { with: undefined }
  /** The number of messages whose records wait to be checked. One is checked at a time. */
  #pendingChecks = 0
  readonly #checkMutex = new Semaphore(1)

  constructor(dependencies: MembershipDependencies, options: MembershipOptions) {
    super(dependencies)
    this.#options = options
    this.#view = options.view
    this.#own = options.own
    this.#sequence = options.own.sequence
  }

  get view(): MembershipView {
    return this.#view
  }

  /**
   * The view that is compared with others. A transient client leaves itself out, because no other
   * view has it.
   */
  get shared(): MembershipView {
    const { record } = this
    return record !== undefined && isTransientClient(record)
      ? this.#view.without(record.peerId)
      : this.#view
  }

  /** This peer's signer, with its latest ticket. */
  get signer(): MemberSigner {
    return this.#options.signer
  }

  get status(): MemberStatus {
    return this.#own.status
  }

  /** True once the first view exchange has ended. */
  get knowsMembers(): boolean {
    return this.#firstExchange === undefined
  }

  /** This peer's current record; present once started. */
  get record(): MemberRecord | undefined {
    return this.#view.get(this.#options.signer.peerId)
  }

  start(): void {
    this.#publishOwnRecord()
    this.#repeatWithJitter(membershipMs.exchange, () => this.#compareWithRandomPartner())
    this.#repeatWithJitter(membershipMs.heartbeat, () => {
      if (!this.dependencies.gate.isClient) this.dependencies.member?.evictions.evictOverdue()
      if (this.nowMs >= this.#broadcastAtMs) this.#sendHeartbeat()
    })
  }

  #compareWithRandomPartner(): void {
    const { neighbourhood, detector, viewPolling } = this.dependencies
    // Partners are the neighbours, and also evicted members that are still connected. If Ada and
    // Ben have evicted each other during a network partition, neither is the other's neighbour.
    // Without this case, neither would begin an exchange, so neither would learn of the eviction
    // and refute it.
    const isPartner = (each: PeerId): boolean =>
      neighbourhood.neighbours.has(each) || this.#view.get(each)?.status === 'evicted'
    const peers = detector.connectedPeers().filter(isPartner)
    const peer = peers[this.#options.random.below(Math.max(peers.length, 1))]
    if (peer !== undefined && viewPolling.takesTurn(peer)) this.compare(peer)
  }

  /** True when the member's newest record is on this peer's disk. */
  isKept(peer: PeerId): boolean {
    return this.#writer.isDurable(peer)
  }

  /** The stored form of the member record at this storage key, if it is known. */
  rowAt(storageKey: Uint8Array): BatchOperation | undefined {
    const record = this.#view.all().find(({ peerId }) => equalBytes(memberKey(peerId), storageKey))
    return record === undefined ? undefined : memberRow(record)
  }

  identityRow(): BatchOperation {
    return { type: 'put', key: replicaIdKey, value: encodeUtf8(this.#own.replica) }
  }

  /** `done` is called once the new status has been sent to the other members. */
  setStatus(status: MemberStatus, done?: () => void): void {
    if (this.#own.status === status) return
    if (this.#own.status === 'left')
      throw new StoreError(
        'ERR_INTERNAL',
        `A peer that has left was about to become ${status}. Please report this.`
      )
    this.#own = { ...this.#own, status }
    this.#publishOwnRecord(done)
  }

  /**
   * Gives a peer that owned nothing its share of the ring. The incarnation becomes at least 1,
   * because 0 marks a device that has never had a share, and that other views leave out as a
   * transient client.
   */
  joinWith(weight: number): void {
    this.#own = {
      ...this.#own,
      incarnation: Math.max(this.#own.incarnation, 1),
      status: 'joining',
      weight
    }
    this.#publishOwnRecord()
  }

  /**
   * Publishes a new weight and zone. `former` has the old ones for as long as copies are still
   * moving to their new owners (`../handoff/placement-change.ts`).
   */
  setPlacement({ weight, zone }: Placement, former: Placement | undefined): void {
    this.#own = { ...this.#own, weight, zone, former }
    this.#publishOwnRecord()
  }

  setAddresses(addresses: readonly string[]): void {
    const publishable = publishableAddresses(this.#options.signer.peerId, addresses)
    if (publishable.join() === this.#addresses.join()) return
    this.#addresses = publishable
    this.#publishOwnRecord()
  }

  setTicket(ticket: Uint8Array): void {
    this.#options = { ...this.#options, signer: { ...this.#options.signer, ticket } }
    if (this.#own.status !== 'left') this.#publishOwnRecord()
  }

  /** `record` and `members` are from the hello of the new connection. */
  connected(
    peer: PeerId,
    record: MemberRecord | undefined,
    members: readonly MemberRecord[] = []
  ): void {
    if (record !== undefined) {
      const { member, gate } = this.dependencies
      // A member that this peer may have evicted long ago, and then forgotten, is evicted again. It
      // has missed writes, and the eviction makes it join anew and fetch them.
      const isForgotten = member?.evictions.mayBeForgotten(record) === true
      this.merge([record])
      if (isForgotten && !gate.isClient) member.evictions.evict(peer)
    }
    if (members.length > 0 && this.#pendingChecks < arrivalsMax)
      spawn(this.#membersArrived(peer, members))
    else this.compare(peer)
  }

  /**
   * Merges the whole view that a server has sent in its hello, which counts as the first exchange.
   * A comparison follows, to fetch the records that have changed since the hello.
   */
  *#membersArrived(from: PeerId, members: readonly MemberRecord[]): Task {
    // Waiting requests go on as soon as the members are known. So the merge is put off to a later
    // step, by which the other machines have heard of the new connection too.
    yield* this.io.sleep(0)
    if (this.#firstExchange !== undefined) this.#firstExchange = { with: from }
    yield* this.#recordsArrived(from, members)
    this.compare(from)
  }

  /**
   * Forgets the members of a cluster that no longer exists (`recognition.ts`). This peer joins the
   * new one as if it had never met a member.
   */
  forget(peers: readonly PeerId[]): void {
    this.#firstExchange = { with: undefined }
    if (this.#own.status === 'up') this.setStatus('joining')
    for (const peer of peers) this.#view = this.#view.without(peer)
    this.#writer.write(peers.map(noRow))
    this.dependencies.membersChanged(peers)
  }

  /** Begins a view exchange, unless the member has left. */
  compare(peer: PeerId): void {
    if (this.#view.get(peer)?.status !== 'left') this.io.send(peer, viewDigest(this.shared))
  }

  /**
   * Handles a step of a view exchange. A `view-summary` can carry hashes of groups of members,
   * which are called *branches*. The digest that begins an exchange is sent as such a message too,
   * with a single branch that stands for the whole view.
   */
  receive(from: PeerId, message: MessageOf<'view-summary' | 'view-records'>): void {
    if (message.type === 'view-records') {
      this.sendRecords(from, message.wanted)
      // Records beyond the queue's limit come again with the next comparison.
      if (message.records.length > 0 && this.#pendingChecks < arrivalsMax)
        spawn(this.#recordsArrived(from, message.records))
    } else if (message.branches.length === branchDigestBytes)
      this.#digestArrived(from, toHex(message.branches))
    else this.#summaryArrived(from, message)
  }

  /** Spreads a record: directly to the connected peers, and by gossip to all others. */
  tell(record: MemberRecord, done?: () => void): void {
    if (!isTransientClient(record)) {
      this.io.emit({ kind: 'broadcast', bytes: encodeMember(record) })
      for (const peer of this.dependencies.detector.connectedPeers())
        this.io.send(peer, { type: 'view-records', records: [record], wanted: [] })
    }
    done?.()
  }

  /** Equal digests end a view exchange. Otherwise this peer answers with a summary of its view. */
  #digestArrived(from: PeerId, digest: string): void {
    if (digest === this.shared.digest) return this.#onViewsEqual(from)
    if (this.#firstExchange !== undefined) this.#firstExchange = { with: from }
    this.io.send(from, summaryOf(this.shared))
  }

  #onViewsEqual(from: PeerId): void {
    // A sender that is not in this view, although the views are equal, is a transient client. That
    // client's first exchange ends only when it gets a digest from this peer. This peer has sent
    // one when they connected, but that may have been lost, and the periodic exchanges never pick a
    // transient client. So this peer sends its digest again.
    const isSelfMember = this.shared === this.#view
    if (isSelfMember && this.#view.get(from) === undefined) this.compare(from)
    // If one of the two peers has left the cluster, the equal views prove that the other knows so.
    // The peer that has left waits for that proof before it stops.
    if (this.#own.status === 'left') this.dependencies.member?.departure.heard(from)
    else if (this.#view.get(from)?.status === 'left') this.#awaitingConfirmation.add(from)
    this.#confirmDepartures()
    this.#endFirstExchange()
    this.#notifyIfJoining()
  }

  /**
   * Confirms to the members that have left that this peer knows so. Each of them stops once it gets
   * a digest equal to its own. So the digest is sent only when the view is durable, or a crash here
   * could forget the departure.
   */
  #confirmDepartures(): void {
    if (!this.#writer.isAllDurable) return
    for (const peer of this.#awaitingConfirmation) this.io.send(peer, viewDigest(this.shared))
    this.#awaitingConfirmation.clear()
  }

  #summaryArrived(from: PeerId, summary: MessageOf<'view-summary'>): void {
    const reply = answerSummary(this.shared, summary)
    this.io.send(from, reply)
    if (reply.type === 'view-records' && reply.wanted.length === 0) this.#endFirstExchange()
    else if (this.#firstExchange !== undefined) this.#firstExchange = { with: from }
  }

  sendRecords(to: PeerId, peers: readonly PeerId[]): void {
    const records = peers.flatMap(peer => this.shared.get(peer) ?? [])
    if (records.length > 0) this.io.send(to, { type: 'view-records', records, wanted: [] })
  }

  *#recordsArrived(from: PeerId, records: readonly MemberRecord[]): Task {
    this.#pendingChecks += 1
    try {
      yield* this.#checkMutex.run(this.#checkAndMerge(from, records))
    } finally {
      this.#pendingChecks -= 1
    }
  }

  /**
   * Checks a few records in each step, because a signature takes milliseconds in a browser. Then it
   * merges them together.
   */
  *#checkAndMerge(from: PeerId, records: readonly MemberRecord[]): Task {
    const updates: MemberRecord[] = []
    const unknown = records.filter(record => mayBeNewer(record, this.#view.get(record.peerId)))
    if (this.#pendingChecks > 1) yield* this.io.sleep(0)
    for (const [index, record] of unknown.entries()) {
      const verdict = this.#check(from, record)
      if (verdict === 'invalid') return
      if (verdict === 'valid') updates.push(record)
      if ((index + 1) % checksMax === 0) yield* this.io.sleep(0)
    }
    this.merge(updates.filter(record => this.dependencies.gate.accepts(record)))
    // The merge may have preferred another record to the one that arrived, as when two members have
    // evicted the same peer. The sender gets the winning record now, because it may never begin a
    // comparison itself.
    const winners = updates.flatMap(record =>
      this.shared.get(record.peerId) === record ? [] : [record.peerId]
    )
    this.sendRecords(from, winners)
    if (this.#firstExchange?.with === from) this.#endFirstExchange()
    this.#notifyIfJoining()
  }

  /**
   * Verifies one record. An `invalid` record discredits its whole message. A record that is `not
   * admitted` is only skipped, because its sender may accept a secret that this peer has given up.
   */
  #check(from: PeerId, record: MemberRecord): 'valid' | 'not admitted' | 'invalid' {
    const { configuration, verifier } = this.#options
    try {
      checkMember(record, configuration, verifier, this.#view.get(record.peerId))
      return 'valid'
    } catch (error) {
      if (!isStoreError(error) || error.code === 'ERR_INTERNAL') throw error
      this.io.count(`refused.${error.code}`)
      if (error.code === 'ERR_MEMBER_RECORD_INVALID')
        this.dependencies.witness.accuse('forged-member', from, error.message)
      return error.code === 'ERR_NOT_ADMITTED' ? 'not admitted' : 'invalid'
    }
  }

  #endFirstExchange(): void {
    // A client does not wait for equal views. No member takes its record, so they may differ for
    // ever.
    if (this.dependencies.gate.isClient) this.#notifyIfJoining()
    if (this.#firstExchange === undefined) return
    this.#firstExchange = undefined
    this.io.report({ type: 'members-known' })
  }

  /** After the first exchange with any member a joining peer knows the ring. */
  #notifyIfJoining(): void {
    if (this.#own.status === 'joining') this.dependencies.viewsAgreed()
  }

  /**
   * Returns false for a record whose incarnation is so high that the member might never be able to
   * publish a higher one. Such a record is ignored. Otherwise Eve could evict Ada for good, by an
   * eviction with the highest number. So there is a *ceiling* on incarnations, which rises with the
   * wall clock. Ada can soon exceed any number that was accepted.
   */
  #isRefutable({ peerId, issuer, incarnation }: MemberRecord): boolean {
    if (incarnation >= forgedMin)
      this.dependencies.witness.accuse(
        'forged-member',
        issuer,
        `It signed a record of ${peerId} with the incarnation ${incarnation}.`
      )
    // One above the known incarnation always counts. So a peer that has taken Ada's eviction also
    // takes her refutation, even if its clock, and with it the ceiling, was set back since.
    return (
      incarnation <= ceilingAt(this.io.now.wallMs) ||
      incarnation <= (this.#view.get(peerId)?.incarnation ?? 0) + 1
    )
  }

  /**
   * Merges checked records. A full view takes no new member. `done` is called once their write has
   * ended, durable or not.
   */
  merge(records: readonly MemberRecord[], done?: () => void): void {
    const changed: MemberRecord[] = []
    const forgotten: PeerId[] = []
    for (const record of records.filter(each => !isTransientClient(each))) {
      if (!this.#isRefutable(record)) continue
      if (!hasCapacityFor(this.#view, record)) {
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
    const aboutSelf = changed.find(record => record.peerId === this.#options.signer.peerId)
    // A record about this peer is not stored; its refutation is.
    const rows = changed
      .filter(record => record !== aboutSelf)
      .map(record => ({ peer: record.peerId, batch: [memberRow(record)] }))
    this.#writer.write([...rows, ...forgotten.map(noRow)], done)
    if (aboutSelf !== undefined) this.#refute(aboutSelf)
    const peers = changed.map(record => record.peerId)
    this.dependencies.membersChanged(peers)
  }

  /**
   * Refutes a newer record about this peer: an eviction, or its own record from a run that its
   * storage has forgotten, as after a restore from a backup. An evicted peer has missed writes to
   * its partitions, so it joins again.
   *
   * Say that Ben evicts Ada in her incarnation 3 while her laptop sleeps. She wakes, gets that
   * record, and publishes incarnation 4, which replaces the eviction in every view.
   *
   * Her sequence number goes back to the first of this run, and not to 0. Suppose that others get
   * her refutation, and she crashes before it is durable. Her next run refutes the same eviction,
   * again with incarnation 4. If both records had the sequence number 0, two different records
   * would have one version. Each run has higher sequence numbers than the last, which prevents
   * that.
   */
  #refute(record: MemberRecord): void {
    // If this peer has signed the record itself, its storage has forgotten a run.
    const isRolledBack = record.issuer === this.#options.signer.peerId
    const replica = isRolledBack ? freshReplicaId(this.#options.random) : this.#own.replica
    // A full replica goes on serving its user, and catches up with each member that it meets.
    const joinsAgain = !isRolledBack && !isFullyReplicated(this.#options.configuration)
    const status = this.#own.status === 'up' && joinsAgain ? 'joining' : this.#own.status
    const settlesAgain =
      !isRolledBack && status === 'joining' && hasProbation(this.#options.settling)
    this.#own = { ...this.#own, incarnation: record.incarnation + 1, replica, status }
    // The peer owns nothing until it has stayed for a while again (`settling.ts`).
    if (settlesAgain && hasStoringServer(this.#view)) this.#own = { ...this.#own, weight: 0 }
    this.#sequence = this.#options.own.sequence
    if (isRolledBack) this.dependencies.rolledBack(replica)
    this.#publishOwnRecord()
  }

  /** Signs and stores a new own record. It is sent once the write has ended, durable or not. */
  #publishOwnRecord(done?: () => void): void {
    const { signer, configuration } = this.#options
    // A former weight and zone matter only in the serving ring, and a peer that is joining or has
    // left is not in that ring.
    if (this.status === 'joining' || this.status === 'left')
      this.#own = { ...this.#own, former: undefined }
    const { incarnation, status, weight, durable, zone, former, replica } = this.#own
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
        // The former placement is encoded as one more address, so the real ones leave space for it.
        ...(former && { former, addresses: this.#addresses.slice(0, memberAddressesMax - 1) }),
        ending: isGone(status) ? nextDepartureNumber(this.#view.lastDepartureNumber) : 0
      },
      configuration.cluster,
      signer
    )
    this.#sequence += 1
    this.#view = this.#view.with(record)
    // `takeMintingId` deletes the id that the last run may have saved for this run's writes. A
    // saved id may be used only once (`minting-id.ts`).
    const batch = [this.identityRow(), memberRow(record), takeMintingId]
    this.#writer.write([{ peer: signer.peerId, batch }], () => this.tell(record, done))
    this.dependencies.membersChanged([signer.peerId])
  }

  /**
   * Gossips this peer's record as a heartbeat. The more members there are, the longer the pause
   * until the next one.
   */
  #sendHeartbeat(): void {
    const { record } = this
    const { heartbeat, heartbeatPerMember } = membershipMs
    const membersWithoutPause = heartbeat / heartbeatPerMember
    this.#broadcastAtMs =
      this.nowMs + (this.#view.present.length - membersWithoutPause) * heartbeatPerMember
    if (record !== undefined && !isTransientClient(record))
      this.io.emit({ kind: 'broadcast', bytes: encodeMember(record) })
  }

  /**
   * Runs a function again and again. Each pause is between 3/4 and 5/4 of `ms`, so that peers do
   * not synchronize.
   */
  #repeatWithJitter(ms: number, run: () => void): void {
    this.io.at(
      this.nowMs + Math.floor(ms * 0.75) + this.#options.random.below(Math.floor(ms / 2)),
      () => {
        this.#repeatWithJitter(ms, run)
        run()
      }
    )
  }
}
