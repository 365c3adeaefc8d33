/**
 * What a full storage still takes: a delete, and whatever stores no value. A server must note that
 * a back end has joined, that a user's tickets have ended, and which epochs it may give to deletes.
 *
 * It also records what a running action has done, or the next back end would send its mail again.
 * And it takes the rows of teams, which only back ends write, so that one can remove a member.
 */
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import { partsOf } from '../../core/ring/two-part-key.ts'
import type { StorageOperation } from '../../ports/storage.ts'
import { keyOfRow, prefixes } from '../../protocol/machine/storage-layout.ts'
import { doneWorkPrefixes } from '../../support/action-keys.ts'
import { teamPrefixes } from '../../support/team-keys.ts'

const [row, value, tombstone] = [prefixes.row[0], prefixes.value[0], prefixes.tombstone[0]]
const urgent = [...doneWorkPrefixes, ...teamPrefixes].map(prefix => encodeUtf8(prefix))
/**
 * Actions go on while only one server is full, and must leave it room for deletes, logins and a
 * restart. It is more than half, because uploads and logs can take half of a disk's reserve.
 */
const urgentShare = 5 / 8

export function withReserve(batch: readonly StorageOperation[]): readonly StorageOperation[] {
  const puts = (kind: number | undefined): boolean =>
    batch.some(({ type, key }) => type === 'put' && key[0] === kind)
  const isValue = (puts(row) || puts(value)) && !puts(tombstone)
  if (isValue && !batch.some(isUrgent)) return batch
  const reserveShare = isValue ? urgentShare : 1
  return batch.map(each => (each.type === 'put' ? { ...each, reserveShare } : each))
}

function isUrgent(operation: StorageOperation): boolean {
  if (operation.key[0] !== row) return false
  const key = keyOfRow(operation.key)
  const name = partsOf(key)?.[0] ?? key
  return urgent.some(prefix => prefix.every((byte, at) => byte === name[at]))
}
