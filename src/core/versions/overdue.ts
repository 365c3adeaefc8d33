/** What a record shows at a given time. A value whose expiry has come is gone for every reader and editor, also before its delete arrives. */
import { recordExpiryMs, type StoredRecord, type ValueSize } from './record.ts'

/**
 * The record with deletes in place of its values if they are overdue, and otherwise the record itself. The dots stay, so a write that has
 * read the result supersedes the overdue values. The result is only for showing: never store it, merge it or send it.
 */
export function withoutOverdue<Value extends ValueSize>(record: StoredRecord<Value>, wallMs: number): StoredRecord<Value> {
  if ((recordExpiryMs(record) ?? Infinity) > wallMs) return record
  return { context: record.context, siblings: record.siblings.map(sibling => ({ ...sibling, value: undefined })) }
}
