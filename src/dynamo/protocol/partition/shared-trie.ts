/**
 * This peer's Merkle trie, restricted to the partitions that it shares with another peer. One small
 * message then compares all of them. If two peers have the same copies in those partitions, their
 * restricted tries are equal, whatever else each of them stores.
 *
 * A node of the trie is a *prefix*: the first `depth` bits of a ring position. A partition is a
 * prefix of `partitionBits` bits. A node's hash is the *sum* of the hashes of the keys below it.
 */
import type { MerkleTrie } from '../../core/merkle/merkle-trie.ts'
import { emptyHash, type MerkleHash } from '../../core/merkle/trie-sum.ts'
import { addWords } from '../../core/merkle/sum-words.ts'
import { placeBits, type ListedEntry, type Prefix, type SummedPrefix } from '../wire/trie-lists.ts'

export class SharedTrie {
  readonly #trie: MerkleTrie
  readonly #shared: readonly number[]
  readonly #isShared: ReadonlySet<number>

  /** `shared` are the partitions that both own, ascending. */
  constructor(trie: MerkleTrie, shared: readonly number[]) {
    this.#trie = trie
    this.#shared = shared
    this.#isShared = new Set(shared)
  }

  /**
   * Returns the Merkle hash below a prefix. For a prefix within a partition, the partition's
   * entries must be in memory.
   */
  sum({ depth, prefix }: Prefix): MerkleHash {
    const { partitionBits } = this.#trie
    if (depth >= partitionBits) {
      const { high, low, count } = this.#trie.sum(depth, prefix)
      return { high, low, count }
    }
    const total = { high: 0, low: 0, count: 0 }
    for (const partition of this.partitions({ depth, prefix })) {
      const { high, low, count } = this.#trie.sum(partitionBits, partition)
      addWords(total, high, low)
      total.count += count
    }
    return total
  }

  /**
   * Returns the prefixes of the next level, with their hashes. Levels are 4 bits apart, but the
   * first step may be shorter, so that one level falls exactly on the partitions. With 10 partition
   * bits, the depths are 0, 2, 6, 10, 14 and so on. The deepest level has no children.
   */
  children({ depth, prefix }: Prefix): readonly SummedPrefix[] {
    const { partitionBits } = this.#trie
    const firstLevelBits = partitionBits % 4
    const childDepth = depth === 0 && firstLevelBits > 0 ? firstLevelBits : depth + 4
    if (childDepth > placeBits) return []
    const count = 2 ** (childDepth - depth)
    return Array.from({ length: count }, (_, child) => {
      const node = { depth: childDepth, prefix: prefix * count + child }
      const isUnshared = childDepth === partitionBits && !this.#isShared.has(node.prefix)
      return { ...node, sum: isUnshared ? emptyHash : this.sum(node) }
    })
  }

  /**
   * Returns the partition that a prefix lies in. For a prefix that spans several partitions, it
   * returns those of them that both peers own.
   */
  partitions({ depth, prefix }: Prefix): readonly number[] {
    const { partitionBits } = this.#trie
    if (depth >= partitionBits) return [Math.floor(prefix / 2 ** (depth - partitionBits))]
    const width = 2 ** (partitionBits - depth)
    return this.#shared.slice(
      lowerBound(this.#shared, prefix * width),
      lowerBound(this.#shared, (prefix + 1) * width)
    )
  }

  /** True for a prefix on one of the levels at which tries are compared. */
  isLevel({ depth }: Prefix): boolean {
    return depth === 0 || depth % 4 === this.#trie.partitionBits % 4
  }

  /** True for a prefix that is one partition, or a part of one. */
  isBelowPartitions({ depth }: Prefix): boolean {
    return depth >= this.#trie.partitionBits
  }

  /**
   * Lists at most `most` entries below a prefix. An *entry* stands for one key, and has the start
   * of its position on the ring (`place`) and the hash of its record. The prefix must lie within
   * one partition, whose entries must be in memory.
   */
  entries(below: Prefix, most: number): readonly ListedEntry[] {
    const entries: ListedEntry[] = []
    this.#trie.visit(below.depth, below.prefix, (high, low, hashHigh, hashLow) => {
      entries.push({ place: wordsOf(high, low), hash: wordsOf(hashHigh, hashLow) })
      return entries.length < most
    })
    return entries
  }
}

/** Big-endian. A `DataView` would move the bytes out of V8's heap, at many times the cost. */
function wordsOf(high: number, low: number): Uint8Array {
  const bytes = new Uint8Array(8)
  for (let at = 0; at < 4; at++) {
    bytes[at] = high >>> (24 - 8 * at)
    bytes[at + 4] = low >>> (24 - 8 * at)
  }
  return bytes
}

/** Index of the first of ascending `numbers` that is not below `bound`. */
function lowerBound(numbers: readonly number[], bound: number): number {
  let from = 0
  let to = numbers.length
  while (from < to) {
    const middle = (from + to) >>> 1
    if ((numbers[middle] as number) < bound) from = middle + 1
    else to = middle
  }
  return from
}
