/**
 * The Merkle hash of a {@link MerkleTrie} node, which is the 64-bit sum of its entries' hashes.
 * Entries are added and removed without reading the others (an incremental multiset hash: Bellare &
 * Micciancio 1997). See `merkle-trie.ts` for its limits against an adversary.
 */
import { type SumWords, addWords, subtractWords } from './sum-words.ts'

/** The hash of a set of entries. Fields and variables of this type are often called `sum`. */
export interface MerkleHash {
  /** Upper and lower 32 bits of the sum of the entries' hashes. */
  readonly high: number
  readonly low: number
  readonly count: number
}

export const emptyHash: MerkleHash = { high: 0, low: 0, count: 0 }

/**
 * Adds an entry to `sum`. `a` and `b` are 32-bit words of its key's position, and `c` and `d` are
 * words of the hash of its content. `mix` combines the four into the entry's hash.
 */
export function addEntry(sum: SumWords, a: number, b: number, c: number, d: number): void {
  mix(a, b, c, d)
  addWords(sum, mixedHigh, mixedLow)
}

/** Takes an entry away. */
export function subtractEntry(sum: SumWords, a: number, b: number, c: number, d: number): void {
  mix(a, b, c, d)
  subtractWords(sum, mixedHigh, mixedLow)
}

export function equalHashes(a: MerkleHash, b: MerkleHash): boolean {
  return a.high === b.high && a.low === b.low && a.count === b.count
}

let mixedHigh = 0
let mixedLow = 0

/**
 * Hashes an entry's four words to 64 bits. The result goes into `mixedHigh` and `mixedLow`, because
 * this runs for each entry of a trie and must not allocate.
 */
function mix(a: number, b: number, c: number, d: number): void {
  let high = scramble(a ^ 0x9e3779b9)
  let low = scramble(b ^ 0x7f4a7c15 ^ high)
  high = scramble(high + Math.imul(low, 0x2c1b3c6d) + c)
  low = scramble(low + Math.imul(high, 0x297a2d39) + d)
  high = scramble(high ^ Math.imul(low, 0x85ebca6b))
  mixedHigh = high
  mixedLow = scramble(low + high)
}

/** A bijection of 32-bit integers whose output bits each depend on all input bits. */
function scramble(value: number): number {
  let word = value | 0
  word = Math.imul(word ^ (word >>> 16), 0x21f0aaad)
  word = Math.imul(word ^ (word >>> 15), 0x735a2d97)
  return (word ^ (word >>> 15)) >>> 0
}
