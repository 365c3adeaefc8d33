/**
 * A Bloom filter of keys (Bloom 1970). All bits of a key are in one word, so that a lookup costs
 * one cache miss.
 */
import { mix } from '../../dynamo/core/ring/token.ts'

export class KeyFilter {
  readonly #words: Int32Array

  /**
   * `words` must be a power of two. With three keys for each word, about one absent key in fifty is
   * a false positive.
   */
  constructor(words: number) {
    this.#words = new Int32Array(words)
  }

  add(key: Uint8Array): void {
    const hash = hashOf(key)
    const at = hash & (this.#words.length - 1)
    this.#words[at] = (this.#words[at] as number) | bitsOf(hash)
  }

  /** False only for a key that was never added. */
  mayHave(key: Uint8Array): boolean {
    const hash = hashOf(key)
    return (~(this.#words[hash & (this.#words.length - 1)] as number) & bitsOf(hash)) === 0
  }
}

/** FNV-1a, mixed once more because its low bits are weak. */
function hashOf(key: Uint8Array): number {
  let hash = 0x811c9dc5 | 0
  for (let index = 0; index < key.length; index++)
    hash = Math.imul(hash ^ (key[index] as number), 0x01000193)
  return mix(hash) | 0
}

/**
 * Returns the mask of the four bits that a key sets in its word. Each bit is chosen by another five
 * bits of `places`. They need no `& 31`, because `<<` uses only the low five bits of its count.
 */
function bitsOf(hash: number): number {
  const places = mix(hash)
  return (1 << places) | (1 << (places >>> 5)) | (1 << (places >>> 10)) | (1 << (places >>> 15))
}
