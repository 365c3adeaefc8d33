/** The items of a feed's page as bytes. They are made once, however many watchers get them. */
import { concatBytes } from '../../core/bytes/bytes.ts'
import { Reader, Writer } from '../../core/bytes/codec.ts'
import { feedItemsMax, feedUnpackedBytesMax, keyBytesMax } from '../../core/limits.ts'
import { valueBytes, type StoredRecord } from '../../core/versions/record.ts'
import { isUnconfirmed } from '../access/client-dots.ts'
import { codecOf, list, need, part } from '../wire/fields.ts'
import { parts, type KeyCopy } from '../wire/messages.ts'
import { pack, unpack } from './packing.ts'

const codec = codecOf('the items of a page', {
  items: list(part(1, 'KeyCopy', codecOf('an item', parts.KeyCopy)), feedItemsMax)
})

export const noItems: Uint8Array = new Uint8Array(0)

/**
 * The keys lose `prefix`, which names their list. A lone sibling names the latest `namesMax` of the
 * writes that it has superseded, and those that its context cannot cover.
 */
export function packItems(prefix: Uint8Array, items: readonly KeyCopy[], namesMax = 0): Uint8Array {
  if (items.length === 0) return noItems
  const out = new Writer()
  codec.write(out, {
    items: items.map(({ key, record }) => ({
      key: key.subarray(prefix.length),
      record: forReaders(record, namesMax)
    }))
  })
  return pack(out.view())
}

/** @throws `ERR_WIRE_*` */
export function unpackItems(prefix: Uint8Array, packed: Uint8Array): readonly KeyCopy[] {
  if (packed.length === 0) return []
  return codec
    .read(new Reader(unpack(packed, feedUnpackedBytesMax)))
    .items.map(({ key, record }) => {
      need(prefix.length + key.length <= keyBytesMax, 'an item')
      return { key: concatBytes(prefix, key), record }
    })
}

/** About as many bytes as the item takes in memory, with all its values. */
export function bytesOfItem({ key, record }: KeyCopy, namesMax = 0): number {
  const { context, siblings } = forReaders(record, namesMax)
  const writes = siblings.reduce(
    (sum, { superseded }) => sum + 2 + superseded.length,
    context.vector.size + context.loose.length
  )
  return key.length + 36 * writes + valueBytes(record)
}

/**
 * The list of superseded writes is often larger than the value. Several siblings need theirs to
 * tell which of them are shown.
 */
function forReaders(record: StoredRecord, namesMax: number): StoredRecord {
  const [only] = record.siblings
  if (only === undefined || record.siblings.length > 1 || only.superseded.length <= namesMax)
    return record
  const superseded = only.superseded.filter(
    (write, index) => index < namesMax || isUnconfirmed(write)
  )
  return { context: record.context, siblings: [{ ...only, superseded }] }
}
