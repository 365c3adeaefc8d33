/**
 * An *erasure* is the delete of a history's record (`groups/history/README.md`). A replica that
 * stores one has its platform delete all stored indexes.
 *
 * Ada erases an entry that had her PIN. Ben's device has that PIN in the index of a search box which
 * he may never open again, so no code of the indexes may ever run there. An index is only a cache,
 * and erasures are rare, so no index is spared.
 *
 * The indexes lie in another database, so no commit can include their deletion. An erasure's commit
 * has a *mark* instead, which stays until they are gone, and which the next start looks for.
 */
import { isDeleted, type StoredRecord } from '../../../dynamo/core/versions/record.ts'
import type { Storage, StorageOperation } from '../../../dynamo/ports/storage.ts'
import {
  decodeRow,
  keyOfRow,
  metaKey,
  prefixes
} from '../../../dynamo/protocol/machine/storage-layout.ts'
import { isHistoryKey } from '../../support/history-lists.ts'
import { reasonOf } from '../../support/text.ts'
import { readOrDamaged } from '../disk/intact-rows.ts'
import type { Run } from './run.ts'

const markKey = metaKey('erased/1')

/** The tombstone of an expiry is no erasure. Some record expires each day. */
export function erasesRecord(key: Uint8Array | undefined, record: StoredRecord): boolean {
  return isDeleted(record) && isHistoryKey(key) && record.siblings.some(each => !each.expiresAtMs)
}

/** Wraps the replica's open storage. All erasures during one deletion share the next. */
export function clearingIndexes(
  storage: Storage,
  { platform: { clearIndexes }, options }: Pick<Run, 'platform' | 'options'>
): Storage {
  const { location } = storage.status()
  if (clearIndexes === undefined || location === 'memory') return storage
  let isOwed = false
  let isClearing = false
  let commitsUnderWay = 0
  const clear = async (): Promise<void> => {
    isOwed = true
    if (isClearing) return
    isClearing = true
    while (isOwed)
      try {
        isOwed = false
        await clearIndexes(location)
        // A mark that stays costs the next start its indexes, and nothing else.
        if (!isOwed && commitsUnderWay === 0)
          storage.write([{ type: 'delete', key: markKey }]).catch(() => undefined)
      } catch (error) {
        options.logger.warn('an index may keep erased words', { reason: reasonOf(error) })
      }
    isClearing = false
  }
  readOrDamaged(storage, markKey).then(
    mark => mark && clear(),
    () => undefined
  )
  const write: Storage['write'] = batch => {
    const mark = markOf(batch)
    if (mark === undefined) return storage.write(batch)
    commitsUnderWay++
    // A commit that fails may be on the disk all the same.
    return storage.write([...batch, mark]).finally(() => {
      commitsUnderWay--
      void clear()
    })
  }
  return { ...storage, write }
}

/**
 * A record that was deleted before gets no new row in the index of tombstones. The mark takes that
 * row's value, which is a placeholder, and its share of the reserve.
 */
function markOf(batch: readonly StorageOperation[]): StorageOperation | undefined {
  const tombstone = batch.find(each => each.type === 'put' && each.key[0] === prefixes.tombstone[0])
  return tombstone && batch.some(storesErasure) ? { ...tombstone, key: markKey } : undefined
}

function storesErasure(operation: StorageOperation): boolean {
  if (operation.type !== 'put' || operation.key[0] !== prefixes.row[0]) return false
  const key = keyOfRow(operation.key)
  return isHistoryKey(key) && erasesRecord(key, decodeRow(operation.value).record)
}
