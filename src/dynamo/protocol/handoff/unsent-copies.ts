/**
 * Finds the records that would be lost with this member's storage, because no other owner is known
 * to have them. The store asks for them in `store/sync/local/ring-holders.ts`.
 *
 * Another owner is known to have a partition in two cases: it has confirmed the partition's
 * transfer, or it was found to hold all of this peer's copies of it (`absence/vouchers.ts`). Even
 * then it lacks each key for which this peer holds a *hint*, a row which says that the key must
 * still be delivered to that owner.
 *
 * Say that Ada's peer, which is this one, and Ben's peer own a partition, and anti-entropy has
 * found all of Ada's copies at Ben. Then Ben goes offline, and Ada writes one key and stores a hint
 * for him. That one key is only here.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { MemberStatus } from '../../core/members/member-status.ts'
import { Machine } from '../machine/io.ts'
import { ownersOf, partitionOfKey } from '../partition/routing.ts'
import type { CompletionDependencies } from './completion.ts'

interface UnsentDependencies extends Pick<
  CompletionDependencies,
  'routing' | 'index' | 'hints' | 'transfer'
> {
  readonly self: PeerId
  readonly status: MemberStatus
  readonly coordinator: { readonly size: number }
  readonly absence: {
    readonly vouchers: { readonly all: ReadonlyMap<PeerId, ReadonlySet<number>> }
  }
}

export class UnsentCopies extends Machine<UnsentDependencies> {
  /**
   * Yields the keys that no server has yet, which are those with a hint for each durable owner.
   * Each comes with whether one of those owners is reachable. `scope` chooses the keys of interest,
   * and gets each key as a string.
   */
  *hinted(
    servers: readonly PeerId[],
    scope: (name: string) => boolean
  ): Generator<readonly [key: Uint8Array, isReached: boolean]> {
    const { routing, hints } = this.dependencies
    for (const server of servers) {
      for (const [name, { key }] of hints.targets.get(server)?.hints ?? []) {
        if (!scope(name)) continue
        const owners = ownersOf(routing, key).filter(owner => routing.isDurable(owner))
        if (owners.every(owner => hints.find(owner, key) !== undefined))
          yield [key, owners.some(owner => routing.isReachable(owner))]
      }
    }
  }

  /**
   * Counts the records that are only here, apart from the keys that the caller has `counted`
   * already. The `doomed` peers are taken to lose their storage too, so a copy at one of them does
   * not count as safe.
   */
  count(counted: ReadonlySet<string>, doomed: readonly PeerId[]): number {
    const { routing, index, hints, coordinator } = this.dependencies
    const ring = routing.ring()
    const otherOwners = Array.from({ length: ring.partitions }, (_, partition) =>
      this.#ownersWithCopies(partition).filter(peer => !doomed.includes(peer))
    )
    const isOnlyHere = (key: Uint8Array): boolean => {
      const partition = partitionOfKey(ring, key)
      const others = otherOwners[partition] ?? []
      const hasHintFor = (peer: PeerId): boolean => hints.find(peer, key) !== undefined
      // `others` are the owners that are known to have the partition. If there are none, the whole
      // partition is counted below, so this key must not be counted twice. Otherwise the key is
      // only here if this peer holds a hint for each of `others`. It also counts as only here if
      // none of its hints is for a current owner. The ring has then changed since the write, and it
      // is not known whether the new owners have the key.
      return (
        others.length > 0 && (others.every(hasHintFor) || !ring.owners(partition).some(hasHintFor))
      )
    }
    const hinted = new Map([...hints.targets.values()].flatMap(target => [...target.hints]))
    const onlyHere = [...hinted].filter(([name, { key }]) => !counted.has(name) && isOnlyHere(key))
    // The count adds up the puts that this peer is still coordinating, the hinted keys that are
    // only here, and the keys of the partitions that no other owner has. A partition that seems
    // empty counts as one record if an unfinished or failed write may have left a key in it.
    let count = coordinator.size + onlyHere.length
    for (const [partition, others] of otherOwners.entries())
      if (others.length === 0 && !index.isSurelyEmpty(partition))
        count += Math.max(index.sizeOf(partition), 1)
    return count
  }

  /**
   * Other owners that have all of this peer's copies of a partition, except those with a hint. If
   * there is another durable owner, tabs do not count.
   */
  #ownersWithCopies(partition: number): readonly PeerId[] {
    const { self, status, routing, transfer, absence } = this.dependencies
    const owners = routing.ring().owners(partition)
    const others = owners.filter(owner => owner !== self)
    const durable = others.filter(owner => routing.isDurable(owner))
    // A peer that no longer owns the partition transfers it to the owners. Each pass of the
    // transfer first makes a plan, which lists as `waiting` the owners that have yet to confirm the
    // partition. While the plan is being made, an owner may merely not be listed yet. Once the plan
    // is complete, or the transfer is over, an owner that is not listed has confirmed the
    // partition.
    const isGivenAway =
      !owners.includes(self) &&
      (!transfer.isRunning || transfer.pass.isPlanned || status === 'left')
    const hasConfirmed = (owner: PeerId): boolean =>
      isGivenAway && transfer.pass.owed.get(partition)?.waiting.has(owner) !== true
    return (durable.length > 0 ? durable : others).filter(
      owner => hasConfirmed(owner) || absence.vouchers.all.get(owner)?.has(partition) === true
    )
  }
}
