/** 64-bit addition and subtraction on two 32-bit words, for additive hashes (`trie-sum.ts`). */

/** The 64 bits of a sum, while it is being made. */
export interface SumWords {
  high: number
  low: number
}

/** Adds modulo 2^64. */
export function addWords(sum: SumWords, high: number, low: number): void {
  const total = sum.low + low
  sum.low = total >>> 0
  sum.high = (sum.high + high + (total > 0xffff_ffff ? 1 : 0)) >>> 0
}

/** Subtracts modulo 2^64. */
export function subtractWords(sum: SumWords, high: number, low: number): void {
  const borrow = sum.low < low ? 1 : 0
  sum.low = (sum.low - low) >>> 0
  sum.high = (sum.high - high - borrow) >>> 0
}
