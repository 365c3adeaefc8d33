/**
 * Compresses the items in a page of a change feed, by LZ77 (`packing.ts` has the format). An owner
 * does that once, however many watchers get the page.
 */
import { partOfBytes } from '../../core/bytes/bytes.ts'
import { Writer } from '../../core/bytes/codec.ts'
import { isFullReplica, type Routing } from '../partition/routing.ts'
import type { KeyCopy } from '../wire/messages.ts'
import { repeatBytesMin, type Repeat } from './packing.ts'
import { forReaders, itemsCodec } from './page-items.ts'

const hashBitsMax = 14
/** How many earlier offsets with the same hash are compared. */
const candidatesMax = 8

export const noItems: Uint8Array = new Uint8Array(0)

/**
 * Encodes and compresses items. Each key is sent without `prefix`, which names the list.
 *
 * Each sibling has a list that names the writes which it has superseded, and that list takes space.
 * If an item has just one sibling, at most `namesMax` of those names are sent. The reader can tell
 * from the record's context that the other writes are superseded.
 *
 * Some entries of the list have no real dot, but the placeholder `unconfirmedDot`. An example is
 * the marker with the creation time of a value that expires. The context says nothing about such
 * entries, so they are always sent.
 */
export function packItems(prefix: Uint8Array, items: readonly KeyCopy[], namesMax = 0): Uint8Array {
  return items.length === 0 ? noItems : pack(encodeItems(prefix, items, namesMax))
}

/**
 * Returns true if this peer's pages never go over the network, so that compressing them would gain
 * nothing. That is so for a browser that is a full replica, whose readers follow its own replica.
 */
export function pagesStayHere(routing: Routing): boolean {
  return isFullReplica(routing) && !routing.isDurable(routing.self)
}

/**
 * Like `packItems`, but if the page never leaves this peer, it is packed with an empty list of
 * repeats, which saves the search for them.
 */
export function packItemsAt(
  routing: Routing,
  prefix: Uint8Array,
  items: readonly KeyCopy[]
): Uint8Array {
  return pagesStayHere(routing) && items.length > 0
    ? pack(encodeItems(prefix, items, 0), [])
    : packItems(prefix, items)
}

function encodeItems(prefix: Uint8Array, items: readonly KeyCopy[], namesMax: number): Uint8Array {
  const out = new Writer()
  itemsCodec.write(out, {
    items: items.map(({ key, record }) => ({
      key: partOfBytes(key, prefix.length),
      record: forReaders(record, namesMax)
    }))
  })
  return out.view()
}

export function pack(bytes: Uint8Array, repeats: readonly Repeat[] = repeatsIn(bytes)): Uint8Array {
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

/**
 * Finds repeated byte sequences by hash chains. `latest` has the last offset of each hash of four
 * bytes, and `earlier` links each offset to the one before it with the same hash.
 */
function repeatsIn(bytes: Uint8Array): readonly Repeat[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  // Most live pages have one item, and need no table of 64 kB.
  const hashBits = Math.min(33 - Math.clz32(bytes.length), hashBitsMax)
  // Offsets count from 1, so that 0 means none.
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
  let longest = 0
  let distance = 0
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
