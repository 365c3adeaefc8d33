/** What a record shows at a given time. A value whose expiry has come is gone for every reader and editor, also before its delete arrives. */
import { wallTimeMs } from './hybrid-clock.ts'
import { recordExpiryMs, type Sibling, type StoredRecord, type ValueSize } from './record.ts'

/**
 * The record with deletes in place of its overdue values, or the record itself if it has none. The dots stay, so a write that has read the
 * result supersedes the overdue values. The result is only for showing: never store it, merge it or send it.
 *
 * Concurrent values expire together, with the last of them. But a value that was written after another's time does not revive that one.
 */
export function withoutOverdue<Value extends ValueSize>(record: StoredRecord<Value>, wallMs: number): StoredRecord<Value> {
  const { context, siblings } = record
  if (!siblings.some(sibling => isDue(sibling, wallMs))) return record
  const lastWriteMs = Math.max(...siblings.map(({ value, wallTime }) => (value === undefined ? 0 : wallTimeMs(wallTime))))
  const untilMs = (recordExpiryMs(record) ?? Infinity) <= wallMs ? wallMs : Math.min(lastWriteMs, wallMs)
  if (!siblings.some(sibling => isDue(sibling, untilMs))) return record
  return { context, siblings: siblings.map(sibling => (isDue(sibling, untilMs) ? { ...sibling, value: undefined } : sibling)) }
}

function isDue({ value, expiresAtMs = Infinity }: Sibling, wallMs: number): boolean {
  return value !== undefined && expiresAtMs <= wallMs
}

/** The expiry that an update of these siblings keeps: a merged value lives as long as the longest-lived of its parts. 0 for ever. */
export function keptExpiryMs(siblings: readonly { readonly value: unknown; readonly expiresAt: number | undefined }[]): number {
  const times = siblings.flatMap(({ value, expiresAt = 0 }) => (value === undefined ? [] : [expiresAt]))
  return times.includes(0) ? 0 : Math.max(0, ...times)
}
