/**
 * Coalesces a burst of keystrokes into one record of an entry's history (its audit log), so that
 * typing a word does not make a record for each letter.
 */
import { isKeystroke } from '../../store/support/difference.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import type { HistoryRecord } from './stored.ts'

/** A longer pause ends a burst of typing. */
export const typingPauseMsMax = 5000

/** The record of the whole burst, or `undefined` if `next` does not continue `previous`. */
export function extended(previous: HistoryRecord, next: HistoryRecord): HistoryRecord | undefined {
  return continues(previous, next) ? { ...next, before: previous.before } : undefined
}

function continues(previous: HistoryRecord, next: HistoryRecord): boolean {
  // `source` names the device that made the change, and the server that took it.
  if (previous.source !== next.source || previous.user !== next.user) return false
  if (previous.type !== 'edited' || next.at - previous.at > typingPauseMsMax) return false
  // Say that Ada changes "unpaid" to "paid", and back. Both edits look like typing, but one record
  // from "unpaid" to "unpaid" would hide them.
  if (isSameValue(previous.before, next.after)) return false
  return isSameValue(previous.after, next.before) && isTyped(previous) && isTyped(next)
}

/**
 * True if a change came from a page, rather than by HTTP or from server code, and looks like a
 * keystroke in one text. "Gas" to "Gas s" is typing. "open" to "done" is not, however fast it
 * follows.
 */
export function isTyped(next: HistoryRecord): boolean {
  return next.via === 'page' && isKeystroke(next)
}
