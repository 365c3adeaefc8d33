/**
 * Window-based flow control for presence. The host of a channel (a *room*) sends batches of changes
 * (`room-log.ts`) to its subscribers (*readers*). The host (`room-readers.ts`) and the reader
 * (`room-link.ts`) must count them in the same way, so both take the rules from here.
 *
 * Say that Ada moves her cursor many times a second, and Ben's link is slow. When too much is
 * unacknowledged, the host stops sending to Ben. Once he catches up, he gets Ada's latest position,
 * and not a backlog of all the earlier ones.
 */
import type { RoomChanges } from '../wire/messages.ts'

/**
 * The two thresholds, in units of {@link costOf}. A host sends a reader nothing more while `window`
 * units are unacknowledged. A reader sends an acknowledgement when it has received `acknowledged`
 * units.
 */
export const flow = { window: 16_000, acknowledged: 4000 } as const

/**
 * The approximate bytes of a batch. An entry has a participant's published state, `said`. It also
 * has her ids, `who`, if she is new to the reader. Each batch costs 1000 more, so that the window
 * also limits the number of small batches in flight.
 */
export function costOf({ entries }: RoomChanges): number {
  return entries.reduce(
    (sum, { said, who }) => sum + said.length + (who === undefined ? 16 : 80),
    1000
  )
}

/**
 * Returns the entry that tells readers that a participant has timed out. `slot` is the
 * participant's short id in the room (`room-log.ts`), and version 0 means that she has gone.
 */
export function expiredEntry(slot: number): RoomChanges['entries'][number] {
  return { slot, version: 0, said: new Uint8Array(), isRelayed: false, who: undefined }
}
