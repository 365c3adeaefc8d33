/**
 * Migrates a storage from the first format to the second. `migration.ts` runs this step. Records
 * are encoded anew and keep their dots, so every replica of a key arrives at the same record
 * without asking the others. The key pair, the replica id, the epoch lease and the member records
 * are the same in both formats.
 *
 * A collection's entry was the plain key `cart:42`, and is now `['cart', '42']`. Nothing in a row
 * tells an entry from a plain key with a colon, so each key that may be an entry is stored under
 * both.
 *
 * Release 0.1.0 opened such a storage without noticing its format, and wrote to it in the second
 * format. Those rows stay as they are.
 *
 * A *copy* is the stored row of one key. A *hint* records that another peer still has to get a
 * copy. A *spare* key holds a second copy of an irreplaceable meta row, such as the `seed` of the
 * key pair.
 */
import { Reader, decodeUtf8 } from '../../../../../dynamo/core/bytes/codec.ts'
import { isStoreError, StoreError } from '../../../../../dynamo/core/errors.ts'
import {
  epochMax,
  identifierBytes,
  type RequestId
} from '../../../../../dynamo/core/identifiers.ts'
import {
  partBytesMaxDefault,
  valueBytesMax,
  keyBytesMax
} from '../../../../../dynamo/core/limits.ts'
import { storedRequest } from '../../../../../dynamo/core/stored-request.ts'
import { dotBytesMax, readDot } from '../../../../../dynamo/core/versions/context-codec.ts'
import {
  readFirstContext,
  COLON
} from '../../../../../dynamo/core/versions/earlier-releases/first-format.ts'
import {
  mergeRecords,
  nothingSuperseded,
  type Sibling,
  type StoredRecord
} from '../../../../../dynamo/core/versions/record.ts'
import type { Storage, StorageOperation, StorageRow } from '../../../../../dynamo/ports/storage.ts'
import {
  firstFormatSpareKey,
  spareKey,
  settledRingKey
} from '../../../../../dynamo/protocol/machine/meta-rows.ts'
import {
  decodeRow,
  keyOfRow,
  metaKey,
  prefixes,
  rowKey,
  type LocalRow
} from '../../../../../dynamo/protocol/machine/storage-layout.ts'
import {
  encodeRow,
  withValueRows
} from '../../../../../dynamo/protocol/replica/value-row-writes.ts'
import { hintKey, parseHintKey } from '../../../../../dynamo/protocol/handoff/hint-keys.ts'
import { contactKey } from '../../../../../dynamo/protocol/membership/contact-checkpoint.ts'
import { mintingIdKey } from '../../../../../dynamo/protocol/membership/minting-id.ts'
import { firstIntact, intactValues } from '../../intact-rows.ts'
import { bytesOf, pagesOf, type ConvertedPage, type MigrationStep } from './migration-step.ts'
import { itemKey } from '../../../../../dynamo/core/ring/two-part-key.ts'
import type { CausalContext } from '../../../../../dynamo/core/versions/causal-context.ts'

/** Meta rows that do not carry over. */
const dropped: readonly Uint8Array[] = [
  firstFormatSpareKey('seed'),
  firstFormatSpareKey('cluster'),
  // This is the id under which the peer assigns (*mints*) dots to writes. A row of the first format
  // did not store the last counter that its copy had given out. The peer cannot continue those
  // counters, so the next run must take a new id.
  mintingIdKey,
  // This row says that the peer has no copies left to move. That is no longer true, because the new
  // key of an entry lies in another partition. Without the row, the next run hands on what it does
  // not own.
  settledRingKey,
  // These two rows measured the peer's absence by the wall clock, and the second format measures it
  // in cluster time. Misread in that way, they could make the peer discard copies that nobody else
  // has.
  contactKey,
  metaKey('discard')
]

export const fromFirstFormat: MigrationStep = {
  async *convert(storage) {
    // Keys of two parts begin with the byte 0xff, and so may an old binary key. Such an old key may
    // thus equal the new key of an entry. That key is then written twice: once with the old key's
    // record alone, and once with the entry's record merged in. The merged row must win. A later
    // write replaces an earlier one, so the old keys that begin with 0xff are converted first.
    const twoPartKeys = rowKey(Uint8Array.of(0xff))
    for (const range of [{ prefix: twoPartKeys }, { prefix: prefixes.row, before: twoPartKeys }])
      for await (const rows of pagesOf(storage, range)) yield convertedCopies(storage, rows)
    for await (const rows of pagesOf(storage, { prefix: prefixes.hint }))
      yield convertedHints(storage, rows)
  },

  marks: description => [{ type: 'put', key: firstFormatSpareKey('cluster'), value: description }],

  async end(storage) {
    const seedKeys = [metaKey('seed'), spareKey('seed')]
    const seed = await firstIntact(storage, [...seedKeys, firstFormatSpareKey('seed')])
    const seedRows =
      seed === undefined
        ? []
        : seedKeys.map((key): StorageOperation => ({ type: 'put', key, value: seed }))
    return [...seedRows, ...dropped.map((key): StorageOperation => ({ type: 'delete', key }))]
  }
}

/** Encodes each copy anew under its own key, and again under its entry's key if it may be one. */
async function convertedCopies(
  storage: Storage,
  stored: readonly StorageRow[]
): Promise<ConvertedPage> {
  const copies = stored.flatMap(({ key, value }) => {
    const row = readable(decodeFirstRow, value)
    return row === undefined ? [] : [{ key: keyOfRow(key), row }]
  })
  const rows = copies.flatMap(({ key, row }) => rowsOf(key, row))
  const entries = copies.flatMap(({ key, row }) => {
    const entryKey = entryKeyOf(key)
    return entryKey === undefined ? [] : [{ key: entryKey, row }]
  })
  const entryRowKeys = entries.map(({ key }) => rowKey(key))
  const underEntryKeys = await intactValues(storage, entryRowKeys, () => undefined)
  for (const [index, { key, row }] of entries.entries()) {
    const record = { context: asCopiedEntry(row.record.context), siblings: row.record.siblings }
    // The entry's new key may have a record already, as from release 0.1.0. That write had not seen
    // the old value, so the two become siblings.
    const other =
      readable(decodeRow, underEntryKeys[index]) ?? readable(decodeFirstRow, underEntryKeys[index])
    const merged =
      other === undefined
        ? { ...row, record }
        : { ...other, record: mergeRecords(other.record, record) }
    rows.push(...rowsOf(key, merged))
  }
  return { rows, readBytes: bytesOf(stored) }
}

/**
 * Adds a hint for the new key of each hinted entry. If the hint's target does not own the new key,
 * handoff sends the copy to the peers that do.
 */
async function convertedHints(
  storage: Storage,
  stored: readonly StorageRow[]
): Promise<ConvertedPage> {
  const rows: StorageRow[] = []
  for (const { key, value } of stored) {
    const hint = parseHintKey(key)
    const entryKey = hint && entryKeyOf(hint.key)
    if (hint === undefined || entryKey === undefined) continue
    const [copy] = await intactValues(storage, [rowKey(hint.key)], () => undefined)
    if (readable(decodeFirstRow, copy) !== undefined)
      rows.push({ key: hintKey(hint.target, entryKey), value })
  }
  return { rows, readBytes: bytesOf(stored) }
}

/** The rows of a copy: its own, and those of its large values. */
function rowsOf(key: Uint8Array, copy: LocalRow): readonly StorageRow[] {
  const { row = copy, operations } = withValueRows(key, undefined, copy, partBytesMaxDefault)
  return [
    { key: rowKey(key), value: encodeRow(row) },
    ...operations.filter(operation => operation.type === 'put')
  ]
}

/**
 * Decodes a row, or returns `undefined` if it is not in that format. No row can be read in both
 * formats: field 2 is the record in the first, and a number in the second.
 */
function readable(
  decode: (bytes: Uint8Array) => LocalRow,
  bytes: Uint8Array | undefined
): LocalRow | undefined {
  try {
    return bytes && decode(bytes)
  } catch (error) {
    if (isStoreError(error)) return undefined
    throw error
  }
}

/**
 *     message Row     { uint32 epoch = 1; Record record = 2; }
 *     message Record  { Context context = 1; repeated Sibling siblings = 2; }
 *     message Sibling { Dot dot = 1; bytes request = 2; uint64 wall_time = 3; optional bytes value = 4; }
 */
function decodeFirstRow(bytes: Uint8Array): LocalRow {
  const reader = new Reader(bytes)
  const epoch = atField(reader, 1).uint(epochMax)
  const record = readFirstRecord(atField(reader, 2).message(bytes.length))
  reader.finish()
  return { epoch, minted: 0, record }
}

function readFirstRecord(reader: Reader): StoredRecord {
  const context = readFirstContext(atField(reader, 1).message(reader.remaining))
  const siblings: Sibling[] = []
  for (let field = reader.field([2]); field !== 0; field = reader.field([2]))
    siblings.push(
      field === 2 ? readFirstSibling(reader.message(reader.remaining)) : reader.unknown(field)
    )
  return { context, siblings }
}

/**
 * Reads a sibling of the first format, and fills in what the second has added. Its request id is
 * converted to the form in which a caller's id is stored today, so a write that is retried after
 * the upgrade counts once. The first format had no cluster time, so that is 0. A tombstone without
 * a cluster time gets its whole grace period from now on.
 */
function readFirstSibling(reader: Reader): Sibling {
  const dot = readDot(atField(reader, 1).message(dotBytesMax))
  const request = atField(reader, 2).hex(identifierBytes.request) as RequestId
  let wallTime = 0
  let value: Uint8Array | undefined
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 3) wallTime = reader.uint()
    else if (field === 4) value = reader.bytes(valueBytesMax)
    else reader.unknown(field)
  }
  return {
    dot,
    request: storedRequest(request, value),
    wallTime,
    clusterMs: 0,
    value,
    superseded: nothingSuperseded
  }
}

function atField(reader: Reader, field: number): Reader {
  if (reader.field() !== field)
    throw new StoreError(
      'ERR_WIRE_MALFORMED',
      `A row of the first format lacks its field ${field}.`
    )
  return reader
}

/**
 * The key that a collection has now for the entry that `plainKey` may have been. Names of
 * collections had no colon. `undefined` if it was no entry, or if the entry keeps its plain key:
 * that is so for the id `''`, and where the key of two parts would be too long.
 */
export function entryKeyOf(plainKey: Uint8Array): Uint8Array | undefined {
  const colon = plainKey.indexOf(COLON)
  if (colon < 1 || colon === plainKey.length - 1 || decodeUtf8(plainKey) === undefined)
    return undefined
  const key = itemKey(plainKey.subarray(0, colon), plainKey.subarray(colon + 1))
  return key.length > keyBytesMax ? undefined : key
}

/**
 * The context for the copy of an entry under its new key. Each actor in its vector clock gets the
 * `stamp` 0, which no write gives, so any replica can tell such a copy.
 */
export function asCopiedEntry({ vector, loose }: CausalContext): CausalContext {
  return {
    vector: new Map([...vector].map(([actor, { counter }]) => [actor, { counter, stamp: 0 }])),
    loose
  }
}
