/** A set of partitions as a bitmap that ends at the highest one. */
import { partitionsMax } from '../limits.ts'

/** Most bytes that a set takes. */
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
