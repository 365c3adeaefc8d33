/**
 * The stored rows that say how far a full replica has synced: whether its first download has ended,
 * and who may lack its own writes. They are apart from their state machines (`first-sync.ts`,
 * `unshared-writes.ts`), because a home screen reads them without running a peer.
 */
import { bool, hex, rowCodec, uint } from '../wire/fields.ts'

export const syncedRow = rowCodec('the last sync', {
  origin: hex(1, 8),
  atMs: uint(2),
  isFounder: bool(3)
})

/**
 * An *origin* names the data set that a replica holds. This one stands in for the origin of a
 * storage that release 0.7.0 wrote, which has none. The lists of such a storage count as whole once
 * it has met another member.
 */
export const earlierOrigin: string = '0'.repeat(16)

/**
 * `origin` names the data set that the replica holds (`first-sync.ts`). `atMs` is the wall time of
 * the last finished sync, or 0.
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

/** For each kind of holder, true if it may lack a write of this device. */
export type DirtyBits = Readonly<Record<'members' | 'servers' | 'mailbox', boolean>>

/**
 * Decodes the row, which has a byte for each bit. An empty row was damaged, so all its bits count
 * as set.
 */
export function dirtyBitsOf(row: Uint8Array | undefined): DirtyBits {
  const isSet = (index: number): boolean => row !== undefined && row[index] !== 0
  return { members: isSet(0), servers: isSet(1), mailbox: isSet(2) }
}
