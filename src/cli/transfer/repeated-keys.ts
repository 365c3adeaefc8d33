/**
 * Finds duplicate keys in a file by their fingerprints, with eight bytes of memory for each key in
 * the file.
 */
import { hash } from 'node:crypto'

/**
 * A key's fingerprint is 48 bits of its hash, which a 64-bit float holds exactly. Two keys with the
 * same fingerprint may still differ, so the caller compares them.
 */
export const fingerprintOf = (key: Uint8Array): number =>
  hash('md5', key, 'buffer').readUIntBE(0, 6)

export class KeyFingerprints {
  #fingerprints = new Float64Array(1024)
  #count = 0

  add(key: Uint8Array): void {
    if (this.#count === this.#fingerprints.length) {
      const more = new Float64Array(2 * this.#count)
      more.set(this.#fingerprints)
      this.#fingerprints = more
    }
    this.#fingerprints[this.#count++] = fingerprintOf(key)
  }

  /** At most `limit` of the fingerprints that were added twice. */
  repeated(limit: number): ReadonlySet<number> {
    const sorted = this.#fingerprints.subarray(0, this.#count).sort()
    const found = new Set<number>()
    for (let at = 1; at < sorted.length && found.size < limit; at++)
      if (sorted[at] === sorted[at - 1]) found.add(sorted[at] as number)
    return found
  }
}
