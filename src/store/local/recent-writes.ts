/**
 * Recent writes through this peer, for read-your-writes. Stale replicas may answer a read (with `r: 1`, or after a network partition).
 * These writes are merged into the answer, so a caller neither misses its own write nor conflicts with it.
 *
 * Entries expire before any tombstone can be reaped. Merged later, a write could resurrect a deleted value.
 */
import { toMapKey } from '../../core/bytes.ts'
import { InFlightMap } from '../../core/in-flight-map.ts'
import { recentWriteBytesMax, recentWritesMax, siblingsMax, tombstoneGraceMsMin } from '../../core/limits.ts'
import { mergeRecords, valueBytes, type WholeRecord } from '../../core/versions/record.ts'

const rememberedMs = tombstoneGraceMsMin / 2

/** An acknowledged write. Most are never read back, so its record is made when it is needed. */
export class OwnWrite {
  readonly key: Uint8Array
  /** Bytes of its key and values. */
  readonly bytes: number
  untilMs = 0
  #record: WholeRecord | (() => WholeRecord)

  constructor(key: Uint8Array, valueBytes: number, record: WholeRecord | (() => WholeRecord)) {
    this.key = key
    this.bytes = key.length + valueBytes
    this.#record = record
  }

  /** The write and what its writer had seen. After several writes, or a retry that was read back, it may have other siblings too. */
  get record(): WholeRecord {
    if (typeof this.#record === 'function') this.#record = this.#record()
    return this.#record
  }
}

export class RecentWrites {
  readonly #writes = new InFlightMap<string, OwnWrite>()
  #bytes = 0

  note(nowMs: number, written: OwnWrite): void {
    const mapKey = toMapKey(written.key)
    const write = this.#writes.get(mapKey) === undefined ? written : this.#replacing(nowMs, mapKey, written)
    write.untilMs = nowMs + rememberedMs
    this.#writes.set(mapKey, write)
    this.#bytes += write.bytes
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

  /** Takes the place of the key's earlier writes. */
  #replacing(nowMs: number, mapKey: string, written: OwnWrite): OwnWrite {
    const merged = this.#merged(nowMs, mapKey, written.record)
    this.#forget(mapKey)
    // The write was accepted, so siblings beyond the limit must have been superseded.
    return merged.siblings.length > siblingsMax ? written : new OwnWrite(written.key, valueBytes(merged), merged)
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
