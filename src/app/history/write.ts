/**
 * Writes the history record of a change that has gone through the queue of change events.
 * `../jobs/changes.ts` calls it. A *history record* says who has changed which fields of an entry
 * (`record.ts`). Normally `recorder.ts` puts it into the same commit as the write. A change is
 * queued if that was not possible, or if a server of 0.6.0 has taken the write.
 *
 * The queue may deliver a change twice, so this is idempotent: it first reads the entry's nearby
 * records, and does nothing if one of them includes the change.
 */
import { majorityOf, type ProposerDependencies } from '../agree/paxos.ts'
import { recordIdOf, recordOf, type RecordedChange } from './record.ts'
import {
  boundsOf,
  isDuplicate,
  historyRecordsOf,
  nearbyRecords,
  type HistoryRecord
} from './stored.ts'
import { extended } from './typing.ts'

/**
 * Stores the record, or merges it into the one before it if both belong to one burst of typing
 * (`typing.ts`). A `keepMs` of 0 keeps the record for ever.
 */
export async function writeRecord(
  { peer, environment, signal }: ProposerDependencies,
  change: RecordedChange,
  { keepMs, keepsValues }: { readonly keepMs: number; readonly keepsValues: boolean }
): Promise<void> {
  const records = historyRecordsOf(peer, change.list)
  const { read, write } = majorityOf(peer)
  const id = recordIdOf(change)
  const { record } = recordOf(change, keepsValues)
  const { from } = boundsOf(change.list, change.id)
  // The upper bound is exclusive, so the `!` makes the range include the record itself.
  const range = { from, to: `${id}!`, reverse: true, limit: nearbyRecords }
  const { entries } = await records.entries({ ...read, ...range, signal })
  if (entries.some(({ value }) => includes(value, record))) return
  const expiresAt = keepMs === 0 ? Infinity : Math.ceil(environment.wallMs()) + keepMs
  const options = { ...write, expiresAt, signal }
  const [previous] = entries
  const burst = previous && extended(previous.value, record)
  if (previous === undefined || burst === undefined) await records.put(id, null, record, options)
  else
    await records.update(previous.id, old => (old && includes(old, record) ? old : burst), {
      ...read,
      ...options
    })
}

/**
 * True if the `stored` record already covers the change of `next`. A record's `source` names the
 * device and the server of its change, and `last[0]` is the sort key of its last change. One record
 * may cover a burst of keystrokes (`typing.ts`), so it includes all changes of its source up to
 * that one. A record of another source covers the change only if it describes the very same write
 * (`isDuplicate`).
 */
function includes(stored: HistoryRecord, next: HistoryRecord): boolean {
  return stored.source === next.source ? stored.last[0] >= next.last[0] : isDuplicate(stored, next)
}
