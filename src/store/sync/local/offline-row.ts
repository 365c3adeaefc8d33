/**
 * Reads and writes the row with the names of the lists that the application wants to have offline.
 * The row has one name on each line, in hexadecimal.
 */
import { fromHex, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { decodeUtf8, encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { firstIntact } from '../../engine/disk/intact-rows.ts'

const rowKey = metaKey('offline-lists')

/** Resolves to an empty array if the row is missing or damaged. */
export async function readOfflineLists(storage: Storage): Promise<readonly Uint8Array[]> {
  const row = await firstIntact(storage, [rowKey])
  const lines = (row && decodeUtf8(row))?.split('\n') ?? []
  return lines.flatMap(line => (line === '' ? [] : (fromHex(line) ?? [])))
}

export function writeOfflineLists(storage: Storage, lists: readonly Uint8Array[]): Promise<void> {
  const value = encodeUtf8(lists.map(list => toHex(list)).join('\n'))
  return storage.write([
    lists.length === 0 ? { type: 'delete', key: rowKey } : { type: 'put', key: rowKey, value }
  ])
}
