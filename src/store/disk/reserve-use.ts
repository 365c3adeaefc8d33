/**
 * What a full storage still takes: a delete, and whatever stores no value. A server must note that
 * a back end has joined, that a user's tickets have ended, and which epochs it may give to deletes.
 */
import type { StorageOperation } from '../../ports/storage.ts'
import { prefixes } from '../../protocol/machine/storage-layout.ts'

const [row, value, tombstone] = [prefixes.row[0], prefixes.value[0], prefixes.tombstone[0]]

export function withReserve(batch: readonly StorageOperation[]): readonly StorageOperation[] {
  const puts = (kind: number | undefined): boolean =>
    batch.some(({ type, key }) => type === 'put' && key[0] === kind)
  if ((puts(row) || puts(value)) && !puts(tombstone)) return batch
  return batch.map(each => (each.type === 'put' ? { ...each, mayUseReserve: true } : each))
}
