/**
 * Packs bytes by replacing repeats with references to earlier bytes (Ziv and Lempel 1977). The
 * items of a list repeat each other's field names, actors and request ids, and nearly nothing else
 * of them can be saved. The platforms' own compression is asynchronous, which a step cannot be.
 *
 * Packed bytes are: the unpacked length, the number of repeats, three varints for each repeat (the
 * literal bytes before it, its length, and how far back it begins), and then all literal bytes.
 */
import { Reader, Writer } from '../../core/bytes/codec.ts'
import { need } from '../wire/fields.ts'

/** A shorter repeat would not pay for its reference. */
const repeatBytesMin = 5
const hashBits = 14
/** How many earlier places with the same hash are compared. */
const candidatesMax = 8

interface Repeat {
  readonly at: number
  readonly length: number
  readonly distance: number
}

export function pack(bytes: Uint8Array): Uint8Array {
  const repeats = repeatsIn(bytes)
  const out = new Writer(bytes.length + 16)
  const literals: Uint8Array[] = []
  let end = 0
  out.varint(bytes.length)
  out.varint(repeats.length)
  for (const { at, length, distance } of repeats) {
    for (const number of [at - end, length, distance]) out.varint(number)
    literals.push(bytes.subarray(end, at))
    end = at + length
  }
  for (const literal of [...literals, bytes.subarray(end)]) out.raw(literal)
  return out.finish()
}

/** @throws `ERR_WIRE_*` unless the bytes unpack to at most `bytesMax` */
export function unpack(packed: Uint8Array, bytesMax: number): Uint8Array {
  const reader = new Reader(packed)
  const [total, count] = [reader.varint(), reader.varint()]
  need(total <= bytesMax && count * repeatBytesMin <= total, 'packed items')
  const repeats: Repeat[] = []
  let end = 0
  while (repeats.length < count) {
    const [at, length, distance] = [end + reader.varint(), reader.varint(), reader.varint()]
    need(distance > 0 && distance <= at && at + length <= total, 'packed items')
    repeats.push({ at, length, distance })
    end = at + length
  }
  need(
    repeats.reduce((sum, { length }) => sum + length, reader.remaining) === total,
    'packed items'
  )
  const bytes = new Uint8Array(total)
  let [read, written] = [packed.length - reader.remaining, 0]
  for (const { at, length, distance } of repeats) {
    while (written < at) bytes[written++] = packed[read++] as number
    // Byte by byte, because a repeat may overlap itself.
    for (; written < at + length; written++) bytes[written] = bytes[written - distance] as number
  }
  bytes.set(packed.subarray(read), written)
  return bytes
}

function repeatsIn(bytes: Uint8Array): readonly Repeat[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  // Places count from 1, so that 0 means none.
  const latest = new Int32Array(2 ** hashBits)
  const earlier = new Int32Array(bytes.length)
  const repeats: Repeat[] = []
  for (let at = 0, end = 0; at + repeatBytesMin <= bytes.length; at++) {
    const hash = Math.imul(view.getInt32(at), 0x9e3779b1) >>> (32 - hashBits)
    earlier[at] = latest[hash] as number
    latest[hash] = at + 1
    const repeat = at < end ? undefined : longestRepeat(bytes, at, earlier)
    if (repeat === undefined) continue
    repeats.push(repeat)
    end = at + repeat.length
  }
  return repeats
}

function longestRepeat(bytes: Uint8Array, at: number, earlier: Int32Array): Repeat | undefined {
  let [longest, distance] = [0, 0]
  for (
    let tried = 0, from = (earlier[at] as number) - 1;
    from >= 0 && tried < candidatesMax;
    tried++
  ) {
    let length = 0
    while (at + length < bytes.length && bytes[from + length] === bytes[at + length]) length++
    if (length > longest) {
      longest = length
      distance = at - from
    }
    from = (earlier[from] as number) - 1
  }
  return longest < repeatBytesMin ? undefined : { at, length: longest, distance }
}
