/**
 * Tells whether a full replica's own writes exist anywhere else, so that an app can warn its user
 * before she closes the only copy. It answers that for three kinds of holder: any other member, a
 * server, and a *mailbox*, in which a relay stores a group's entries.
 *
 * For each kind, one dirty bit says that such a holder may lack some write. The bits are stored in
 * the batch of each write, so they are right after a crash too. A write is *shared* once another
 * member acknowledges it, or a mailbox has it. A write may get no acknowledgement, for example if
 * it was made offline. It then reaches the others by a Merkle exchange, so it counts as shared once
 * a later exchange with a member has succeeded.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { none } from '../../core/containers/short-list.ts'
import type { PeerId } from '../../core/identifiers.ts'
import type { MemberRecord } from '../../core/members/member-record.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine, type Io } from '../machine/io.ts'
import { unsharedKey } from '../machine/storage-layout.ts'
import { spawn } from '../machine/task.ts'
import type { Routing } from '../partition/routing.ts'
import type { Membership } from '../membership/membership.ts'
import { dirtyBitsOf } from './sync-rows.ts'

export interface UnsharedDependencies {
  readonly io: Io
  readonly routing: Routing
  readonly membership: Pick<Membership, 'view'>
}

/**
 * This peer's writes that no holder of one kind (a member, or a server) is known to have. The
 * backlog is dirty while a put is open, or while `verified` has not caught up with `missed`.
 */
class Backlog {
  /** Puts under way that no such peer has acknowledged yet, by message id. */
  readonly open = new Set<number>()
  /** Counts the puts that have ended without that acknowledgement. */
  missed: number
  /** The value of `missed` when the last successful Merkle exchange began. */
  verified = 0

  constructor(wasDirty: boolean) {
    this.missed = Number(wasDirty)
  }

  get isDirty(): boolean {
    return this.open.size > 0 || this.verified < this.missed
  }

  /**
   * Returns a function that tells whether the writes made up to this call have left the backlog.
   */
  check(): () => boolean {
    const open = [...this.open]
    let missed: number | undefined
    return () => {
      if (open.some(id => this.open.has(id))) return false
      missed ??= this.missed
      return this.verified >= missed
    }
  }
}

export class UnsharedWrites extends Machine<UnsharedDependencies> {
  readonly #memberBacklog: Backlog
  readonly #serverBacklog: Backlog
  #hasWritten: boolean
  #areAllInMailbox: boolean
  /** Counts the moments at which a mailbox has caught up with all writes. */
  #mailboxCatchUps = 0
  #view = this.dependencies.membership.view
  /** If all writes that no server has are of one key, this is that key. */
  #onlyUnsentKey: string | undefined

  /** `row` has the dirty bits that the last run has stored at {@link unsharedKey}, if any. */
  constructor(dependencies: UnsharedDependencies, row: Uint8Array | undefined) {
    super(dependencies)
    const dirty = dirtyBitsOf(row)
    this.#hasWritten = row !== undefined
    this.#memberBacklog = new Backlog(dirty.members)
    this.#serverBacklog = new Backlog(dirty.servers)
    this.#areAllInMailbox = !dirty.mailbox
  }

  get areAllShared(): boolean {
    return !this.#memberBacklog.isDirty || this.#areAllInMailbox
  }

  get areAllInMailbox(): boolean {
    return this.#areAllInMailbox
  }

  /**
   * Records whether a mailbox has all writes. A mailbox is no member, so the protocol does not see
   * what it has, and the store calls this.
   */
  setAllInMailbox(areAll: boolean): void {
    if (areAll === this.#areAllInMailbox || !this.#hasWritten) return
    this.#areAllInMailbox = areAll
    if (areAll) this.#mailboxCatchUps += 1
    spawn(this.io.write([this.row()]))
  }

  get areAllOnServer(): boolean {
    return !this.#serverBacklog.isDirty
  }

  row(): BatchOperation {
    const bits = [this.#memberBacklog.isDirty, this.#serverBacklog.isDirty, !this.#areAllInMailbox]
    const value = Uint8Array.from(bits, Number)
    return { type: 'put', key: unsharedKey, value }
  }

  /**
   * Call when this peer stores a put of its own, or an imported copy. Returns the rows for that
   * batch.
   */
  began(id: number, key: Uint8Array): readonly BatchOperation[] {
    if (!isFullyReplicated(this.dependencies.routing.ring())) return none
    this.#hasWritten = true
    this.#areAllInMailbox = false
    const name = toMapKey(key)
    this.#onlyUnsentKey = this.areAllOnServer || name === this.#onlyUnsentKey ? name : undefined
    for (const backlog of this.#allBacklogs) backlog.open.add(id)
    return [this.row()]
  }

  acknowledged(id: number, by: PeerId): void {
    // A put enters both backlogs, and never leaves that of servers before that of members. So if
    // the former lacks it, there is nothing to do.
    if (!this.#serverBacklog.open.has(id)) return
    this.#storeIfClean(this.#backlogsOf(by).filter(backlog => backlog.open.delete(id)))
  }

  ended(id: number): void {
    if (!this.#serverBacklog.open.has(id)) return
    for (const backlog of this.#allBacklogs) if (backlog.open.delete(id)) backlog.missed += 1
  }

  /**
   * Sets the dirty bits again when a member loses its copies, because it may have been the only
   * other holder of a write.
   */
  membersChanged(peers: readonly PeerId[]): void {
    const { routing, membership } = this.dependencies
    const before = this.#view
    this.#view = membership.view
    if (!this.#hasWritten) return
    const lost = peers.filter(
      peer => peer !== routing.self && losesCopies(before.get(peer), this.#view.get(peer))
    )
    if (lost.length === 0) return
    this.#memberBacklog.missed += 1
    if (lost.some(peer => before.get(peer)?.durable === true)) {
      this.#serverBacklog.missed += 1
      this.#onlyUnsentKey = undefined
    }
    spawn(this.io.write([this.row()]))
  }

  /**
   * Returns a function that tells whether a server has all writes that were made up to this call.
   * The dirty bit cannot answer that, because later writes keep it set for as long as the user
   * types.
   *
   * The caller polls that function. It returns false while any put that is open now has neither
   * ended nor been acknowledged by a server. A put that ends unacknowledged raises `missed`, and
   * the function then stays false until a Merkle exchange with a server has covered that put.
   *
   * `exceptedName` is a key whose writes the caller does not wait for. If only that key has unsent
   * writes, the function returns true at once.
   */
  checkOfServers(exceptedName: string | undefined): () => boolean {
    if (exceptedName !== undefined && exceptedName === this.#onlyUnsentKey) return () => true
    return this.#serverBacklog.check()
  }

  /** As {@link checkOfServers}, but any other member will do, and so will a mailbox. */
  checkOfOthers(exceptedName: string | undefined): () => boolean {
    if (exceptedName !== undefined && exceptedName === this.#onlyUnsentKey) return () => true
    const areAtMember = this.#memberBacklog.check()
    const catchUps = this.#mailboxCatchUps
    return () => areAtMember() || this.#areAllInMailbox || this.#mailboxCatchUps > catchUps
  }

  /** True if a Merkle exchange with the peer could clear a dirty bit. */
  needsExchangeWith(peer: PeerId): boolean {
    return this.#backlogsOf(peer).some(({ missed, verified }) => verified < missed)
  }

  /**
   * Call when a Merkle exchange with the peer begins. Returns the function to call once the peer
   * has all that is here now. Writes that end meanwhile need another exchange.
   */
  checkpoint(peer: PeerId): () => void {
    const covered = this.#backlogsOf(peer)
      .filter(({ missed, verified }) => verified < missed)
      .map(backlog => ({ backlog, missed: backlog.missed }))
    return () => {
      // An exchange with a peer that owns no partition finds no difference, but proves nothing.
      if (!this.dependencies.routing.ring().isMember(peer)) return
      for (const { backlog, missed } of covered)
        backlog.verified = Math.max(backlog.verified, missed)
      this.#storeIfClean(covered.map(({ backlog }) => backlog))
    }
  }

  get #allBacklogs(): readonly Backlog[] {
    return [this.#memberBacklog, this.#serverBacklog]
  }

  #backlogsOf(peer: PeerId): readonly Backlog[] {
    return this.dependencies.routing.isDurable(peer) ? this.#allBacklogs : [this.#memberBacklog]
  }

  /**
   * Stores the dirty bits if one of them has been cleared. A failure is harmless: the next run then
   * reports "not shared" until it meets a member.
   */
  #storeIfClean(changed: readonly Backlog[]): void {
    if (changed.some(({ isDirty }) => !isDirty)) spawn(this.io.write([this.row()]))
  }
}

/**
 * Returns true if a change of a member's record means that its copies are gone. An eviction counts
 * only for a server, which is evicted when it is gone for good. A browser is evicted for a mere
 * absence, and still has its copies. A new replica id means that the storage was emptied or rolled
 * back.
 */
function losesCopies(before: MemberRecord | undefined, after: MemberRecord | undefined): boolean {
  if (after?.status === 'leaving' || after?.status === 'left') return true
  if (before === undefined || after === undefined) return false
  return (after.status === 'evicted' && after.durable) || before.replica !== after.replica
}
