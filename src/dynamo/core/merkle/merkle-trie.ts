/**
 * A Merkle trie over ring positions (the paper, section 4.7): tells where two replicas differ
 * without looking at what they share.
 *
 * It has one *entry* for each key, which maps the first 64 bits of the key's position to the hash
 * of its record. Below each partition the next 4 bits choose one of 16 children, and so on; a node
 * with few entries is a leaf. A node's Merkle hash (`MerkleHash`) is the sum modulo 2^64 of the
 * hashes of the entries below it. So a write only adds a difference to the nodes along one path,
 * and reads no other node. And the trie depends on its entries alone: equal sets have equal sums,
 * in whatever order they were written and deleted.
 *
 * Because sums add up, a partition's entries need not be in memory. A write changes the partition's
 * sum by the key's old and new hash, and the entries are loaded only when a comparison descends
 * into the partition. So a large store neither reads nor keeps what no exchange asks for. A
 * partition is *held* while its entries are in memory, *known* while at least its sum is, and
 * otherwise unknown.
 *
 * Sums resist accidental collisions, not an adversary. A member can choose its dots so that two
 * sets of records have the same sum. That hides missing records from comparisons until one of them
 * changes or is read. But such a member could also simply not replicate them. Two keys whose
 * positions agree in 64 bits (an attack on MD5; by chance, 1 in 10^7 stores of a million keys)
 * share one entry, and are exchanged in every round. No other key is affected.
 */
import { assert, StoreError } from '../errors.ts'
import { isPartitionCount } from '../ring/position.ts'
import {
  addDifference,
  change,
  holds,
  leaf,
  hashBelow,
  visitBelow,
  wordAt,
  type TrieNode,
  type TrieVisitor
} from './trie-node.ts'
import { emptyHash, type MerkleHash } from './trie-sum.ts'

/** What is known of a partition: all its entries, their sum alone, or nothing. */
type LoadState = 'entries' | 'sum' | 'nothing'

export class MerkleTrie {
  /** log2 of the number of partitions: where the trie below a partition begins. */
  readonly partitionBits: number
  readonly #roots: (TrieNode | undefined)[]
  readonly #loadStates: LoadState[]
  /**
   * Partitions whose entries are being loaded: what was loaded so far, and what changed meanwhile.
   */
  readonly #loading = new Map<number, TrieNode>()
  #size = 0
  #entriesHeld = 0

  /** @throws `ERR_OPTIONS` when `partitions` is not a power of two up to 65,536 */
  constructor(partitions: number) {
    if (!isPartitionCount(partitions))
      throw new StoreError('ERR_OPTIONS', `partitions must be a power of two, got ${partitions}`)
    this.partitionBits = 31 - Math.clz32(partitions)
    this.#roots = Array.from({ length: partitions }, () => undefined)
    this.#loadStates = Array.from({ length: partitions }, () => 'entries')
  }

  get partitions(): number {
    return this.#roots.length
  }

  /** Entries of all partitions of which the sum is known. */
  get size(): number {
    return this.#size
  }

  /** Entries in memory. */
  get entriesHeld(): number {
    return this.#entriesHeld
  }

  /**
   * Sets the hash (8 bytes) of the entry at `position` (its first 8 bytes count), in a partition
   * whose entries are in memory.
   */
  set(position: Uint8Array, hash: Uint8Array): void {
    assert(
      this.isHeld(this.partitionOf(position)),
      'an entry was set in a partition that is known by its sum'
    )
    this.replace(position, undefined, hash)
  }

  /**
   * Removes the entry at `position`, if there is one, from a partition whose entries are in memory.
   */
  delete(position: Uint8Array): void {
    assert(
      this.isHeld(this.partitionOf(position)),
      'an entry was deleted in a partition that is known by its sum'
    )
    this.replace(position, undefined, undefined)
  }

  /**
   * Changes the hash at `position` from `before` to `after`, where `undefined` means no entry. A
   * held partition knows the old hash itself, and ignores `before`. If only the partition's sum is
   * in memory, `before` is subtracted from it unchecked, so the caller must pass the true old hash.
   */
  replace(
    position: Uint8Array,
    before: Uint8Array | undefined,
    after: Uint8Array | undefined
  ): void {
    const partition = this.partitionOf(position)
    const staged = this.#loading.get(partition)
    if (staged !== undefined) change(staged, this.partitionBits, position, after)
    if (this.#loadStates[partition] === 'nothing') return
    const root = (this.#roots[partition] ??= leaf())
    const isHeld = this.#loadStates[partition] === 'entries'
    const countChange = isHeld
      ? change(root, this.partitionBits, position, after)
      : addDifference(root, position, before, after)
    this.#size += countChange
    if (isHeld) this.#entriesHeld += countChange
    if (isHeld && root.count === 0) this.#roots[partition] = undefined
  }

  partitionOf(position: Uint8Array): number {
    // The partition is the top `partitionBits` bits of the position. With one partition that would
    // be a shift by 32, which JavaScript treats as a shift by 0. So it takes two shifts.
    return (wordAt(position, 0) >>> 1) >>> (31 - this.partitionBits)
  }

  /** True when the entries of a partition are in memory. */
  isHeld(partition: number): boolean {
    return this.#loadStates[partition] === 'entries'
  }

  /**
   * True if the entry at `position` has this hash (is absent, for `undefined`). The partition's
   * entries must be in memory.
   */
  has(position: Uint8Array, hash: Uint8Array | undefined): boolean {
    const partition = this.partitionOf(position)
    assert(this.isHeld(partition), 'an entry was asked for in a partition that is known by its sum')
    return holds(this.#roots[partition], this.partitionBits, position, hash)
  }

  /** True when the sum of a partition is known. */
  isKnown(partition: number): boolean {
    return this.#loadStates[partition] !== 'nothing'
  }

  /** Sets a partition's sum without loading its entries. An empty one has none, and so is held. */
  know(partition: number, { high, low, count }: MerkleHash): void {
    if (count === 0) this.#setPartition(partition, 'entries', undefined)
    else this.#setPartition(partition, 'sum', { ...leaf(), high, low, count })
  }

  /** Nothing is known of the partition until it is loaded. */
  forget(partition: number): void {
    this.#setPartition(partition, 'nothing', undefined)
  }

  /** Frees a partition's entries and keeps its sum. */
  release(partition: number): void {
    if (this.isHeld(partition)) this.know(partition, this.#roots[partition] ?? emptyHash)
  }

  /**
   * Begins a new trie for a partition, which {@link MerkleTrie.load} fills. Until `endLoad` puts
   * that trie in place, `replace` applies each write to it too.
   */
  beginLoad(partition: number): void {
    this.#loading.set(partition, leaf())
  }

  /** An entry of a partition that is being loaded. */
  load(position: Uint8Array, hash: Uint8Array): void {
    const root = this.#loading.get(this.partitionOf(position))
    assert(root !== undefined, 'an entry was loaded into a partition that is not being loaded')
    change(root, this.partitionBits, position, hash)
  }

  /** Finishes loading: the partition's entries are now in memory. */
  endLoad(partition: number): void {
    const root = this.#loading.get(partition)
    this.#loading.delete(partition)
    this.#setPartition(partition, 'entries', root?.count === 0 ? undefined : root)
  }

  cancelLoad(partition: number): void {
    this.#loading.delete(partition)
  }

  /**
   * Sum over the entries whose positions begin with the `depth` bits of `prefix`. `depth` is the
   * partition depth, or 4, 8, ... more; going deeper needs the partition's entries in memory.
   */
  sum(depth: number, prefix: number): MerkleHash {
    const { node, depth: reached } = this.#descend(depth, prefix)
    if (node === undefined) return emptyHash
    return reached === depth ? node : hashBelow(node, depth, prefix)
  }

  /**
   * Visits the entries whose positions begin with the `depth` bits of `prefix`. The prefix must lie
   * within one partition whose entries are in memory. False when the visitor stopped it.
   */
  visit(depth: number, prefix: number, visitor: TrieVisitor): boolean {
    const { node, depth: reached, partition } = this.#descend(depth, prefix)
    assert(
      this.isHeld(partition),
      'the entries of a partition were asked for that is known by its sum'
    )
    return (
      node === undefined ||
      visitBelow(node, reached === depth ? undefined : { depth, prefix }, visitor)
    )
  }

  /** The deepest node that covers a prefix, and its depth. */
  #descend(
    depth: number,
    prefix: number
  ): { readonly node: TrieNode | undefined; readonly depth: number; readonly partition: number } {
    let reached = this.partitionBits
    const partition = Math.floor(prefix / 2 ** (depth - reached))
    assert(
      depth === reached || this.isHeld(partition),
      'sums below a partition were asked for that is known by its sum'
    )
    let node = this.#roots[partition]
    while (node?.children !== undefined && reached + 4 <= depth) {
      reached += 4
      node = node.children[Math.floor(prefix / 2 ** (depth - reached)) % 16]
    }
    return { node, depth: reached, partition }
  }

  #setPartition(partition: number, loadState: LoadState, root: TrieNode | undefined): void {
    const before = this.#roots[partition]?.count ?? 0
    const count = root?.count ?? 0
    this.#size += count - before
    this.#entriesHeld +=
      (loadState === 'entries' ? count : 0) - (this.isHeld(partition) ? before : 0)
    this.#roots[partition] = root
    this.#loadStates[partition] = loadState
  }
}
