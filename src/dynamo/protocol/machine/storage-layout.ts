/**
 * The keys of a peer's storage. The first letter tells the kind of row:
 *
 * - `m`: meta rows, by name. `z` has spare copies of the irreplaceable ones, such as the seed of
 *   the peer's key.
 * - `r`: the replica's records, by key. `x` has their large values, by key and dot.
 * - `t`: the hashes of those records, by ring position and key.
 * - `s`: Merkle hashes, by partition.
 * - `h`: hints, by target and key.
 * - `d`: tombstones, and `e`: expiring values, both by time and key.
 * - `g`: graves (the records of garbage-collected tombstones), by ring position and hash.
 * - `v`: member records, by peer id.
 * - `l`: the change logs of followed lists.
 *
 * The store has five more: `k` for cached copies (`kept`), `c` for the cursors of cached lists, `o`
 * for the outbox, `n` for new rows during a migration (`draft`), and `a` (`edit`). Format 2 kept an
 * `a` row for each CRDT value that a device had edited. Those rows are only deleted.
 *
 * A change of any row is a new format: see `dynamo/core/stored-format.ts`.
 */
import { concatBytes, fromHex, partOfBytes } from '../../core/bytes/bytes.ts'
import { encodeUtf8, Reader, Writer } from '../../core/bytes/codec.ts'
import { StoreError } from '../../core/errors.ts'
import { epochMax } from '../../core/identifiers.ts'
import type { Dot } from '../../core/versions/dot.ts'
import type { StoredRecord } from '../../core/versions/record.ts'
import { readRecord } from '../../core/versions/record-codec.ts'
import type { BatchOperation } from './effect.ts'

export const prefixes: {
  readonly [
    Kind in
      | 'meta'
      | 'row'
      | 'value'
      | 'index'
      | 'sum'
      | 'hint'
      | 'tombstone'
      | 'member'
      | 'kept'
      | 'cursor'
      | 'expiry'
      | 'edit'
      | 'draft'
      | 'log'
      | 'grave'
      | 'outbox'
  ]: Uint8Array
} = {
  meta: letter('m'),
  row: letter('r'),
  value: letter('x'),
  index: letter('t'),
  sum: letter('s'),
  hint: letter('h'),
  tombstone: letter('d'),
  grave: letter('g'),
  member: letter('v'),
  kept: letter('k'),
  cursor: letter('c'),
  expiry: letter('e'),
  edit: letter('a'),
  outbox: letter('o'),
  log: letter('l'),
  draft: letter('n')
}

/**
 * A replica's row for a key. `record` has the key's values and vector clock. The other two fields
 * are how this peer numbers (*mints*) its own writes of the key, and are never replicated. The
 * replica's id and `epoch` together are its actor in the vector clock. A copy that has forgotten
 * which numbers it gave out begins a new epoch, and so becomes a new actor, which cannot repeat
 * any.
 */
export interface LocalRow {
  readonly epoch: number
  /** Dots that this copy minted in its epoch. */
  readonly minted: number
  readonly record: StoredRecord
}

export function metaKey(name: string): Uint8Array {
  return concatBytes(prefixes.meta, encodeUtf8(name))
}

/**
 * Meta row that says whether other members, servers or a mailbox may lack a write of this full
 * replica (`serverless/unshared-writes.ts`).
 */
export const unsharedKey: Uint8Array = metaKey('unshared/1')

/** Meta row with the time of a full replica's last sync (`serverless/first-sync.ts`). */
export const syncedKey: Uint8Array = metaKey('synced/1')

/** Meta row that is there while a full replica's first download is unfinished. */
export const awaitedKey: Uint8Array = metaKey('awaited/1')

export function rowKey(key: Uint8Array): Uint8Array {
  return concatBytes(prefixes.row, key)
}

/** `value-rows.ts` says which values have a row of their own. */
export function valueKey(key: Uint8Array, { actor, counter }: Dot): Uint8Array {
  return concatBytes(
    prefixes.value,
    key,
    hexBytes(actor),
    hexBytes(counter.toString(16).padStart(counterHexDigits, '0'))
  )
}

export function keptKey(key: Uint8Array): Uint8Array {
  return concatBytes(prefixes.kept, key)
}

/** The key that a replica row or a cached copy is stored for. */
export function keyOfRow(storageKey: Uint8Array): Uint8Array {
  return partOfBytes(storageKey, 1)
}

/** Reads a replica row strictly; throws `ERR_WIRE_*` when the bytes are not one. */
export function decodeRow(bytes: Uint8Array): LocalRow {
  const reader = new Reader(bytes)
  let epoch = 0
  let minted = 0
  let record: StoredRecord | undefined
  for (let field = reader.field(); field !== 0; field = reader.field()) {
    if (field === 1) epoch = reader.uint(epochMax)
    else if (field === 2) minted = reader.uint()
    else if (field === 3) record = readRecord(reader.message(bytes.length))
    else reader.unknown(field)
  }
  if (epoch === 0 || record === undefined)
    throw new StoreError('ERR_RECORD_CORRUPT', 'A stored row lacks its epoch or record.')
  return { epoch, minted, record }
}

export function decodeNumber(bytes: Uint8Array): number {
  const reader = new Reader(bytes)
  const field = reader.field()
  if (field > 1) reader.unknown(field)
  const value = field === 1 ? reader.uint() : 0
  reader.finish()
  return value
}

function hexBytes(text: string): Uint8Array {
  return fromHex(text) ?? new Uint8Array(0)
}

function letter(text: string): Uint8Array {
  return Uint8Array.of(text.charCodeAt(0))
}

/** The hexadecimal digits of a counter in a key, which are enough for any counter. */
export const counterHexDigits = 14

export function encodeNumber(value: number): Uint8Array {
  const out = new Writer(16)
  out.uint(1, value)
  return out.take(0)
}

/**
 * A flag row that is written with each value that expires. It tells the next start that there may
 * be such values to delete (`store/engine/driver/expiry.ts`).
 */
export const expiryMark: BatchOperation = {
  type: 'put',
  key: metaKey('expiry'),
  value: encodeNumber(0)
}

/** Begins the names of the meta rows that say what a member has merged of each mailbox. */
export const mailboxCheckpointPrefix = 'mailbox/1/'
