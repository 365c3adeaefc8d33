/**
 * Reads all that a peer stores of a group's entries, by parsing the peer's own export. Unlike
 * `get`, the export has each entry's whole record with its vector clock, the writes that are still
 * in the outbox, and the *graves*: the small rows that remain of garbage-collected deletes. A grave
 * has no key, so an entry is named by its *place*, the hash of its key.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { position } from '../../../dynamo/core/ring/position.ts'
import { lengthened } from '../../../dynamo/core/versions/context-capacity.ts'
import { isWhole } from '../../../dynamo/core/versions/record-values.ts'
import {
  mergeRecords,
  type StoredRecord,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { readBackup } from '../../../store/sync/device/backup-reader.ts'

export interface ReplicaEntry {
  readonly key: Uint8Array | undefined
  readonly record: WholeRecord
}

/** An export is aborted whenever the leading tab closes, and many tabs may close in turn. */
const exportAttemptsMax = 16

/**
 * Runs `work` again if it was aborted. In a browser, one tab *leads*: it runs the peer for all
 * tabs. If that tab closes during an export, another takes over.
 */
export async function retryIfLeaderCloses<Result>(work: () => Promise<Result>): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work()
    } catch (error) {
      const isAborted = isStoreError(error) && error.code === 'ERR_ABORTED'
      if (!isAborted || attempt === exportAttemptsMax) throw error
    }
  }
}

/**
 * Resolves to the wanted entries, by their places in hexadecimal. Call it in `retryIfLeaderCloses`.
 */
export async function replicaEntries(
  peer: Peer,
  isWanted: (place: string) => boolean = () => true
): Promise<ReadonlyMap<string, ReplicaEntry>> {
  const found = new Map<string, ReplicaEntry>()
  const add = (place: string, key: Uint8Array | undefined, record: StoredRecord): void => {
    if (!isWanted(place)) return
    const before = found.get(place)
    // The export may have a key more than once, as when a large record is split into parts, so the
    // records are merged. A context normally holds a limited number of actors, and a merge forgets
    // those beyond the limit. Where that would happen, `lengthened` gives the context a higher
    // limit.
    const merged = before ? mergeRecords(lengthened(before.record, record.context), record) : record
    found.set(place, { key: key ?? before?.key, record: withValuesOf(before?.record, merged) })
  }
  for await (const { entries, graves } of readBackup(peer.export({ allowIncomplete: true }))) {
    for (const { place, record } of graves) add(toHex(place), undefined, record)
    for (const { key, record } of entries) add(toHex(position(key)), key, record)
  }
  return found
}

/**
 * Returns `record` with the values of its siblings. The last part of a split record only lists its
 * siblings, whose values came in the `earlier` parts. They are matched by request id.
 */
function withValuesOf(earlier: WholeRecord | undefined, record: StoredRecord): WholeRecord {
  if (isWhole(record)) return record
  const siblings = (earlier?.siblings ?? []).filter(({ request }) =>
    record.siblings.some(sibling => sibling.request === request)
  )
  return { context: record.context, siblings }
}
