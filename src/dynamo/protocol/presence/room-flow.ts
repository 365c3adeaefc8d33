/**
 * Flow control for the batches of a presence room (`room-log.ts`), on which a host and its readers
 * agree.
 */
import type { RoomChanges } from '../wire/messages.ts'

/**
 * Flow control, in units of {@link costOf}. A host sends a reader nothing while `window` is
 * unacknowledged, so the changes for a slow reader are joined in the log and wait in no queue. A
 * reader acknowledges after `acknowledged`.
 */
export const flow = { window: 16_000, acknowledged: 4000 } as const

/**
 * About the bytes of a batch, and a share for the batch itself, so that only a few small ones are
 * under way too.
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
