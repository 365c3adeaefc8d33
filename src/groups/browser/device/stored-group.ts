/**
 * Reads a group's sync progress from the group's own database, without running its peer. The peer
 * stores these facts in the commits of its writes, so they are also right after a tab was killed.
 */
import { readOnlyRows } from '../../../adapters/indexeddb/read-only-rows.ts'
import {
  awaitedKey,
  metaKey,
  syncedKey,
  unsharedKey
} from '../../../dynamo/protocol/machine/storage-layout.ts'
import {
  dirtyBitsOf,
  hasBeenWhole,
  syncedRow
} from '../../../dynamo/protocol/serverless/sync-rows.ts'
import type { Group } from '../../api/groups.ts'
import { storageLinkOf, type MovingGroup } from '../../../store/peer/left-links.ts'
import { textOf } from '../../../store/support/text.ts'
import type { StoredRows } from '../../../store/sync/local/stored-view.ts'
import { refusalReasons } from '../../../store/sync/outbox/entry-state.ts'
import { hasUnsentEntries } from '../../../store/sync/outbox/stored-overlay.ts'
import type { GroupRecord, GroupRecords } from './group-records.ts'

export type Progress = Pick<Group, 'isWaiting' | 'hasUnsentEdits'>

export interface StoredProgress extends Progress {
  /**
   * True if a mailbox has all edits of this device. It is not enough that another member has an
   * edit, since that member may never upload it.
   */
  readonly isInMailbox: boolean
}

export const databaseOf = (records: GroupRecords, group: MovingGroup): string =>
  `dynamesh:${records.storageOf(storageLinkOf(group))}`

export async function storedProgress(
  records: GroupRecords,
  record: GroupRecord,
  rows: StoredRows = readOnlyRows(databaseOf(records, record))
): Promise<StoredProgress> {
  try {
    // The outbox is read before the dirty bits. A write sets those bits before it leaves the
    // outbox, so this order misses no write.
    const isInOutbox = await hasUnsentEntries(rows, refusalReasons)
    const [unshared, syncedBytes, awaited, clusterLabel] = await rows.read([
      unsharedKey,
      syncedKey,
      awaitedKey,
      metaKey('cluster')
    ])
    // The dirty bits say whether the members and the mailbox lack an edit. After a change of the
    // link, they are about the old link until the storage has been labelled with the new one.
    const isOutdated =
      clusterLabel && !textOf(clusterLabel)?.includes(JSON.stringify(record.invite.cluster))
    const dirty = dirtyBitsOf(isOutdated ? new Uint8Array(0) : unshared)
    const synced = syncedRow.decode(syncedBytes)
    const hasHadFullSync = record.isFounder || (synced !== undefined && hasBeenWhole(synced))
    return {
      isWaiting: awaited !== undefined || !hasHadFullSync,
      hasUnsentEdits: isInOutbox || (dirty.members && dirty.mailbox),
      isInMailbox: !isInOutbox && !dirty.mailbox
    }
  } catch {
    // The database is damaged or busy. That must not hide the other groups, or pass for "all sent".
    return { isWaiting: false, hasUnsentEdits: true, isInMailbox: false }
  }
}
