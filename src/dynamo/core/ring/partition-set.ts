/**
 * Encodes a set of partition numbers as a bitmap, for the messages between peers
 * (`dynamo/protocol/wire/fields.ts`). Partition `p` is bit `p % 8` of byte `p >> 3`, counted from
 * the lowest bit. The bitmap ends with the byte of the highest partition, so the set {0, 9} is the
 * two bytes 1 and 2.
 */
import { partitionsMax } from '../limits.ts'

/** The size of the largest bitmap. */
export const partitionSetBytesMax: number = partitionsMax / 8

export function packPartitions(partitions: ReadonlySet<number>): Uint8Array {
  let last = -1
  for (const partition of partitions) last = Math.max(last, partition)
  const bits = new Uint8Array(Math.floor(last / 8) + 1)
  for (const partition of partitions)
    bits[partition >> 3] = (bits[partition >> 3] ?? 0) | (1 << (partition & 7))
  return bits
}

export function unpackPartitions(bits: Uint8Array): Set<number> {
  const partitions = new Set<number>()
  for (let partition = 0; partition < bits.length * 8; partition++)
    if ((((bits[partition >> 3] ?? 0) >> (partition & 7)) & 1) === 1) partitions.add(partition)
  return partitions
}
