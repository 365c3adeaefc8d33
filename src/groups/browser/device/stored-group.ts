/**
 * Tells whether a group has unsent edits, and whether it still waits for its first download,
 * without running its peer. The list of groups shows that for each group, and starting all their
 * peers would be slow. So this file reads a few rows straight from the group's database. The peer
 * stores those rows in the same commits as its writes, so they are also right after a tab was
 * killed.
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

/** Returns the name of the IndexedDB database that has the group's data. */
export const databaseOf = (records: GroupRecords, group: MovingGroup): string =>
  `dynamesh:${records.storageOf(storageLinkOf(group))}`

export async function storedProgress(
  records: GroupRecords,
  record: GroupRecord,
  rows: StoredRows = readOnlyRows(databaseOf(records, record))
): Promise<StoredProgress> {
  try {
    // An edit first lies in the outbox. Before it leaves the outbox, the peer sets two stored
    // *dirty bits*: one says that the other members lack an edit, and one that the relay's mailbox
    // does. So the outbox is read first. In the other order, an edit could move between the two
    // reads, and neither would show it.
    const isInOutbox = await hasUnsentEntries(rows, refusalReasons)
    const [unshared, syncedBytes, awaited, clusterLabel] = await rows.read([
      unsharedKey,
      syncedKey,
      awaitedKey,
      metaKey('cluster')
    ])
    // The storage's *label* names the invite link that it was last opened with. If the group has
    // got a new link since, the dirty bits are about the members and the mailbox of the old link.
    // They are then read from an empty row, which counts as all dirty.
    const hasOldLabel =
      clusterLabel && !textOf(clusterLabel)?.includes(JSON.stringify(record.invite.cluster))
    const dirty = dirtyBitsOf(hasOldLabel ? new Uint8Array(0) : unshared)
    const synced = syncedRow.decode(syncedBytes)
    // The device that founded the group has nothing to download. For any other device, the row
    // `synced` says whether it has ever held all of the group's data.
    const hasHadFullSync = record.isFounder || (synced !== undefined && hasBeenWhole(synced))
    return {
      // The row `awaited` is there while the first download has yet to bring all of the group.
      isWaiting: awaited !== undefined || !hasHadFullSync,
      // An edit counts as sent once either the members or the mailbox have it.
      hasUnsentEdits: isInOutbox || (dirty.members && dirty.mailbox),
      isInMailbox: !isInOutbox && !dirty.mailbox
    }
  } catch {
    // The database is damaged or busy. That must not hide the other groups, or pass for "all sent".
    return { isWaiting: false, hasUnsentEdits: true, isInMailbox: false }
  }
}
