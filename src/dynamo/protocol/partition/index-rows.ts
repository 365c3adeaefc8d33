/**
 * The stored rows of the key index (`key-index.ts`). A row's key is `t`, the position on the ring,
 * and the key. Its value is the hash of the record. So the keys below a node of the Merkle trie lie
 * side by side.
 */
import { concatBytes, partOfBytes } from '../../core/bytes/bytes.ts'
import { position, positionBytes, type Position } from '../../core/ring/position.ts'
import { recordHashBytes } from '../../core/versions/record-hash.ts'
import type { BatchOperation, Page, ScannedRow } from '../machine/effect.ts'
import { decodeRow, keyOfRow, prefixes } from '../machine/storage-layout.ts'

const hashBytes = 8
/** Bytes before the key. */
export const indexHeaderBytes: number = 1 + positionBytes

export type IndexRange = Pick<Page, 'prefix' | 'before'> & { readonly after: Uint8Array }

/** Writes a key's index row. If `hash` is `undefined`, it deletes the row. */
export function indexOperation(
  key: Uint8Array,
  hash: Uint8Array | undefined,
  place: Position = position(key)
): BatchOperation {
  const storageKey = concatBytes(prefixes.index, place, key)
  return hash === undefined
    ? { type: 'delete', key: storageKey }
    : { type: 'put', key: storageKey, value: hash }
}

/** The index row that a stored record should have. Throws like `decodeRow`. */
export function indexRowOf({ key, value }: ScannedRow): BatchOperation {
  return indexOperation(keyOfRow(key), recordHashBytes(decodeRow(value).record))
}

/** A malformed row is ignored. Its key is indexed again when it is read. */
export function isIndexRow({ key, value }: ScannedRow): boolean {
  return key[0] === prefixes.index[0] && key.length > indexHeaderBytes && value.length === hashBytes
}

export function indexedKeys(rows: readonly ScannedRow[]): readonly Uint8Array[] {
  return rows.filter(isIndexRow).map(({ key }) => partOfBytes(key, indexHeaderBytes))
}

/**
 * The range of the index rows below one node of the Merkle trie. Their positions all begin with the
 * same `depth` bits, at most 48, and `prefix` is those bits as a number.
 */
export function indexRange(depth: number, prefix: number): IndexRange {
  const width = 2 ** (48 - depth)
  const end = (prefix + 1) * width
  return {
    prefix: prefixes.index,
    after: boundAt(prefix * width),
    before: end < 2 ** 48 ? boundAt(end) : undefined
  }
}

/** A bound for a scan: the byte `t`, and then the 48 bits of `place`, highest first. */
function boundAt(place: number): Uint8Array {
  const key = new Uint8Array(7)
  key.set(prefixes.index)
  for (let at = 6, rest = place; at > 0; at--, rest = Math.floor(rest / 256)) key[at] = rest % 256
  return key
}
