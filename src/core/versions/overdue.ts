/** What a record shows at a given time. A value whose expiry has come is gone for every reader and editor, also before its delete arrives. */
import { wallTimeMs } from './hybrid-clock.ts'
import { recordExpiryMs, type Sibling, type StoredRecord, type ValueSize } from './record.ts'

/**
 * The record with deletes in place of its overdue values, or the record itself if it has none. The dots stay, so a write that has read the
 * result supersedes the overdue values. The result is only for showing: never store it, merge it or send it.
 *
 * Concurrent values expire together, with the last of them. But a value that was begun after another's time does not revive that one.
 */
export function withoutOverdue<Value extends ValueSize>(record: StoredRecord<Value>, wallMs: number): StoredRecord<Value> {
  const { context, siblings } = record
  if (!siblings.some(sibling => isDue(sibling, wallMs))) return record
  const lastBegunMs = Math.max(...siblings.map(sibling => (sibling.value === undefined ? 0 : begunMs(sibling))))
  const untilMs = (recordExpiryMs(record) ?? Infinity) <= wallMs ? wallMs : Math.min(lastBegunMs, wallMs)
  if (!siblings.some(sibling => isDue(sibling, untilMs))) return record
  return { context, siblings: siblings.map(sibling => (isDue(sibling, untilMs) ? { ...sibling, value: undefined } : sibling)) }
}

/** The first half of a name that stands for a beginning (`beginning.ts`): "begun at" in ASCII. The second half is a wall time. */
export const beginningPrefix = '626567756e206174'

/** When a sibling's value was begun. One that does not say so counts as begun by its own write. */
export function begunMs({ superseded, wallTime }: Sibling): number {
  const times = superseded.map(({ request }) => (request.startsWith(beginningPrefix) ? Number.parseInt(request.slice(16), 16) : 0))
  return Math.max(0, ...times) || wallTimeMs(wallTime)
}

function isDue({ value, expiresAtMs = Infinity }: Sibling, wallMs: number): boolean {
  return value !== undefined && expiresAtMs <= wallMs
}

/** The expiry that an update of these siblings keeps: a merged value lives as long as the longest-lived of its parts. 0 for ever. */
export function keptExpiryMs(siblings: readonly { readonly value: unknown; readonly expiresAt: number | undefined }[]): number {
  const times = siblings.flatMap(({ value, expiresAt = 0 }) => (value === undefined ? [] : [expiresAt]))
  return times.includes(0) ? 0 : Math.max(0, ...times)
}
