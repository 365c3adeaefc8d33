/**
 * What a full storage still takes: a delete, and whatever stores no value. A server must note that
 * a back end has joined, that a user's tickets have ended, and which epochs it may give to deletes.
 *
 * It also records what a running action has done, or the next back end would send its mail again.
 */
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import { partsOf } from '../../core/ring/two-part-key.ts'
import type { StorageOperation } from '../../ports/storage.ts'
import { keyOfRow, prefixes } from '../../protocol/machine/storage-layout.ts'
import { doneWorkPrefixes } from '../../support/action-keys.ts'

const [row, value, tombstone] = [prefixes.row[0], prefixes.value[0], prefixes.tombstone[0]]
const doneWork = doneWorkPrefixes.map(prefix => encodeUtf8(prefix))
/** Actions go on while only one server is full, and must leave it room for deletes and logins. */
const doneWorkShare = 0.5

export function withReserve(batch: readonly StorageOperation[]): readonly StorageOperation[] {
  const puts = (kind: number | undefined): boolean =>
    batch.some(({ type, key }) => type === 'put' && key[0] === kind)
  const isValue = (puts(row) || puts(value)) && !puts(tombstone)
  if (isValue && !batch.some(isDoneWork)) return batch
  const reserveShare = isValue ? doneWorkShare : 1
  return batch.map(each => (each.type === 'put' ? { ...each, reserveShare } : each))
}

function isDoneWork(operation: StorageOperation): boolean {
  if (operation.key[0] !== row) return false
  const key = keyOfRow(operation.key)
  const name = partsOf(key)?.[0] ?? key
  return doneWork.some(prefix => prefix.every((byte, at) => byte === name[at]))
}
