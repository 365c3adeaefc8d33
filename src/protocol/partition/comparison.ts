/**
 * Finds which copies that are here another peer lacks, or has otherwise (the paper, section 4.7).
 *
 * This peer asks, level by level: it tells what it holds below some prefixes of positions, and the other one says what it holds there if that is something else. So
 * only branches that differ are looked at, and the bytes grow with the differences. What the other one has and this peer lacks is not looked for: that one asks in
 * its turn.
 *
 * A peer that lies costs a bounded number of questions, and can make nobody accept or lose anything: copies are merged, and stay until they are acknowledged.
 */
import { toMapKey } from '../../core/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { comparedEntriesMax, comparedPrefixesMax, differencesMax } from '../../core/limits.ts'
import { prefixOf } from '../../core/ring/position.ts'
import { sendBulk, type Effect } from '../machine/effect.ts'
import type { Instant } from '../machine/instant.ts'
import type { KeyIndex } from './key-index.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import { sharedPartitions, type Routing } from './routing.ts'
import type { Tokens } from '../machine/tokens.ts'
import type { MessageOf, TrieNode } from '../wire/messages.ts'
import { digestBytes, placeBits, unpackDigests, unpackEntries, type Prefix, type SummedPrefix } from '../wire/trie-lists.ts'
import { SharedTrie } from './shared-trie.ts'

/** Silence after which a question counts as lost, beside the way there and back. */
const silenceMs = 2000

/** What is here below a prefix, and the other peer lacks or has otherwise. */
export interface Difference extends SummedPrefix {
  /** True for a single copy of which it holds another version. */
  readonly isVersion: boolean
}

/** What came of a comparison. */
export interface Compared {
  /** `refused` by a peer that sees another ring, `silent` for one that did not answer. */
  readonly status: 'ok' | 'refused' | 'silent'
  readonly lacking: readonly Difference[]
  /** Partitions to be compared again: not all of them was looked at. */
  readonly later: ReadonlySet<number>
}

export type ComparisonEnded = (now: Instant, compared: Compared, effects: Effect[]) => void

export interface ComparisonParts {
  readonly routing: Routing
  readonly tokens: Tokens
  readonly index: KeyIndex
  readonly detector: Pick<FailureDetector, 'times'>
}

interface Comparison {
  readonly peer: PeerId
  readonly trie: SharedTrie
  readonly ended: ComparisonEnded
  /** Prefixes to ask about. */
  readonly open: SummedPrefix[]
  readonly lacking: Difference[]
  readonly later: Set<number>
  /** The question under way, by number; 0 for none. */
  asked: number
  askedAtMs: number
  about: readonly SummedPrefix[]
}

export class Comparisons {
  readonly #parts: ComparisonParts
  /** One with each peer at a time. */
  readonly #comparisons = new Map<PeerId, Comparison>()

  constructor(parts: ComparisonParts) {
    this.#parts = parts
  }

  /** True while this peer and another are being compared. */
  isWith(peer: PeerId): boolean {
    return this.#comparisons.has(peer)
  }

  /** Ends all that is under way: what was found may have moved since, also where the same ring comes back. */
  ringChanged(now: Instant, effects: Effect[]): void {
    for (const comparison of [...this.#comparisons.values()]) this.#end(now, comparison, 'refused', effects)
  }

  /** Compares what is here below some prefixes with what another peer has there. Above the partitions, those count that both own. */
  begin(now: Instant, peer: PeerId, prefixes: readonly Prefix[], ended: ComparisonEnded, effects: Effect[]): void {
    const { index, routing } = this.#parts
    const trie = new SharedTrie(index.trie, prefixes.some(({ depth }) => depth === 0) ? sharedPartitions(routing, peer) : [])
    const open = prefixes.map(prefix => ({ ...prefix, sum: trie.sum(prefix) }))
    const comparison = { peer, trie, ended, open, lacking: [], later: new Set<number>(), asked: 0, askedAtMs: 0, about: [] }
    this.#comparisons.set(peer, comparison)
    this.#ask(now, comparison, effects)
  }

  receive(now: Instant, from: PeerId, message: MessageOf<'compared'>, effects: Effect[]): void {
    const comparison = this.#comparisons.get(from)
    if (comparison?.asked !== message.id) return this.#parts.detector.times.repliedLate(now, from, message.id)
    this.#parts.detector.times.replied(now, from, comparison.askedAtMs)
    comparison.asked = 0
    if (!message.isOwner) return this.#end(now, comparison, 'refused', effects)
    const { about, trie, later } = comparison
    const nodes = message.nodes.flatMap(node => {
      const asked = about[node.number]
      return asked === undefined ? [] : [{ asked, node }]
    })
    for (const number of message.later) for (const partition of partitionsOf(trie, about[number])) later.add(partition)
    const partitions = nodes.flatMap(({ asked, node }) => (needsEntries(trie, asked, node) ? trie.partitions(asked) : []))
    const compare = (at: Instant, missing: ReadonlySet<number>, out: Effect[]): void => {
      if (this.#comparisons.get(from) !== comparison) return
      for (const partition of missing) later.add(partition)
      const known = nodes.filter(({ asked }) => !trie.partitions(asked).some(partition => missing.has(partition)))
      if (known.every(({ asked, node }) => this.#look(comparison, asked, node))) return this.#ask(at, comparison, out)
      out.push({ kind: 'report', event: { type: 'counted', name: 'refused.ERR_AE_INVALID' } })
      this.#end(at, comparison, 'refused', out)
    }
    this.#parts.index.withEntries(now, partitions, compare, effects)
  }

  deadline(): number {
    let earliest = Number.POSITIVE_INFINITY
    for (const comparison of this.#comparisons.values()) earliest = Math.min(earliest, this.#dueMs(comparison))
    return earliest
  }

  wake(now: Instant, effects: Effect[]): void {
    for (const comparison of [...this.#comparisons.values()]) {
      if (this.#dueMs(comparison) > now.ms) continue
      this.#parts.detector.times.gaveUp(comparison.asked, comparison.askedAtMs)
      this.#end(now, comparison, 'silent', effects)
    }
  }

  #dueMs({ peer, asked, askedAtMs }: Comparison): number {
    return asked === 0 ? Number.POSITIVE_INFINITY : this.#parts.detector.times.dueMs(peer, askedAtMs, silenceMs)
  }

  /** Asks the next question, or ends when there is none. What was found first is looked at last, so that few prefixes wait. */
  #ask(now: Instant, comparison: Comparison, effects: Effect[]): void {
    const { open, lacking, later, trie, peer } = comparison
    if (lacking.length >= differencesMax)
      for (const each of open.splice(0)) for (const partition of partitionsOf(trie, each)) later.add(partition)
    if (open.length === 0) return this.#end(now, comparison, 'ok', effects)
    const about: SummedPrefix[] = []
    const partitions = new Set<number>()
    let entries = 0
    for (let next = open.at(-1); next !== undefined && about.length < comparedPrefixesMax; next = open.at(-1)) {
      const [partition = 0] = trie.isBelowPartitions(next) ? trie.partitions(next) : []
      if (!partitions.has(partition)) entries += this.#parts.index.sizeOf(partition)
      if (about.length > 0 && entries > comparedEntriesMax) break
      partitions.add(partition)
      about.push(next)
      open.pop()
    }
    comparison.about = about
    comparison.asked = this.#parts.tokens.next()
    comparison.askedAtMs = now.ms
    const ring = this.#parts.routing.ring().digest
    sendBulk(effects, peer, { type: 'compare', id: comparison.asked, ring, prefixes: about })
  }

  /** Compares what the other peer holds below a prefix with what is here. False for a node that no trie has. */
  #look({ trie, open, lacking }: Comparison, asked: SummedPrefix, { digests, entries }: TrieNode): boolean {
    if (digests.length > 0) {
      const children = trie.children(asked)
      if (entries.length > 0 || digests.length !== children.length * digestBytes) return false
      for (const [index, theirs] of unpackDigests(digests).entries()) {
        const child = children[index] as SummedPrefix
        const { sum } = child
        if (sum.count === 0 || (sum.high === theirs.high && sum.low === theirs.low)) continue
        if (theirs.high !== 0 || theirs.low !== 0) open.push(child)
        else lacking.push(...this.#whole(trie, child))
      }
    } else if (entries.length === 0) lacking.push(...this.#whole(trie, asked))
    else if (!trie.isBelowPartitions(asked)) return false
    else {
      const theirs = unpackEntries(entries)
      const places = new Set(theirs.map(({ place }) => toMapKey(place)))
      const copies = new Set(theirs.map(({ place, hash }) => toMapKey(place) + toMapKey(hash)))
      for (const { place, hash } of trie.entries(asked, differencesMax))
        if (!copies.has(toMapKey(place) + toMapKey(hash)))
          lacking.push({ ...entryPrefix(place, hash), isVersion: places.has(toMapKey(place)) })
    }
    return true
  }

  /** All that is here below a prefix, by partition. */
  #whole(trie: SharedTrie, prefix: SummedPrefix): readonly Difference[] {
    const { partitionBits: depth } = this.#parts.index.trie
    if (prefix.depth >= depth) return [{ ...prefix, isVersion: false }]
    const partitions = trie.partitions(prefix).map(partition => ({ depth, prefix: partition }))
    return partitions.map(each => ({ ...each, sum: trie.sum(each), isVersion: false })).filter(({ sum }) => sum.count > 0)
  }

  #end(now: Instant, comparison: Comparison, status: Compared['status'], effects: Effect[]): void {
    const { peer, lacking, later, ended } = comparison
    this.#comparisons.delete(peer)
    ended(now, { status, lacking, later }, effects)
  }
}

function needsEntries(trie: SharedTrie, asked: Prefix, { digests, entries }: TrieNode): boolean {
  return trie.isBelowPartitions(asked) && digests.length + entries.length > 0
}

function partitionsOf(trie: SharedTrie, prefix: Prefix | undefined): readonly number[] {
  return prefix === undefined ? [] : trie.partitions(prefix)
}

/** An entry as the only one below its prefix. */
function entryPrefix(place: Uint8Array, hash: Uint8Array): SummedPrefix {
  const [position, record] = [place, hash].map(bytes => new DataView(bytes.buffer, bytes.byteOffset)) as [DataView, DataView]
  const prefix = prefixOf(position.getUint32(0), position.getUint32(4), placeBits)
  return { depth: placeBits, prefix, sum: { high: record.getUint32(0), low: record.getUint32(4), count: 1 } }
}
