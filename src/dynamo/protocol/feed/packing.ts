/**
 * Unpacks the pages of a list's change feed, which `page-packer.ts` compresses with LZ77 (Ziv and
 * Lempel 1977). LZ77 replaces each *repeat*, a run of bytes that has occurred before, by a
 * reference to the earlier occurrence. All other bytes are *literal*, and are kept as they are.
 *
 * The items of a list repeat each other's field names, actors and request ids, and removing those
 * repeats gains nearly all that compression could. The platforms' own compression is not used
 * because it is asynchronous, and protocol code must be synchronous.
 *
 * Packed bytes are: the unpacked length, the number of repeats, three varints for each repeat (the
 * number of literal bytes before it, its length, and how far back its earlier occurrence begins),
 * and then all literal bytes.
 */
import { Reader } from '../../core/bytes/codec.ts'
import { need } from '../wire/fields.ts'

/** A shorter repeat would not pay for its reference. */
export const repeatBytesMin = 5

export interface Repeat {
  readonly at: number
  readonly length: number
  readonly distance: number
}

/** @throws `ERR_WIRE_*` unless the bytes unpack to at most `bytesMax` */
export function unpack(packed: Uint8Array, bytesMax: number): Uint8Array {
  const reader = new Reader(packed)
  const total = reader.varint()
  const count = reader.varint()
  need(total <= bytesMax && count * repeatBytesMin <= total, 'packed items')
  const repeats: Repeat[] = []
  let end = 0
  while (repeats.length < count) {
    const at = end + reader.varint()
    const length = reader.varint()
    const distance = reader.varint()
    need(distance > 0 && distance <= at && at + length <= total, 'packed items')
    repeats.push({ at, length, distance })
    end = at + length
  }
  need(
    repeats.reduce((sum, { length }) => sum + length, reader.remaining) === total,
    'packed items'
  )
  const bytes = new Uint8Array(total)
  let read = packed.length - reader.remaining
  let written = 0
  for (const { at, length, distance } of repeats) {
    while (written < at) bytes[written++] = packed[read++] as number
    // Byte by byte, because a repeat may overlap itself.
    for (; written < at + length; written++) bytes[written] = bytes[written - distance] as number
  }
  bytes.set(packed.subarray(read), written)
  return bytes
}
