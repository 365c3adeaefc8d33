/**
 * Writes a *history record*, which says who has changed which fields of an entry (`record.ts`).
 *
 * Normally the server that coordinates a write stores the history record in the same commit
 * (`recorder.ts`). That is not always possible. For example, that code cannot wait for a read,
 * which it may need in order to extend an earlier record, and it does not record a delete on a
 * nearly full disk. The server then leaves the change in a queue, as a server of release 0.6.0
 * always does. A back end takes the change from that queue (`../jobs/changes.ts`), and calls this
 * file.
 *
 * The queue may deliver a change twice, so `writeRecord` is idempotent. It first reads the entry's
 * records up to the time of the change, and does nothing if one of them includes the change.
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
 * True if the `stored` record already covers the change that `next` describes.
 *
 * A record's `source` names the device that made the change, together with the server that took it.
 * A burst of keystrokes from one source shares one record (`typing.ts`), and `last[0]` is the sort
 * key of the burst's last change. So a record of the same source covers `next` if it ends no
 * earlier than `next`. A record of another source covers `next` only if both describe the very same
 * write (`isDuplicate`).
 */
function includes(stored: HistoryRecord, next: HistoryRecord): boolean {
  return stored.source === next.source ? stored.last[0] >= next.last[0] : isDuplicate(stored, next)
}
