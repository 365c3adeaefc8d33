/**
 * The encoding of the items in a *page*, which is one batch of a list's change feed. An item is a
 * key with its record.
 *
 * The owner that serves the feed encodes and compresses the items (`page-packer.ts`), and the peer
 * that reads the feed restores them with `unpackItems`. All keys of a list begin with the same
 * prefix, so a page leaves it out.
 */
import { concatBytes } from '../../core/bytes/bytes.ts'
import { Reader } from '../../core/bytes/codec.ts'
import { feedItemsMax, feedUnpackedBytesMax, keyBytesMax } from '../../core/limits.ts'
import { valueBytes, type StoredRecord } from '../../core/versions/record.ts'
import { isUnconfirmed } from '../../core/versions/client-dots.ts'
import { codecOf, list, need, part } from '../wire/fields.ts'
import { parts, type KeyCopy } from '../wire/messages.ts'
import { unpack } from './packing.ts'

export const itemsCodec = codecOf('the items of a page', {
  items: list(part(1, 'KeyCopy', codecOf('an item', parts.KeyCopy)), feedItemsMax)
})

/**
 * Decompresses and decodes the items of a page, and puts the list's `prefix` back before each key.
 *
 * @throws `ERR_WIRE_*` if the bytes are malformed
 */
export function unpackItems(prefix: Uint8Array, packed: Uint8Array): readonly KeyCopy[] {
  if (packed.length === 0) return []
  return itemsCodec
    .read(new Reader(unpack(packed, feedUnpackedBytesMax)))
    .items.map(({ key, record }) => {
      need(prefix.length + key.length <= keyBytesMax, 'an item')
      return { key: concatBytes(prefix, key), record }
    })
}

/**
 * Estimates the bytes that the item takes in memory, after `forReaders` has trimmed it. Apart from
 * the key and the values, it counts 36 bytes for each write that the record mentions. A sibling's
 * own write counts twice, as it has both a dot and a request id.
 */
export function bytesOfItem({ key, record }: KeyCopy, namesMax = 0): number {
  const { context, siblings } = forReaders(record, namesMax)
  const writes = siblings.reduce(
    (sum, { superseded }) => sum + 2 + superseded.length,
    context.vector.size + context.loose.length
  )
  return key.length + 36 * writes + valueBytes(record)
}

/**
 * Trims a record for the readers of a feed. Each of its concurrent values (*siblings*) has a list
 * that names the writes which it has superseded, and that list is often larger than the value.
 *
 * If there is only one sibling, just the first `namesMax` entries of its list are sent. A reader
 * can tell from the record's vector clock that the other writes are superseded. The exception is an
 * *unconfirmed* entry, which has a placeholder instead of a real dot. An example is a write that a
 * client claims to have read, but that the coordinator did not know. The vector clock says nothing
 * about such an entry, so it is always sent.
 *
 * Several siblings keep their whole lists, because those decide which of the siblings are shown.
 */
export function forReaders(record: StoredRecord, namesMax: number): StoredRecord {
  const [only] = record.siblings
  if (only === undefined || record.siblings.length > 1 || only.superseded.length <= namesMax)
    return record
  const superseded = only.superseded.filter(
    (write, index) => index < namesMax || isUnconfirmed(write)
  )
  return { context: record.context, siblings: [{ ...only, superseded }] }
}
