/**
 * Lists the records that a member stores, for `peer.keys()`. That call also lists keys that the
 * replica may lack, such as those of offline writes. The caller passes those as `others`.
 */
import { compareBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { emptyRecord, type StoredRecord } from '../../../dynamo/core/versions/record.ts'
import { decodeRow, keyOfRow, rowKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { Run } from '../driver/run.ts'
import { listedRows } from '../disk/earlier-releases/listed-rows.ts'
import type { CheckedListing } from '../input/call-input.ts'

/**
 * Yields the replica's records in key order, merged with the sorted keys in `others`. A key of
 * `others` that the replica lacks comes with an empty record.
 */
export async function* storedCopies(
  run: Run,
  { prefix, after }: CheckedListing,
  others: readonly Uint8Array[]
): AsyncGenerator<readonly [Uint8Array, StoredRecord], void, undefined> {
  const range = { prefix: rowKey(prefix), ...(after && { after: rowKey(after) }) }
  let next = 0
  for await (const row of listedRows(run.storage, range, damaged =>
    run.protocol.damaged(damaged)
  )) {
    const key = keyOfRow(row.key)
    // The other keys up to this one come first. An equal key is yielded once, with its record.
    for (; next < others.length; next++) {
      const other = others[next] as Uint8Array
      const order = compareBytes(other, key)
      if (order > 0) break
      if (order < 0) yield [other, emptyRecord]
    }
    yield [key, decodeRow(row.value).record]
  }
  for (const other of others.slice(next)) yield [other, emptyRecord]
}
