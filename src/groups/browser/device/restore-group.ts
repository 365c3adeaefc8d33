/**
 * Implements `restoreGroup`, which opens a group's backup on any device.
 *
 * A backup has no link, so that a file which gets into other hands lets nobody in. It names its
 * group only by the group's *origin*, the cluster of the first link, which no later link changes,
 * or by a hash of that. If Ada's device has a group of that origin, the backup is merged into it.
 * Otherwise it becomes a new group, with a link and an origin of its own.
 */
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { renamed } from '../../../store/peer/move-group.ts'
import { OptionReader } from '../../../store/support/option-reader.ts'
import { aliasOf } from '../../../store/sync/device/backup-format.ts'
import type { CreateGroupOptions, Group, Groups, RestoredGroup } from '../../api/groups.ts'
import { originOf } from '../../people/cards/signing.ts'
import { isReserved } from '../../../store/support/reserved-keys.ts'
import { joinBackup, splitBackup, type BackupParts } from '../../files/backup-file.ts'
import { inspect } from '../../files/backup-origin.ts'
import type { GroupFilesCalls } from '../../files/types.ts'

/** The result of `openGroups`, with or without the option `files`. */
type GroupsOfApp = Groups & { readonly files?: GroupFilesCalls | undefined }

export async function restoreGroupIn(
  groups: GroupsOfApp,
  backup: Blob,
  options: CreateGroupOptions | undefined
): Promise<RestoredGroup> {
  new OptionReader('restoreGroup options', options, ['name', 'relays']).finish()
  if (!(backup instanceof Blob))
    throw new StoreError('ERR_VALUE_TYPE', 'restoreGroup takes a backup as a Blob or a File.')
  const parts = await splitBackup(backup)
  if (parts.files.size > 0 && groups.files === undefined)
    throw new StoreError(
      'ERR_OPTIONS',
      'This backup has files, so openGroups needs the option files.'
    )
  const { cluster, hasEncryptedValues } = await inspect(parts.entries)
  const known = editableGroupOf(cluster, await groups.list())
  if (known !== undefined) {
    await importInto(groups, known, async () => backup)
    return { id: known.id, isNew: false }
  }
  // An encrypted value is bound to its group's origin, so nobody could read it in a new group.
  if (hasEncryptedValues)
    throw new StoreError(
      'ERR_STORE_CLUSTER',
      'This backup has encrypted values, which only its own group can read. Join that group by any of its links for editing, and restore the backup again.'
    )
  const group = await groups.create(options)
  try {
    await importInto(groups, group, peer => backupFor(peer, parts))
  } catch (error) {
    // A damaged file fails the import after all else has arrived, which is worth keeping. After any
    // other failure, as on a full disk, the group would look whole and lack entries.
    const lacksOnlyFiles = isStoreError(error) && error.code === 'ERR_VALUE_MALFORMED'
    if (!lacksOnlyFiles) await groups.forget(group.id, { force: true }).catch(() => undefined)
    throw error
  }
  return { id: group.id, isNew: true }
}

/** A viewer cannot import, and what a removed person imports would reach nobody. */
function editableGroupOf(cluster: string, all: readonly Group[]): Group | undefined {
  const isNamed = (origin: string): boolean => cluster === origin || cluster === aliasOf(origin)
  const [group, ...others] = all.filter(each => isNamed(originOf(each)) && !each.isReadOnly)
  if (others.length === 0) return group
  // Two links of one origin may have different members, so the choice decides who gets the data.
  throw new StoreError(
    'ERR_CONFLICT',
    'This device has the group of this backup under several links. Nothing was restored. Open the one that you mean, and import the backup there.'
  )
}

async function importInto(
  groups: GroupsOfApp,
  { id }: Group,
  backupOf: (peer: Peer) => Promise<Blob>
): Promise<void> {
  const peer = await groups.open(id)
  try {
    // The backup may have any age. What a member has changed or deleted since stays that way.
    await (groups.files?.of(peer) ?? peer).import(await backupOf(peer), { stale: 'merge' })
  } finally {
    await peer.stop()
  }
}

/**
 * Rewrites a backup for a new group. The library's own lists stay behind: the members' cards, the
 * copies of rosters, the receipts of accepted edits, and the history. They speak of people whom the
 * new group does not have, and their signatures hold only for the old origin.
 */
async function backupFor({ cluster }: Peer, { files, entries }: BackupParts): Promise<Blob> {
  const chunks: Blob[] = []
  for await (const chunk of renamed(entries, cluster, key => !isReserved(key)))
    chunks.push(new Blob([chunk]))
  return files.size === 0 ? new Blob(chunks) : joinBackup({ files, entries: new Blob(chunks) })
}
