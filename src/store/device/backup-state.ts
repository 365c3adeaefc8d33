/**
 * The blocks of a backup that hold no copies: the revocations, and then the graves. They come
 * first, so they count for all copies.
 */
import { backupBlockBytes, backupBlockCopiesMax } from '../../core/limits.ts'
import type { Storage, StorageRow } from '../../ports/storage.ts'
import { revocationKey, revocationRow } from '../../protocol/access/revocations.ts'
import { prefixes } from '../../protocol/machine/storage-layout.ts'
import { gravesIn } from '../../protocol/replica/grave-rows.ts'
import { intactRows } from '../disk/intact-rows.ts'
import type { BackupWriter } from './backup-format.ts'

export async function* stateBlocks(
  storage: Storage,
  writer: BackupWriter
): AsyncGenerator<Uint8Array<ArrayBuffer>, void> {
  for await (const rows of blocksOf(storage, revocationKey())) {
    const revocations = rows.flatMap(({ value }) => revocationRow.decode(value) ?? [])
    if (revocations.length > 0) yield writer.block([], { revocations })
  }
  for await (const rows of blocksOf(storage, prefixes.grave)) {
    const graves = gravesIn(rows)
    if (graves.length > 0) yield writer.block([], { graves })
  }
}

/** A damaged row is left out. Other members have the same, and so do their backups. */
async function* blocksOf(
  storage: Storage,
  prefix: Uint8Array
): AsyncGenerator<readonly StorageRow[]> {
  const rows: StorageRow[] = []
  let bytes = 0
  for await (const { key, value } of intactRows(storage, { prefix }, () => undefined)) {
    bytes += value.length
    if (
      rows.push({ key: key.slice(), value: value.slice() }) < backupBlockCopiesMax &&
      bytes < backupBlockBytes
    )
      continue
    bytes = 0
    yield rows.splice(0)
  }
  yield rows
}
