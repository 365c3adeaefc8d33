/**
 * Takes a group's *origin*, the cluster of its first link, out of a backup.
 *
 * The key that decrypts the group's rosters derives from the origin. If Eve found a backup with it,
 * she could watch at the relay how many people the group has, and in which roles. So the backup
 * names the origin's *alias*, a hash that every member can compute.
 */
import { looksEncrypted } from '../../store/peer/collections/encrypted.ts'
import { aliasOf, BackupWriter } from '../../store/sync/device/backup-format.ts'
import { readBackup } from '../../store/sync/device/backup-reader.ts'
import { isReserved } from '../../store/support/reserved-keys.ts'

interface Inspected {
  /** The group's origin, or its alias. */
  readonly cluster: string
  readonly hasEncryptedValues: boolean
}

/** Reads the entries to their end, and so throws if the backup is damaged. */
export async function inspect(backup: Blob): Promise<Inspected> {
  let cluster = ''
  let hasEncryptedValues = false
  for await (const { head, entries } of readBackup(backup)) {
    cluster = head.cluster
    hasEncryptedValues ||= entries.some(
      ({ key, record }) =>
        !isReserved(key) &&
        record.siblings.some(({ value }) => value instanceof Uint8Array && looksEncrypted(value))
    )
  }
  return { cluster, hasEncryptedValues }
}

/**
 * A backup with encrypted values keeps the origin. Nobody can decrypt them without it, and once all
 * links are lost, the backup is the only place that has it.
 */
export async function withoutOrigin(backup: Blob): Promise<Blob> {
  if ((await inspect(backup)).hasEncryptedValues) return backup
  const writer = new BackupWriter()
  const chunks: Blob[] = []
  for await (const { head, entries, graves, revocations } of readBackup(backup)) {
    if (chunks.length === 0)
      chunks.push(new Blob([writer.head({ ...head, cluster: aliasOf(head.cluster) })]))
    // An empty block would end the backup.
    if (entries.length + graves.length + revocations.length > 0)
      chunks.push(new Blob([writer.block(entries, { graves, revocations })]))
  }
  return new Blob([...chunks, writer.block([])])
}
