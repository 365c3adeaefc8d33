/**
 * Where a key lies on the ring (the paper, section 4.2), and which partition that is (section 6.2,
 * strategy 3).
 *
 * The ring is the numbers from 0 to 2^128 - 1; a key's position is its MD5, or for a list item a
 * combination of the list's MD5 and its own. MD5 spreads keys evenly, which is all that is asked of
 * it here: somebody who wants all their keys in one partition can have that, and gains nothing but
 * a slow partition. The ring is cut into Q equal arcs, the partitions. Because Q is a power of two,
 * a partition is the first bits of a position, so the keys of a partition share a prefix. A Merkle
 * trie over positions therefore has each partition as a subtree, and needs no separate index by
 * partition.
 */
import { toMapKey } from '../bytes/bytes.ts'
import { StoreError } from '../errors.ts'
import { md5 } from '../bytes/hash.ts'
import { partitionsMax } from '../limits.ts'
import { partsOf } from './two-part-key.ts'

/** A key's place on the ring: a hash of 16 bytes, read as a big-endian number. */
export type Position = Uint8Array

/** Bytes of a {@link Position}. */
export const positionBytes = 16

/**
 * Bytes at the beginning of a position that the items of a list share: as many as decide the
 * partition.
 */
const sharedBytes = 2

/**
 * The position of `key` on the ring: a hash of 16 bytes. The items of a list share a partition, and
 * are spread within it.
 *
 * @example const at = position(new TextEncoder().encode('cart:42'))
 */
export function position(key: Uint8Array): Position {
  const parts = partsOf(key)
  if (parts === undefined) return md5(key)
  // The result is the first two bytes of the list's MD5, followed by the first 14 of the whole
  // key's MD5.
  const mixed = md5(key).copyWithin(sharedBytes, 0)
  mixed.set(bytesOfList(parts[0]))
  return mixed
}

/** Most keys belong to the same list as the key before them, so its hash is cached. */
let lastList: { readonly name: string; readonly bytes: Uint8Array } | undefined

function bytesOfList(list: Uint8Array): Uint8Array {
  const name = toMapKey(list)
  if (lastList?.name !== name) lastList = { name, bytes: md5(list).slice(0, sharedBytes) }
  return lastList.bytes
}

/**
 * The partition, `0 .. partitions - 1`, that `position` lies in: its first log2(partitions) bits.
 *
 * @throws `ERR_OPTIONS` when `partitions` is not a power of two up to 65,536, or the position is
 * not 16 bytes
 * @example const partition = partitionOf(position(key), 1024)
 */
export function partitionOf(position: Position, partitions: number): number {
  if (!isPartitionCount(partitions))
    throw new StoreError(
      'ERR_OPTIONS',
      `partitions must be a power of two up to ${partitionsMax}, got ${partitions}`
    )
  if (position.length !== positionBytes)
    throw new StoreError(
      'ERR_OPTIONS',
      `a position has ${positionBytes} bytes, got ${position.length}`
    )
  return leadingBits(position, 31 - Math.clz32(partitions))
}

/** True for a power of two from 1 to `partitionsMax`. */
export function isPartitionCount(partitions: number): boolean {
  return (
    Number.isInteger(partitions) &&
    partitions >= 1 &&
    partitions <= partitionsMax &&
    (partitions & (partitions - 1)) === 0
  )
}

function leadingBits(position: Position, bits: number): number {
  const first =
    ((position[0] as number) << 24) |
    ((position[1] as number) << 16) |
    ((position[2] as number) << 8) |
    (position[3] as number)
  return bits === 0 ? 0 : first >>> (32 - bits)
}
