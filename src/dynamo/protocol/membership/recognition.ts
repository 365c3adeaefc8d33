/**
 * Lets a device recognise that its cluster was rebuilt. Say that an operator wipes all servers, and
 * starts new ones with the old cluster name and key. They admit Ada's browser, but her view still
 * lists the old servers, which are gone for good. She would wait for those. If she is a member, she
 * would also spread their *records*, which in this file are the entries of a membership view, and
 * the new ring would give partitions to servers that do not exist.
 *
 * A server's view keeps the records of other servers, even of those that have left the cluster. So
 * if two views have no server in common, they belong to two different clusters. Before a device
 * takes the record of an unknown server, it sends the ids of its own servers to that record's
 * sender, and asks whether the sender knows any of them. The device takes the cluster for rebuilt
 * if three things hold: the sender knows none of those servers, the sender reaches a server of its
 * own, and the device reaches none of the old ones. The device then forgets the members that it
 * cannot reach. It keeps its copies and writes, and joins like a newcomer.
 *
 * Nobody is evicted. If the old servers turn up after all, they meet the device, and the two
 * clusters become one.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { messageEntriesMax } from '../../core/limits.ts'
import type { MemberRecord } from '../../core/members/member-record.ts'
import { Machine, type Io } from '../machine/io.ts'
import { spawn, type Task } from '../machine/task.ts'
import type { MessageOf } from '../wire/messages.ts'
import type { FailureDetector } from './failure-detector.ts'
import type { Membership } from './membership.ts'
import type { Rpc } from './rpc.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import type { Neighbourhood } from './neighbourhood.ts'

/** The time for a reply, and the pause before a server of another cluster is asked again. */
const askMs = 1000

export interface RecognitionDependencies {
  readonly io: Io
  readonly self: PeerId
  readonly membership: Membership
  readonly detector: FailureDetector
  readonly neighbourhood: Pick<Neighbourhood, 'rings'>
  readonly rpc: Rpc
}

export class Recognition extends Machine<RecognitionDependencies> {
  /** Connected peers whose records may be taken. */
  readonly #recognised = new Set<PeerId>()
  /** Connected servers that are not in the view yet, with the records from their hellos. */
  readonly #heldHellos = new Map<PeerId, MemberRecord>()
  readonly #asked = new Set<PeerId>()

  /** Passes a new connection on to the membership, at once unless it is to an unknown server. */
  connected(
    peer: PeerId,
    record: MemberRecord | undefined,
    members?: readonly MemberRecord[]
  ): void {
    this.disconnected(peer)
    if (record === undefined || this.#mayMergeUnasked(peer, [record]))
      return this.dependencies.membership.connected(peer, record, members)
    this.#heldHellos.set(peer, record)
    this.#ask(peer)
  }

  disconnected(peer: PeerId): void {
    this.#recognised.delete(peer)
    this.#heldHellos.delete(peer)
  }

  /**
   * Passes a part of a view exchange on to the membership. A message is dropped while its sender's
   * cluster is in doubt. Its records come again with the next exchange.
   */
  receive(from: PeerId, message: MessageOf<'view-summary' | 'view-records'>): void {
    if (this.#heldHellos.has(from)) return
    if (message.type === 'view-records' && !this.#mayMergeUnasked(from, message.records))
      this.#ask(from)
    else this.dependencies.membership.receive(from, message)
  }

  /**
   * Returns true if a gossiped record must be ignored: it is of an unknown server, and this device
   * reaches none of its own servers. The record may then be from a rebuilt cluster, and with gossip
   * the device has no sender to ask.
   */
  ignores(record: MemberRecord): boolean {
    if (!this.#isUnknownServer(record) || !this.#isDevice) return false
    const servers = this.#servers()
    return servers.length > 0 && !servers.some(({ peerId }) => this.#reaches(peerId))
  }

  answer(from: PeerId, { id, servers }: MessageOf<'recognise'>): void {
    // Servers that are still joining do not count as a cluster of their own. A new server of the
    // old cluster may have met the asking device before any other member, and so know none of the
    // device's servers yet.
    const serving = this.#servers().filter(({ status }) => status !== 'joining')
    const isSame =
      serving.length === 0 ||
      servers.some(server => this.dependencies.membership.view.get(server) !== undefined)
    this.io.send(from, {
      type: 'recognised',
      id,
      isSame,
      hasServer: serving.some(({ peerId }) => this.#reaches(peerId))
    })
  }

  /**
   * True if these records may be merged without asking their sender about its cluster. A device
   * asks only if all of this holds: the records include an unknown server, the device already knows
   * some servers, and the sender is neither one of those nor recognised yet.
   */
  #mayMergeUnasked(from: PeerId, records: readonly MemberRecord[]): boolean {
    const { membership } = this.dependencies
    if (!this.#isDevice || this.#recognised.has(from)) return true
    if (!records.some(record => this.#isUnknownServer(record))) return true
    return membership.view.get(from)?.durable === true || this.#servers().length === 0
  }

  #ask(peer: PeerId): void {
    if (this.#asked.has(peer)) return
    this.#asked.add(peer)
    spawn(this.#askUntilKnown(peer), () => this.#asked.delete(peer))
  }

  *#askUntilKnown(peer: PeerId): Task {
    do {
      const { view } = this.dependencies.membership
      const servers = this.#servers().map(({ peerId }) => peerId)
      const question = (id: number): MessageOf<'recognise'> => ({
        type: 'recognise',
        id,
        servers: servers.slice(0, messageEntriesMax)
      })
      const reply = yield* this.dependencies.rpc.call(peer, question, 'recognised', askMs)
      // If the members have changed meanwhile, the reply may be about the wrong servers.
      const isOutdated = view.present !== this.dependencies.membership.view.present
      if (typeof reply === 'string' || isOutdated) yield* this.io.sleep(askMs / 10)
      else if (this.#checkReply(peer, servers, reply)) return
      else yield* this.io.sleep(askMs)
    } while (this.#heldHellos.has(peer))
  }

  /** True if the peer's records count from now on. */
  #checkReply(
    peer: PeerId,
    servers: readonly PeerId[],
    { isSame, hasServer }: MessageOf<'recognised'>
  ): boolean {
    const { membership, detector } = this.dependencies
    if (!detector.isConnected(peer)) return false
    // The sender belongs to another cluster. Its records are taken only if it reaches a server of
    // that cluster.
    if (!isSame && !hasServer) return false
    const seemsRebuilt =
      !isSame && servers.length > 0 && !servers.some(server => this.#reaches(server))
    if (seemsRebuilt) {
      // Just after this device's start, one of its old servers may still connect.
      if (servers.some(server => detector.isAwaited(server))) return false
      this.#forgetMembers()
    }
    const record = this.#heldHellos.get(peer)
    this.#heldHellos.delete(peer)
    this.#recognised.add(peer)
    membership.connected(peer, record)
    return true
  }

  #forgetMembers(): void {
    const { membership, detector } = this.dependencies
    const gone = membership.view
      .all()
      .flatMap(({ peerId }) => (this.#reaches(peerId) ? [] : [peerId]))
    this.#recognised.clear()
    membership.forget(gone)
    for (const peer of gone) detector.forget(peer)
    this.io.report({ type: 'cluster-rebuilt', forgotten: gone.length })
  }

  /**
   * True if this peer needs recognition. With full replication nobody waits for a server that is
   * gone, so any two rings just merge.
   */
  get #isDevice(): boolean {
    const { membership, neighbourhood } = this.dependencies
    return membership.record?.durable === false && !isFullyReplicated(neighbourhood.rings.next)
  }

  #isUnknownServer({ durable, peerId }: MemberRecord): boolean {
    return durable && this.dependencies.membership.view.get(peerId) === undefined
  }

  /** The durable members that have not gone. */
  #servers(): readonly MemberRecord[] {
    const { view } = this.dependencies.membership
    return view.present.flatMap(peer => view.get(peer) ?? []).filter(({ durable }) => durable)
  }

  #reaches(peer: PeerId): boolean {
    return peer === this.dependencies.self || this.dependencies.detector.isConnected(peer)
  }
}
