/**
 * The order in which a member's pending entries are uploaded to a mailbox (`differences.ts` finds
 * them). An upload can end after any entry, because the page closes or the mailbox is full. So the
 * order decides what the other members see meanwhile:
 *
 * - Small values go before large ones, so that a photo holds up no edit.
 * - A delete goes after the values, because an app *moves* an item by a put and a delete. With the
 *   delete alone, Ben would lose the item.
 * - But Ada may also correct an expense by a delete and a later put. With the put alone, Ben would
 *   have the expense twice. So a delete waits for a large value only if the two can be one move.
 *   If it does wait, so do all puts that were made after it.
 * - Erasures go last, since they also remove the garbage that all others leave (`purge.ts`).
 */
import type { EntryRef } from './local-entries.ts'

export interface PendingEntry extends EntryRef {
  readonly bytes: number
  readonly isDelete: boolean
  readonly isErasure: boolean
  /** The wall time of the entry's latest write. */
  readonly writtenAtMs: number
  /** The size of this key's entry in the mailbox, if it has one. */
  readonly replacedBytes: number | undefined
}

export type PendingQueues = Record<
  'recent' | 'small' | 'large' | 'deletes' | 'erasures',
  ReadonlyMap<string, PendingEntry>
>

/** A put and a delete that were made within this time may belong to one action of the user. */
const oneActionMs = 2000

export function* inUploadOrder(queues: PendingQueues): Generator<PendingEntry> {
  const small = [...queues.recent.values(), ...queues.small.values()]
  const deletes = [...queues.deletes.values()]
  // If the relay refuses an entry for lack of space, the upload ends there. So the largest values,
  // which are least likely to fit, come last.
  const large = [...queues.large.values()].sort((a, b) => a.bytes - b.bytes)
  const heldFromMs = putsHeldFromMs(queues)
  const isHeld = ({ writtenAtMs }: PendingEntry): boolean => writtenAtMs > heldFromMs
  const goesEarly = (entry: PendingEntry): boolean => heldFromMs === Infinity && deletesValue(entry)
  yield* small.filter(entry => !isHeld(entry))
  yield* deletes.filter(goesEarly)
  yield* large
  yield* small.filter(isHeld)
  yield* deletes.filter(entry => !goesEarly(entry))
  yield* queues.erasures.values()
}

/**
 * Returns the time after which a put must not overtake the large values, or `Infinity` if no delete
 * waits for those. If one delete waits, all do, since the put of any move may be among the held.
 */
export function putsHeldFromMs({ large, deletes }: PendingQueues): number {
  if (large.size === 0) return Infinity
  const visible = [...deletes.values()].filter(deletesValue)
  const puts = [...large.values()]
  const mustWait = visible.some(deleted => puts.some(put => canBeMove(put, deleted)))
  return mustWait
    ? visible.reduce((ms, each) => Math.min(ms, each.writtenAtMs), Infinity)
    : Infinity
}

/** False if the mailbox has nothing of that key, as while a new mailbox is filled. */
function deletesValue({ replacedBytes }: PendingEntry): boolean {
  return replacedBytes !== undefined
}

/** A move's put has about the deleted value. If it has far more, only its time gives it away. */
function canBeMove(put: PendingEntry, { replacedBytes = 0, writtenAtMs }: PendingEntry): boolean {
  return put.bytes <= 2 * replacedBytes || Math.abs(put.writtenAtMs - writtenAtMs) <= oneActionMs
}
