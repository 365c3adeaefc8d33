/** Finds the keys that a file has twice, with eight bytes of memory for each record. */
import { hash } from 'node:crypto'

/** 48 bits. Two keys with the same number are only suspects. */
export const numberOf = (key: Uint8Array): number => hash('md5', key, 'buffer').readUIntBE(0, 6)

export class KeyNumbers {
  #numbers = new Float64Array(1024)
  #count = 0

  add(key: Uint8Array): void {
    if (this.#count === this.#numbers.length) {
      const more = new Float64Array(2 * this.#count)
      more.set(this.#numbers)
      this.#numbers = more
    }
    this.#numbers[this.#count++] = numberOf(key)
  }

  /** At most `limit` of the numbers that were added twice. */
  repeated(limit: number): ReadonlySet<number> {
    const sorted = this.#numbers.subarray(0, this.#count).sort()
    const found = new Set<number>()
    for (let at = 1; at < sorted.length && found.size < limit; at++)
      if (sorted[at] === sorted[at - 1]) found.add(sorted[at] as number)
    return found
  }
}
