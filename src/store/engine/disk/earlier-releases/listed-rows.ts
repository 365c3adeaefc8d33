/**
 * Scans the replica rows that `peer.keys()` lists. In the first storage format, an entry of a
 * collection had a plain key, such as `cart:42`. The migration keeps that key, and copies the entry
 * to its new key `['cart', '42']` (`migration/first-format.ts`). A list of all keys must not name
 * the entry twice. So this scan skips the new key for as long as it holds only the migration's
 * copy, which is until somebody writes to it.
 */
import { partsOf } from '../../../../dynamo/core/ring/two-part-key.ts'
import { isCopiedEntry } from '../../../../dynamo/core/versions/earlier-releases/first-format.ts'
import type { ScanRange, Storage, StorageRow } from '../../../../dynamo/ports/storage.ts'
import { decodeRow, keyOfRow } from '../../../../dynamo/protocol/machine/storage-layout.ts'
import { intactRows } from '../intact-rows.ts'

/** Like {@link intactRows}, for a range of replica rows. */
export async function* listedRows(
  storage: Storage,
  range: Omit<ScanRange, 'limit'>,
  damaged: (key: Uint8Array) => void
): AsyncGenerator<StorageRow, void, undefined> {
  const isAllKeys = keyOfRow(range.prefix).length === 0
  for await (const row of intactRows(storage, range, damaged)) {
    if (
      isAllKeys &&
      partsOf(keyOfRow(row.key)) !== undefined &&
      isCopiedEntry(decodeRow(row.value).record.context)
    )
      continue
    yield row
  }
}
