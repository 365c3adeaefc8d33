/**
 * Recent writes through this peer, for read-your-writes. Stale replicas may answer a read (with `r: 1`, or after a network partition).
 * These writes are merged into the answer, so a caller neither misses its own write nor conflicts with it.
 *
 * Entries expire before any tombstone can be reaped. Merged later, a write could resurrect a deleted value.
 */
import { toMapKey } from '../core/bytes.ts'
import { InFlightMap } from '../core/in-flight-map.ts'
import { recentWriteBytesMax, recentWritesMax, siblingsMax, tombstoneGraceMsMin } from '../core/limits.ts'
import { mergeRecords, valueBytes, type WholeRecord } from '../core/versions/record.ts'

const rememberedMs = tombstoneGraceMsMin / 2

interface Write {
  readonly key: Uint8Array
  readonly record: WholeRecord
  readonly bytes: number
  readonly untilMs: number
}

export class RecentWrites {
  readonly #writes = new InFlightMap<string, Write>()
  #bytes = 0

  /** Notes an acknowledged write: a record of its own, with what its writer had seen. */
  note(nowMs: number, key: Uint8Array, written: WholeRecord): void {
    const mapKey = toMapKey(key)
    const merged = this.#merged(nowMs, mapKey, written)
    // The write was accepted, so siblings beyond the limit must have been superseded.
    const record = merged.siblings.length > siblingsMax ? written : merged
    const bytes = key.length + valueBytes(record)
    this.#forget(mapKey)
    this.#writes.set(mapKey, { key, record, bytes, untilMs: nowMs + rememberedMs })
    this.#bytes += bytes
    if (this.#isWithin(1)) return
    for (const [oldest] of this.#writes) {
      if (this.#isWithin(15 / 16)) break
      this.#forget(oldest)
    }
  }

  /** Merges the key's recent writes into `record`. */
  merged(nowMs: number, key: Uint8Array, record: WholeRecord): WholeRecord {
    return this.#writes.size === 0 ? record : this.#merged(nowMs, toMapKey(key), record)
  }

  /** Keys that were written lately and begin with `prefix`. */
  keys(prefix: Uint8Array): readonly Uint8Array[] {
    const start = toMapKey(prefix)
    const keys: Uint8Array[] = []
    for (const [mapKey, { key }] of this.#writes) if (mapKey.startsWith(start)) keys.push(key)
    return keys
  }

  #merged(nowMs: number, mapKey: string, record: WholeRecord): WholeRecord {
    const write = this.#writes.get(mapKey)
    return write === undefined || write.untilMs <= nowMs ? record : mergeRecords(record, write.record)
  }

  #isWithin(share: number): boolean {
    return this.#writes.size <= recentWritesMax * share && this.#bytes <= recentWriteBytesMax * share
  }

  #forget(mapKey: string): void {
    this.#bytes -= this.#writes.get(mapKey)?.bytes ?? 0
    this.#writes.delete(mapKey)
  }
}
