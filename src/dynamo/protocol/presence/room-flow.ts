/**
 * Window-based flow control for presence. The host of a channel (a *room*) sends batches of changes
 * (`room-log.ts`) to its subscribers (*readers*). Both ends must count them in the same way.
 */
import type { RoomChanges } from '../wire/messages.ts'

/**
 * Flow control, in units of {@link costOf}. A host sends a reader nothing while `window` is
 * unacknowledged, so the changes for a slow reader are joined in the log and wait in no queue. A
 * reader acknowledges after `acknowledged`.
 */
export const flow = { window: 16_000, acknowledged: 4000 } as const

/**
 * The approximate bytes of a batch, where `said` is a participant's published state. A fixed cost
 * per batch also limits the number of small batches in flight.
 */
export function costOf({ entries }: RoomChanges): number {
  return entries.reduce(
    (sum, { said, who }) => sum + said.length + (who === undefined ? 16 : 80),
    1000
  )
}

/** The entry that tells readers that a visitor's lease has expired. */
export function expiredEntry(slot: number): RoomChanges['entries'][number] {
  return { slot, version: 0, said: new Uint8Array(), isRelayed: false, who: undefined }
}
