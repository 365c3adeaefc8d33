/**
 * The stored rows that say how far a full replica has synced: whether its first download has ended,
 * and who may lack its own writes. They are apart from their state machines (`first-sync.ts`,
 * `unshared-writes.ts`), because a home screen reads them without running a peer.
 */
import { bool, hex, rowCodec, uint } from '../wire/fields.ts'

export const syncedRow = rowCodec('the last sync', {
  origin: hex(1, 8),
  atMs: uint(2),
  isFounder: bool(3),
  /** See `FirstSync.isNewcomer`. The rows of release 0.10.0 lack it, and so say false. */
  isNewcomer: bool(4)
})

/**
 * An *origin* names the data set that a replica holds. A new replica's origin is its own id. When
 * it has downloaded a group's data, it adopts the origin of the replica that it copied. So two
 * replicas with one origin need no first download from each other.
 *
 * A storage that release 0.7.0 wrote has no origin. If it has ever met another member, it gets the
 * origin below. Such a replica counts as complete, and waits for no first download.
 */
export const earlierOrigin: string = '0'.repeat(16)

/**
 * `atMs` is the wall time of the last finished sync, or 0. `isFounder` is true if this device has
 * created the group, or has imported a whole replica, and so had nothing to download.
 */
export interface Synced {
  readonly origin: string
  readonly atMs: number
  readonly isFounder: boolean
}

/** True if the replica has ever held all data of its group. */
export function hasBeenWhole({ origin, atMs, isFounder }: Synced): boolean {
  return origin === earlierOrigin || atMs > 0 || isFounder
}

/**
 * Where a write of this device may still be missing: at the other members, at the servers, or in
 * the group's mailbox at a relay. A flag is true if some write may not have arrived there.
 */
export type DirtyBits = Readonly<Record<'members' | 'servers' | 'mailbox', boolean>>

/**
 * Decodes the stored row of the {@link DirtyBits}, which has one byte for each of the three flags.
 * Without a row, no flag is set. An empty row stands for one that was damaged, so all flags count
 * as set.
 */
export function dirtyBitsOf(row: Uint8Array | undefined): DirtyBits {
  const isSet = (index: number): boolean => row !== undefined && row[index] !== 0
  return { members: isSet(0), servers: isSet(1), mailbox: isSet(2) }
}
