/**
 * The stored form of *graves*, which are what owners keep of garbage-collected tombstones
 * (`graves.ts`). A row's key is `g`, the ring position of the deleted key, and the 8-byte hash of
 * the tombstone. So the graves of a partition lie side by side, and so do those of a key that was
 * deleted several times. A row never changes, and does not contain the deleted key.
 */
import { positionBytes, type Position } from '../../core/ring/position.ts'
import type { ScannedRow } from '../machine/effect.ts'
import { rowCodec } from '../wire/fields.ts'
import { parts, type Grave } from '../wire/messages.ts'

// A grave's `place` is the ring position. It is in the row's key, so the row's value omits it.
const { place: _place, ...storedFields } = parts.Grave
export const graveRow = rowCodec('a grave', storedFields)

/** The graves in these rows. A malformed row is ignored. */
export function gravesIn(rows: readonly ScannedRow[]): readonly Grave[] {
  return rows.flatMap(({ key, value }) => {
    const stored = key.length === 1 + positionBytes + 8 ? graveRow.decode(value) : undefined
    return stored === undefined ? [] : [{ ...stored, place: placeOf(key) }]
  })
}

export function placeOf(storageKey: Uint8Array): Position {
  return storageKey.subarray(1, 1 + positionBytes)
}
