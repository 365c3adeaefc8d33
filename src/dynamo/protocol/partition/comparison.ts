/**
 * The Merkle exchange: finds the copies here that another peer lacks or holds in another version
 * (the paper, section 4.7).
 *
 * This peer sends its Merkle hashes level by level, and the other peer replies with the nodes that
 * differ. So the traffic grows only with the differences. A comparison is one-way: the other peer's
 * own comparison finds what is missing here.
 *
 * A lying peer costs a bounded number of round trips. It cannot plant or destroy data by its
 * replies: copies are merged, and stay until they are acknowledged.
 *
 * A *prefix* names a node of the Merkle trie: the keys whose ring positions begin with those bits.
 * Its `sum` is the node's hash. `comparison-server.ts` is the other side.
 *
 * The trie has one *entry* for each key: the start of the key's position (`place`) and the hash of
 * its record. The top levels of the trie lead to the partitions, and the lower levels split one
 * partition.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { Counts } from '../../core/containers/counts.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { comparedEntriesMax, comparedPrefixesMax, differencesMax } from '../../core/limits.ts'
import { prefixOf, wordAt } from '../../core/merkle/trie-node.ts'
import { Machine } from '../machine/io.ts'
import type { Task } from '../machine/task.ts'
import type { Rpc } from '../membership/rpc.ts'
import type { KeyIndex } from './key-index.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import type { Routing } from './routing.ts'
import { sharedPartitions } from './co-owners.ts'
import type { SyncSource, TrieNode } from '../wire/messages.ts'
import { digestBytes, placeBits, type Prefix, type SummedPrefix } from '../wire/trie-lists.ts'
import { unpackDigests, unpackEntries } from '../wire/trie-answers.ts'
import { SharedTrie } from './shared-trie.ts'
import type { Witness } from '../machine/witness.ts'

/** Time for the other peer to reply, beside the round trip. */
const replyTimeoutMs = 2000

/**
 * One finding: the other peer lacks all copies below this prefix, or the prefix names a single copy
 * that the other peer lacks or holds in another version.
 */
export interface Difference extends SummedPrefix {
  /** True for a single copy of which the other peer holds another version. */
  readonly isVersion: boolean
}

export interface Compared {
  /** `refused` by a peer that sees another ring, `silent` for one that did not answer. */
  readonly status: 'ok' | 'refused' | 'silent'
  readonly lacking: readonly Difference[]
  /** Partitions that were not fully compared. */
  readonly later: ReadonlySet<number>
}

export interface ComparisonDependencies {
  readonly routing: Routing
  readonly rpc: Rpc
  /** The log of protocol violations by other peers. */
  readonly witness: Witness
  readonly index: KeyIndex
  /**
   * `told` is what a full replica says of its data in each request, such as its number of keys. A
   * new full replica tracks its first download by it.
   */
  readonly firstSync: { readonly told: SyncSource | undefined }
  readonly detector: Pick<FailureDetector, 'times'>
}

interface Comparison {
  readonly trie: SharedTrie
  /** Prefixes to ask about. */
  readonly open: SummedPrefix[]
  readonly lacking: Difference[]
  readonly later: Set<number>
}

export class Comparisons extends Machine<ComparisonDependencies> {
  /**
   * Counts the ring changes. What a comparison found is void after one, even if the same ring comes
   * back.
   */
  ringChanges = 0
  readonly #openByPeer = new Counts<PeerId>()

  isWith(peer: PeerId): boolean {
    return this.#openByPeer.has(peer)
  }

  ringChanged(): void {
    this.ringChanges += 1
  }

  /**
   * Compares the copies below some prefixes. A prefix near the root spans several partitions. Of
   * those, only the partitions that both peers own are compared.
   */
  *compare(peer: PeerId, prefixes: readonly Prefix[]): Task<Compared> {
    const { index, routing } = this.dependencies
    // The shared partitions are listed only for a comparison that begins at the root (depth 0).
    const trie = new SharedTrie(
      index.trie,
      prefixes.some(({ depth }) => depth === 0) ? sharedPartitions(routing, peer) : []
    )
    const open = prefixes.map(({ depth, prefix }) => ({
      depth,
      prefix,
      sum: trie.sum({ depth, prefix })
    }))
    const lacking: Difference[] = []
    const later = new Set<number>()
    let status: Compared['status'] = 'ok'
    this.#openByPeer.add(peer, 1)
    try {
      while (status === 'ok' && open.length > 0 && lacking.length < differencesMax)
        status = yield* this.#ask(peer, { trie, open, lacking, later })
    } finally {
      this.#openByPeer.add(peer, -1)
    }
    for (const left of open) for (const partition of trie.partitions(left)) later.add(partition)
    return { status, lacking, later }
  }

  /** Makes one round trip of a comparison. */
  *#ask(peer: PeerId, comparison: Comparison): Task<Compared['status']> {
    const { rpc, routing, detector, index, firstSync } = this.dependencies
    const { trie, later } = comparison
    const prefixes = this.#nextPrefixes(comparison)
    const ring = routing.ring().digest
    const askedAtMs = this.nowMs
    const ringChanges = this.ringChanges
    const reply = yield* rpc.call(
      peer,
      id => ({ type: 'compare', id, ring, prefixes, source: firstSync.told }),
      'compared',
      replyTimeoutMs
    )
    if (typeof reply === 'string') return 'silent'
    detector.times.replied(this.io.now, peer, askedAtMs)
    if (!reply.isOwner) return 'refused'
    // A node that came twice would be descended into twice, at every level.
    const isAscending = reply.nodes.every(
      ({ number }, at) => number > (reply.nodes[at - 1]?.number ?? -1)
    )
    if (!isAscending) return this.#invalid(peer, 'repeats a node, or has them out of order')
    for (const asked of reply.later.flatMap(number => prefixes[number] ?? []))
      for (const partition of trie.partitions(asked)) later.add(partition)
    // A node's `number` is the index of its prefix in the request. One that is out of range is
    // dropped.
    const nodes = reply.nodes.flatMap(node =>
      prefixes.slice(node.number, node.number + 1).map(asked => ({ asked, node }))
    )
    const partitions = nodes.flatMap(({ asked, node }) =>
      needsEntries(trie, asked, node) ? trie.partitions(asked) : []
    )
    // The single entries of a partition are loaded on demand. Those of the `missing` partitions are
    // not available now, so these are compared later.
    return yield* index.withEntries(partitions, missing => {
      if (ringChanges !== this.ringChanges) return 'refused'
      for (const partition of missing) later.add(partition)
      const known = nodes.filter(
        ({ asked }) => !trie.partitions(asked).some(partition => missing.has(partition))
      )
      if (known.every(({ asked, node }) => this.#compareNode(comparison, asked, node))) return 'ok'
      return this.#invalid(peer, 'has a node that does not fit its prefix')
    })
  }

  #invalid(peer: PeerId, what: string): 'refused' {
    this.io.count('refused.ERR_AE_INVALID')
    this.dependencies.witness.accuse('false-sums', peer, `Its reply in a comparison ${what}.`)
    return 'refused'
  }

  /**
   * Takes the prefixes for the next request. It goes depth first, which keeps `open` short. It
   * stops before their partitions have more than `comparedEntriesMax` entries, which may all have
   * to be in memory.
   */
  #nextPrefixes({ open, trie }: Comparison): readonly SummedPrefix[] {
    const prefixes: SummedPrefix[] = []
    const partitions = new Set<number>()
    let entries = 0
    while (prefixes.length < comparedPrefixesMax) {
      const next = open.at(-1)
      if (next === undefined) break
      const [partition = 0] = trie.isBelowPartitions(next) ? trie.partitions(next) : []
      if (!partitions.has(partition)) entries += this.dependencies.index.sizeOf(partition)
      if (prefixes.length > 0 && entries > comparedEntriesMax) break
      partitions.add(partition)
      prefixes.push(next)
      open.pop()
    }
    return prefixes
  }

  /** Compares a node of the other peer with the trie here. False for a malformed node. */
  #compareNode(
    comparison: Comparison,
    asked: SummedPrefix,
    { digests, entries }: TrieNode
  ): boolean {
    const { trie, lacking } = comparison
    if (digests.length > 0)
      return entries.length === 0 && this.#compareChildren(comparison, asked, digests)
    // A node with neither digests nor entries says that the other peer has nothing below it.
    if (entries.length === 0) {
      lacking.push(...this.#allCopiesBelow(trie, asked))
      return true
    }
    if (!trie.isBelowPartitions(asked)) return false
    this.#compareEntries(comparison, asked, entries)
    return true
  }

  /** Queues each child that differs for the next request. False if the digests do not fit. */
  #compareChildren(
    { trie, open, lacking }: Comparison,
    asked: SummedPrefix,
    digests: Uint8Array
  ): boolean {
    const children = trie.children(asked)
    if (digests.length !== children.length * digestBytes) return false
    for (const [index, theirs] of unpackDigests(digests).entries()) {
      const child = children[index] as SummedPrefix
      const { sum } = child
      const isSame = sum.high === theirs.high && sum.low === theirs.low
      if (sum.count === 0 || isSame) continue
      const isEmptyThere = theirs.high === 0 && theirs.low === 0
      if (isEmptyThere) lacking.push(...this.#allCopiesBelow(trie, child))
      else open.push(child)
    }
    return true
  }

  /** Finds the entries here that are not among the other peer's. */
  #compareEntries({ trie, lacking }: Comparison, asked: SummedPrefix, entries: Uint8Array): void {
    const theirs = unpackEntries(entries)
    const places = new Set(theirs.map(({ place }) => toMapKey(place)))
    const copies = new Set(theirs.map(({ place, hash }) => toMapKey(place) + toMapKey(hash)))
    for (const { place, hash } of trie.entries(asked, differencesMax))
      if (!copies.has(toMapKey(place) + toMapKey(hash)))
        lacking.push({ ...entryPrefix(place, hash), isVersion: places.has(toMapKey(place)) })
  }

  /** All copies below a prefix, split by partition. */
  #allCopiesBelow(trie: SharedTrie, prefix: SummedPrefix): readonly Difference[] {
    const { partitionBits: depth } = this.dependencies.index.trie
    if (prefix.depth >= depth) return [{ ...prefix, isVersion: false }]
    const partitions = trie.partitions(prefix).map(partition => ({ depth, prefix: partition }))
    return partitions
      .map(each => ({ ...each, sum: trie.sum(each), isVersion: false }))
      .filter(({ sum }) => sum.count > 0)
  }
}

function needsEntries(trie: SharedTrie, asked: Prefix, { digests, entries }: TrieNode): boolean {
  return trie.isBelowPartitions(asked) && digests.length + entries.length > 0
}

/**
 * Describes a single entry as a trie node: its whole `place` is the prefix, and its hash is the
 * `sum`.
 */
function entryPrefix(place: Uint8Array, hash: Uint8Array): SummedPrefix {
  return {
    depth: placeBits,
    prefix: prefixOf(wordAt(place, 0), wordAt(place, 4), placeBits),
    sum: { high: wordAt(hash, 0), low: wordAt(hash, 4), count: 1 }
  }
}
