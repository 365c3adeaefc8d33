/**
 * Remembers which partitions this peer has never received, in a ring where no server stores data.
 *
 * Suppose that Ada, Ben and Cy own a partition, close their tabs, and are evicted. Dee now owns it,
 * with none of its copies: the partition is *orphaned*. She stops waiting for their transfers
 * (`handoff/gaps.ts`), or the partition would never serve a reader again. But she must not report
 * its lists as complete.
 *
 * A partition counts as received only if it comes from a peer that has received it too, back to the
 * founder of the ring. So it stays orphaned at later owners, until Ada, Ben or Cy is back.
 *
 * The unreceived partitions are stored in one row. A new peer has no such row, so it begins like a
 * founder, with every partition counting as received. That is corrected if it finds an older ring.
 * A peer that has finished handing its copies over sends a `transfer-done`, which lists the
 * partitions that it has not received itself.
 */
import type { MemberRecord } from '../../core/members/member-record.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine, type Io } from '../machine/io.ts'
import { unreceivedKey } from '../machine/meta-rows.ts'
import { spawn } from '../machine/task.ts'
import type { Membership } from '../membership/membership.ts'
import { digestOfBoth, ownersInBoth } from '../membership/rings.ts'
import type { Routing } from '../partition/routing.ts'
import { partitionSet, rowCodec } from '../wire/fields.ts'
import type { MessageOf } from '../wire/messages.ts'
import { isServerless } from './orphans.ts'

const lineageRow = rowCodec('the unreceived partitions', { partitions: partitionSet(1) })
const noPartitions: ReadonlySet<number> = new Set()

export interface LineageDependencies {
  readonly io: Io
  readonly routing: Routing
  readonly meetsAtRelays: boolean
  readonly membership: Pick<Membership, 'knowsMembers' | 'view'>
  readonly firstSync: { readonly isPartial: boolean }
  readonly transfer: { mayOwe(partition: number): boolean }
}

export class Lineage extends Machine<LineageDependencies> {
  /**
   * The partitions that this peer has never received, and those that it has handed over and
   * dropped.
   */
  #unreceived: ReadonlySet<number>
  /** The rings as of the last call of `ringChanged`. */
  #lastRings = this.dependencies.routing.rings()
  /** True if this peer knew no other member when it started. */
  readonly #isNewcomer = this.dependencies.membership.view.size <= 1

  /** `row` is from {@link unreceivedKey}. */
  constructor(dependencies: LineageDependencies, row: Uint8Array | undefined) {
    super(dependencies)
    this.#unreceived = lineageRow.decode(row)?.partitions ?? noPartitions
  }

  /** The unreceived partitions, as this peer reports them in a `transfer-done`. */
  get unreceived(): ReadonlySet<number> {
    return isServerless(this.dependencies) ? this.#unreceived : noPartitions
  }

  /** True while this peer owns a partition that it has not received. */
  get isLacking(): boolean {
    const { routing } = this.dependencies
    const { unreceived } = this
    return (
      unreceived.size > 0 &&
      routing
        .ring()
        .partitionsOf(routing.self)
        .some(partition => unreceived.has(partition))
    )
  }

  /**
   * Returns true if this peer may lack any of a partition's data. A full replica receives all
   * partitions in one download (`first-sync.ts`).
   */
  isOrphaned(partition: number): boolean {
    if (this.dependencies.firstSync.isPartial) return true
    return this.#unreceived.has(partition) && isServerless(this.dependencies)
  }

  /**
   * Updates the unreceived partitions after a ring change. This peer can have a partition's copies
   * only if it owned the partition before the change, or is still handing it over. All other
   * partitions become unreceived, so that if this peer comes to own one, it must be given it first.
   *
   * Call this before `transfer` is told of the change. `transfer` then has to work out anew which
   * partitions it must send, and until it has done so, `transfer.mayOwe` is true for every
   * partition.
   */
  ringChanged(): void {
    const { routing, membership, transfer } = this.dependencies
    const before = this.#lastRings
    this.#lastRings = routing.rings()
    if (!isServerless(this.dependencies)) return this.#setUnreceived([])
    // The first owners of a ring have nobody to receive anything from.
    const predecessors = membership.view.all().filter(member => this.#mayHaveOwned(member))
    if (predecessors.length === 0) return
    const all = Array.from({ length: routing.ring().partitions }, (_, partition) => partition)
    if (this.#hasFoundOlderRing(predecessors)) return this.#setUnreceived(all)
    const isHere = (partition: number): boolean =>
      ownersInBoth(before, partition).includes(routing.self) || transfer.mayOwe(partition)
    this.#setUnreceived(
      all.filter(partition => this.#unreceived.has(partition) || !isHere(partition))
    )
  }

  /**
   * Call when a member has given this peer all its copies of the partitions that this peer owns.
   * Those count as received now, except for the ones that the member had not received itself.
   */
  given({ rings, unreceived }: MessageOf<'transfer-done'>): void {
    const { routing } = this.dependencies
    if (rings !== digestOfBoth(routing.rings())) return
    this.#setUnreceived(
      [...this.#unreceived].filter(
        partition => unreceived.has(partition) || !routing.ring().isOwner(routing.self, partition)
      )
    )
  }

  row(): BatchOperation {
    const partitions = this.#unreceived
    return partitions.size === 0
      ? { type: 'delete', key: unreceivedKey }
      : { type: 'put', key: unreceivedKey, value: lineageRow.encode({ partitions }) }
  }

  /**
   * Returns true if a member may have owned partitions. Any evicted one may have, because the
   * record of an eviction does not say what weight it had.
   */
  #mayHaveOwned({ peerId, status, weight }: MemberRecord): boolean {
    if (peerId === this.dependencies.routing.self) return false
    return status === 'evicted' || (weight > 0 && (status === 'up' || status === 'leaving'))
  }

  /**
   * Returns true if this newcomer has found an older ring, so that all partitions must be marked as
   * unreceived. The usual rule of `ringChanged` would mark none. It takes a partition that this
   * peer owned before the change to be here, and a newcomer owns every partition while it is alone
   * in its view, although it has none of their data.
   *
   * Not every ring that a newcomer finds is older. One that was given the option `join` knows that
   * a ring exists, and starts with the status `joining`. One that only meets its peers at a relay
   * cannot know that, so it starts as the founder of its own ring. Ada and Ben may both do so at
   * about the same time. If each then took the other's ring for the older one, neither would ever
   * count as having received anything. So the other ring counts as older only if one of these
   * holds:
   * - This peer is `joining`, and so is no founder.
   * - At least N other members may have owned partitions.
   * - A member has left that ring, or was evicted.
   *
   * Otherwise the other ring has fewer than N owners and has lost none. Each of them still holds
   * every partition, so none is orphaned, and this peer may go on counting all as received.
   */
  #hasFoundOlderRing(predecessors: readonly MemberRecord[]): boolean {
    const { routing, membership } = this.dependencies
    // `knowsMembers` turns true when the first exchange of views has ended. Only a ring change
    // before that can be the discovery of an older ring.
    if (!this.#isNewcomer || membership.knowsMembers) return false
    return (
      routing.isJoining(routing.self) ||
      predecessors.length >= routing.ring().replicas ||
      membership.view.goneCount > 0
    )
  }

  /** The set only grows or only shrinks in one call, so its size tells a change. */
  #setUnreceived(partitions: readonly number[]): void {
    if (partitions.length === this.#unreceived.size) return
    this.#unreceived = new Set(partitions)
    spawn(this.io.write([this.row()]))
  }
}
