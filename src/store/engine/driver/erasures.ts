/**
 * An *erasure* is the delete of a history's record (`groups/history/README.md`). A replica that
 * stores one has its platform delete all stored indexes.
 *
 * Ada erases an entry that had her PIN. Ben's device has that PIN in the index of a search box which
 * he may never open again, so no code of the indexes may ever run there. An index is only a cache,
 * and erasures are rare, so no index is spared.
 */
import { isDeleted, type StoredRecord } from '../../../dynamo/core/versions/record.ts'
import { isHistoryKey } from '../../support/history-lists.ts'
import { reasonOf } from '../../support/text.ts'
import type { ReplicaEvent } from './reporter.ts'
import type { Run } from './run.ts'

/** The tombstone of an expiry is no erasure. Some record expires each day. */
export function erasesRecord(key: Uint8Array | undefined, record: StoredRecord): boolean {
  return isDeleted(record) && isHistoryKey(key) && record.siblings.some(each => !each.expiresAtMs)
}

/** Returns a listener for what the replica stores. The erasures of one batch share a deletion. */
export function clearingIndexes({
  platform,
  storage,
  options
}: Pick<Run, 'platform' | 'storage' | 'options'>): (
  change: Extract<ReplicaEvent, { type: 'key-changed' }>
) => void {
  let clearing: Promise<void> | undefined
  return ({ key, record, before }) => {
    if (clearing !== undefined || platform.clearIndexes === undefined) return
    if (!erasesRecord(key, record) || (before !== undefined && erasesRecord(key, before))) return
    const { location } = storage.status()
    if (location === 'memory') return
    clearing = platform
      .clearIndexes(location)
      .catch((error: unknown) =>
        options.logger.warn('an index may keep erased words', { reason: reasonOf(error) })
      )
      .finally(() => (clearing = undefined))
  }
}
