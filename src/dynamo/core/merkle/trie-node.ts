/**
 * A node of a Merkle trie (`merkle-trie.ts`) and the operations on its subtree. An *entry* is a
 * key's ring position with the hash of its record. A node with few entries is a leaf, which holds
 * them side by side in one array, in no order. A node with more has 16 children. Each node knows
 * the number of the entries below it, and its Merkle hash. That is a sum, to which each entry adds
 * a mix of its position and its record's hash (`trie-sum.ts`).
 *
 * A 64-bit number is passed as two 32-bit words. Parameters named `high` and `low` are the first 64
 * bits of a key's ring position, whereas a node's fields `high` and `low` are its sum. `depth`
 * counts the bits of a position that lead to a node, and `rootDepth` is the depth of the node
 * `root`.
 */
import { addEntry, subtractEntry, type MerkleHash } from './trie-sum.ts'
import { addWords, subtractWords } from './sum-words.ts'

/**
 * Takes an entry: the first 64 bits of its position and its hash, as 32-bit halves. Returns false
 * to stop.
 */
export type TrieVisitor = (
  positionHigh: number,
  positionLow: number,
  hashHigh: number,
  hashLow: number
) => boolean

/** Most entries of a leaf; a node with more has children. */
const leafEntriesMax = 128
const wordsPerEntry = 4
/** Each level of the trie takes this many bits of a position, to choose one of 16 children. */
const bitsPerLevel = 4
const positionBits = 64

export interface TrieNode {
  /** `high` and `low` are the two 32-bit halves of the sum of the entries below this node. */
  high: number
  low: number
  count: number
  /** 16 children; `undefined` in a leaf. */
  children: (TrieNode | undefined)[] | undefined
  /** Four words per entry: position, hash. */
  entries: Uint32Array
}

const NO_ENTRIES = new Uint32Array(0)

/** A node without entries. */
export function leaf(): TrieNode {
  return { high: 0, low: 0, count: 0, children: undefined, entries: NO_ENTRIES }
}

/**
 * Sets or, without `hash`, removes the entry at a position below `root`; returns the change in the
 * entry count.
 */
export function change(
  root: TrieNode,
  rootDepth: number,
  position: Uint8Array,
  hash: Uint8Array | undefined
): number {
  const high = wordAt(position, 0)
  const low = wordAt(position, 4)
  if (hash === undefined) return remove(root, rootDepth, high, low) ? -1 : 0
  return put(root, rootDepth, high, low, wordAt(hash, 0), wordAt(hash, 4))
}

/**
 * True when the entry at a position below `root` has this hash; without `hash`, when there is none.
 */
export function holds(
  root: TrieNode | undefined,
  rootDepth: number,
  position: Uint8Array,
  hash: Uint8Array | undefined
): boolean {
  const high = wordAt(position, 0)
  const low = wordAt(position, 4)
  let node = root
  for (let depth = rootDepth; node?.children !== undefined; depth += bitsPerLevel)
    node = node.children[digitOf(high, low, depth)]
  const at = node === undefined ? -1 : find(node, high, low)
  if (node === undefined || at < 0) return hash === undefined
  if (hash === undefined) return false
  return node.entries[at + 2] === wordAt(hash, 0) && node.entries[at + 3] === wordAt(hash, 4)
}

/**
 * Updates the sum and the count of `root` alone, for a partition whose entries are not in memory.
 * `before` and `after` are the entry's old and new hash, or `undefined` where there is no entry.
 * Returns the change in the entry count.
 */
export function addDifference(
  root: TrieNode,
  position: Uint8Array,
  before: Uint8Array | undefined,
  after: Uint8Array | undefined
): number {
  const high = wordAt(position, 0)
  const low = wordAt(position, 4)
  if (before !== undefined) subtractEntry(root, high, low, wordAt(before, 0), wordAt(before, 4))
  if (after !== undefined) addEntry(root, high, low, wordAt(after, 0), wordAt(after, 4))
  const countChange = (after === undefined ? 0 : 1) - (before === undefined ? 0 : 1)
  root.count += countChange
  return countChange
}

/** Scratch space for the path from a root to a leaf. */
const path: TrieNode[] = []

/**
 * Adds or replaces an entry below `root`; returns the change in the entry count. Allocates nothing
 * but what the trie keeps.
 */
function put(
  root: TrieNode,
  rootDepth: number,
  high: number,
  low: number,
  hashHigh: number,
  hashLow: number
): number {
  let node = root
  let depth = rootDepth
  let pathLength = 0
  while (node.children !== undefined) {
    path[pathLength++] = node
    node = node.children[digitOf(high, low, depth)] ??= leaf()
    depth += bitsPerLevel
  }
  const { high: beforeHigh, low: beforeLow } = node
  const countChange = putIntoLeaf(node, high, low, hashHigh, hashLow)
  // Each ancestor's sum changes by as much as the leaf's sum did.
  for (let index = 0; index < pathLength; index++) {
    const above = path[index] as TrieNode
    above.count += countChange
    subtractWords(above, beforeHigh, beforeLow)
    addWords(above, node.high, node.low)
  }
  if (node.count > leafEntriesMax && depth + bitsPerLevel <= positionBits) split(node, depth)
  return countChange
}

function putIntoLeaf(
  node: TrieNode,
  high: number,
  low: number,
  hashHigh: number,
  hashLow: number
): number {
  let at = find(node, high, low)
  const countChange = at < 0 ? 1 : 0
  if (at < 0) {
    at = node.count * wordsPerEntry
    reserve(node, at + wordsPerEntry)
    node.count += 1
  } else subtractAt(node, at)
  const { entries } = node
  entries[at] = high
  entries[at + 1] = low
  entries[at + 2] = hashHigh
  entries[at + 3] = hashLow
  addEntry(node, high, low, hashHigh, hashLow)
  return countChange
}

/**
 * Removes an entry below `node`; false when there is none. A node with few entries left becomes a
 * leaf again.
 */
function remove(node: TrieNode, depth: number, high: number, low: number): boolean {
  if (node.children === undefined) return removeFromLeaf(node, high, low)
  const digit = digitOf(high, low, depth)
  const child = node.children[digit]
  if (child === undefined) return false
  const { high: beforeHigh, low: beforeLow } = child
  if (!remove(child, depth + bitsPerLevel, high, low)) return false
  if (child.count === 0) node.children[digit] = undefined
  node.count -= 1
  subtractWords(node, beforeHigh, beforeLow)
  addWords(node, child.high, child.low)
  if (node.count <= leafEntriesMax) collapse(node)
  return true
}

function removeFromLeaf(node: TrieNode, high: number, low: number): boolean {
  const at = find(node, high, low)
  if (at < 0) return false
  subtractAt(node, at)
  node.count -= 1
  // The entries have no order, so the last entry fills the hole.
  node.entries.copyWithin(at, node.count * wordsPerEntry, (node.count + 1) * wordsPerEntry)
  return true
}

/** Turns a leaf into a node with children. Its sum and its count stay the same. */
function split(node: TrieNode, depth: number): void {
  const { entries, count } = node
  const children: (TrieNode | undefined)[] = Array.from({ length: 16 }, () => undefined)
  for (let at = 0; at < count * wordsPerEntry; at += wordsPerEntry) {
    const high = entries[at] as number
    const low = entries[at + 1] as number
    const digit = digitOf(high, low, depth)
    put(
      (children[digit] ??= leaf()),
      depth + bitsPerLevel,
      high,
      low,
      entries[at + 2] as number,
      entries[at + 3] as number
    )
  }
  node.children = children
  node.entries = NO_ENTRIES
}

/** Turns a node with children into a leaf. */
function collapse(node: TrieNode): void {
  const entries = new Uint32Array(node.count * wordsPerEntry)
  let at = 0
  visitAll(node, (high, low, hashHigh, hashLow) => {
    entries.set([high, low, hashHigh, hashLow], at)
    at += wordsPerEntry
    return true
  })
  node.entries = entries
  node.children = undefined
}

function visitAll(node: TrieNode, visitor: TrieVisitor): boolean {
  const { children, entries, count } = node
  if (children !== undefined)
    return children.every(child => child === undefined || visitAll(child, visitor))
  for (let at = 0; at < count * wordsPerEntry; at += wordsPerEntry) {
    if (
      !visitor(
        entries[at] as number,
        entries[at + 1] as number,
        entries[at + 2] as number,
        entries[at + 3] as number
      )
    )
      return false
  }
  return true
}

/**
 * Visits the entries below a node. With `below`, it visits only those whose position has `prefix`
 * as its first `depth` bits. Returns false if the visitor has stopped the walk.
 */
export function visitBelow(
  node: TrieNode,
  below: { readonly depth: number; readonly prefix: number } | undefined,
  visitor: TrieVisitor
): boolean {
  return visitAll(
    node,
    below === undefined ? visitor : filtered(below.depth, below.prefix, visitor)
  )
}

/** The Merkle hash of a leaf's entries whose position has `prefix` as its first `depth` bits. */
export function hashBelow({ entries, count }: TrieNode, depth: number, prefix: number): MerkleHash {
  const sum = { high: 0, low: 0, count: 0 }
  for (let at = 0; at < count * wordsPerEntry; at += wordsPerEntry) {
    const high = entries[at] as number
    const low = entries[at + 1] as number
    if (prefixOf(high, low, depth) !== prefix) continue
    addEntry(sum, high, low, entries[at + 2] as number, entries[at + 3] as number)
    sum.count += 1
  }
  return sum
}

function filtered(depth: number, prefix: number, visitor: TrieVisitor): TrieVisitor {
  return (high, low, hashHigh, hashLow) =>
    prefixOf(high, low, depth) !== prefix || visitor(high, low, hashHigh, hashLow)
}

/** Returns the index of the first word of a position's entry in a leaf, or -1 if it has none. */
function find(node: TrieNode, high: number, low: number): number {
  const { entries } = node
  for (let at = 0; at < node.count * wordsPerEntry; at += wordsPerEntry)
    if (entries[at] === high && entries[at + 1] === low) return at
  return -1
}

/** Leaves grow by a quarter: most of a large store is leaves, which should not be half empty. */
function reserve(node: TrieNode, words: number): void {
  if (node.entries.length >= words) return
  const grown = new Uint32Array(words + (3 + (node.count >>> 2)) * wordsPerEntry)
  grown.set(node.entries)
  node.entries = grown
}

function subtractAt(node: TrieNode, at: number): void {
  const { entries } = node
  subtractEntry(
    node,
    entries[at] as number,
    entries[at + 1] as number,
    entries[at + 2] as number,
    entries[at + 3] as number
  )
}

/** The four bits of a position after its first `depth` bits. */
function digitOf(high: number, low: number, depth: number): number {
  if (depth <= 28) return (high >>> (28 - depth)) & 15
  if (depth >= 32) return (low >>> (60 - depth)) & 15
  // The four bits straddle the two words.
  return ((high << (depth - 28)) | (low >>> (60 - depth))) & 15
}

/** 32 bits of a byte string. */
export function wordAt(bytes: Uint8Array, at: number): number {
  return (
    (((bytes[at] as number) << 24) |
      ((bytes[at + 1] as number) << 16) |
      ((bytes[at + 2] as number) << 8) |
      (bytes[at + 3] as number)) >>>
    0
  )
}

/** The first `depth` bits, 0..53, of a position whose first 64 bits are given as two words. */
export function prefixOf(high: number, low: number, depth: number): number {
  // It takes two shifts, because JavaScript takes a shift by 32 for a shift by 0.
  if (depth < 32) return (high >>> 1) >>> (31 - depth)
  if (depth === 32) return high
  return high * 2 ** (depth - 32) + (low >>> (64 - depth))
}
