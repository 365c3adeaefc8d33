/**
 * Answers Merkle exchanges (`comparison.ts`) of the partitions that this peer owns, so that other
 * peers can hand off what it lacks.
 *
 * A request names *prefixes* of ring positions, each a node of the Merkle trie, with the asking
 * peer's hash of that node (`sum`). The root has depth 0, and each node at the depth
 * `partitionBits` is one partition. A node *above* that level spans several partitions.
 * `isBelowPartitions` is true for a single partition, and for a part of one. An *entry* of the trie
 * stands for one key.
 *
 * This peer may lack copies of a partition, for example because it has a *gap*, which is a
 * partition that it owns but has yet to receive. Several others may then hold the same copies, and
 * each would send them. So the first peer that asks with more records than are here becomes the
 * partition's *donor*, under a lease that lasts while it keeps sending. The others are told to ask
 * later, and then find no difference. So each record travels about once.
 *
 * Replies cover only the copies that are on this peer's disk, because the asking peer may delete
 * its own copy once it learns that this peer has it.
 */
import type { PeerId } from '../../core/identifiers.ts'
import {
  comparedEntriesMax,
  comparisonsMax,
  listedEntriesMax,
  membersMax
} from '../../core/limits.ts'
import { equalHashes, type MerkleHash } from '../../core/merkle/trie-sum.ts'
import type { AdmissionControl } from '../machine/admission-control.ts'
import { Machine } from '../machine/io.ts'
import type { Task } from '../machine/task.ts'
import { refusalOf } from '../wire/refusals.ts'
import type { KeyIndex } from './key-index.ts'
import type { FailureDetector } from '../membership/failure-detector.ts'
import { isFullReplica, type Routing } from './routing.ts'
import { sharedPartitions } from './co-owners.ts'
import type { MessageOf, SyncSource, TrieNode } from '../wire/messages.ts'
import type { SummedPrefix } from '../wire/trie-lists.ts'
import { packDigests, packEntries } from '../wire/trie-answers.ts'
import { SharedTrie } from './shared-trie.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'

/** If a donor has sent nothing for this long, another peer may become the partition's donor. */
const leaseMs = 4000
/**
 * After waiting this long, another peer may become the donor although the present donor's lease is
 * live. The present donor could be lying about having more records, and never send them.
 */
const waitMsMax = 60_000
/**
 * How long anti-entropy waits at most while data is creeping to this peer over a slow connection
 * (`#awaitsTransfer`). It is enough for about 1 MiB at 32 kbit/s. The names here call that a *slow
 * transfer*. It has nothing to do with the transfer of a partition.
 */
const transferWaitMsMax = 300_000
/** A node with up to this many entries lists them instead of its children. */
const listedMax = 16
const noBytes: Uint8Array = new Uint8Array(0)

export interface ComparisonServerDependencies {
  readonly routing: Routing
  readonly index: KeyIndex
  /** Tracks the first download of a new full replica, by what the asking peers say they hold. */
  readonly firstSync: {
    offered(from: PeerId, question: MessageOf<'compare'>): void
    received(from: PeerId, source: SyncSource | undefined): void
  }
  /** Counts what this peer takes because the ring changed. */
  readonly moves: {
    planned(direction: 'take', partition: number, records: number): void
    moved(direction: 'take', records: number, bytes: number): void
    finished(direction: 'take', partition: number): void
  }
  readonly admission: AdmissionControl
  readonly detector: Pick<FailureDetector, 'times'>
  readonly gaps: { isIn(partition: number): boolean }
}

/** A prefix of a request, with its index there. The reply names it by that index. */
interface NumberedPrefix {
  readonly number: number
  readonly asked: SummedPrefix
}

/** The reply to one request, while it is being built. */
interface DraftReply {
  /** The numbers of the prefixes that the peer should ask about again. */
  readonly later: number[]
  /** The nodes that differ. */
  readonly nodes: TrieNode[]
  /** The prefixes whose comparison needs the entries of `partitionsNeeded` in memory. */
  readonly needingEntries: NumberedPrefix[]
  readonly partitionsNeeded: Set<number>
}

/**
 * The partitions that a donor took on in one request share a lease, so a record that the donor
 * sends for any of them renews the lease for all.
 */
interface DonorLease {
  readonly donor: PeerId
  heardMs: number
}

export class ComparisonServer extends Machine<ComparisonServerDependencies> {
  /** The donor of each partition, and when it was last heard. */
  readonly #donors = new Map<number, DonorLease>()
  /** Since when a peer has waited for the donor of a partition, by `partition/peer`. */
  readonly #waitingSinceMs = new RecentMap<string, number>(membersMax)
  /** Since when anti-entropy has waited for slow transfers. */
  #transferSinceMs: number | undefined
  /** Requests that wait for storage. */
  #openRequests = 0

  /** Forgets the donors of the partitions that this peer no longer owns. */
  ringChanged(): void {
    for (const partition of this.#donors.keys())
      if (!this.#isOwner(partition)) this.#donors.delete(partition)
  }

  /** Call when records that `from` gave are durable here. */
  took(from: PeerId, partition: number, records: number, bytes: number): void {
    const lease = this.#donors.get(partition)
    if (lease?.donor !== from) return
    lease.heardMs = this.nowMs
    if (this.dependencies.gaps.isIn(partition))
      this.dependencies.moves.moved('take', records, bytes)
  }

  /** Call when a peer has given everything. */
  gave(from: PeerId): void {
    for (const [partition, { donor }] of this.#donors)
      if (donor === from) this.#markComplete(partition)
  }

  /**
   * Replies with the nodes whose hashes differ from those asked, and with the prefixes to ask about
   * later. It decides by hashes first, and loads entries only for the prefixes in `needingEntries`.
   */
  *answer(from: PeerId, question: MessageOf<'compare'>): Task {
    const { id, ring, prefixes } = question
    const refuse = (): void => this.io.send(from, refusalOf(question, 'not-owner'), 'bulk')
    const { routing, index, firstSync } = this.dependencies
    const trie = new SharedTrie(index.trie, sharedPartitions(routing, from))
    // Above the partition level both peers need the same ring, or their hashes would cover
    // different partitions.
    const isAnswerable = (asked: SummedPrefix): boolean =>
      trie.isLevel(asked) &&
      (trie.isBelowPartitions(asked)
        ? trie.partitions(asked).every(partition => this.#isOwner(partition))
        : ring === routing.ring().digest)
    if (!prefixes.every(isAnswerable)) return refuse()
    firstSync.offered(from, question)
    if (!this.dependencies.detector.times.hasTransfer(this.io.now))
      this.#transferSinceMs = undefined
    const { later, nodes, needingEntries, partitionsNeeded } = this.#draftByHashes(
      from,
      question,
      trie
    )
    const finishWithEntries = (missing: ReadonlySet<number>): void => {
      this.#openRequests -= 1
      // The ring may have changed while the entries were loaded.
      if (!prefixes.every(isAnswerable)) return refuse()
      for (const pending of needingEntries) {
        const isMissing = trie.partitions(pending.asked).some(partition => missing.has(partition))
        const sum = isMissing ? undefined : trie.sum(pending.asked)
        if (sum === undefined) later.push(pending.number)
        else if (!equalHashes(sum, pending.asked.sum)) nodes.push(nodeOf(trie, pending, sum))
      }
      later.sort((a, b) => a - b)
      nodes.sort((a, b) => a.number - b.number)
      this.io.send(from, { type: 'compared', id, isOwner: true, later, nodes }, 'bulk')
    }
    this.#openRequests += 1
    yield* index.withEntries([...partitionsNeeded], finishWithEntries)
  }

  /** Answers as much of a request as the hashes in memory allow. */
  #draftByHashes(from: PeerId, question: MessageOf<'compare'>, trie: SharedTrie): DraftReply {
    const { index, firstSync } = this.dependencies
    const draft: DraftReply = {
      later: [],
      nodes: [],
      needingEntries: [],
      partitionsNeeded: new Set()
    }
    const { later, nodes, needingEntries, partitionsNeeded } = draft
    let entries = 0
    const fitsInMemory = (partition: number): boolean => {
      if (partitionsNeeded.has(partition)) return true
      entries += index.sizeOf(partition)
      if (this.#openRequests >= comparisonsMax) return false
      // The first partition is taken whatever its size.
      if (partitionsNeeded.size > 0 && entries > comparedEntriesMax) return false
      partitionsNeeded.add(partition)
      return true
    }
    const lease = { donor: from, heardMs: this.nowMs }
    for (const [number, asked] of question.prefixes.entries()) {
      const result = this.#compareHashes(lease, trie, asked)
      if (result === 'same') {
        // Equal roots mean that this peer has all that the asking peer has.
        if (asked.depth === 0) firstSync.received(from, question.source)
      } else if (result === 'later') later.push(number)
      else if (result !== 'needs-entries') nodes.push(nodeOf(trie, { number, asked }, result))
      else if (fitsInMemory(trie.partitions(asked)[0] ?? 0)) needingEntries.push({ number, asked })
      else later.push(number)
    }
    return draft
  }

  /**
   * Compares one prefix by hashes alone. Returns `'same'` if they are equal, and `'later'` if the
   * peer should ask again. Otherwise it returns the hash here if the reply needs no entries, and
   * `'needs-entries'` if it does.
   */
  #compareHashes(
    lease: DonorLease,
    trie: SharedTrie,
    asked: SummedPrefix
  ): MerkleHash | 'same' | 'needs-entries' | 'later' {
    const from = lease.donor
    const { index } = this.dependencies
    const { partitionBits } = index.trie
    const partitions = trie.partitions(asked)
    // No answer is possible while a partition's hash is not loaded, or while its index still lists
    // copies that are being deleted.
    if (partitions.some(partition => !index.trie.isKnown(partition) || index.isLosing(partition)))
      return 'later'
    if (asked.depth > partitionBits) return 'needs-entries'
    const sum = trie.sum(asked)
    const [partition] = partitions
    if (equalHashes(sum, asked.sum)) {
      this.#waitingSinceMs.take(`${partition}/${from}`)
      const isWholePartition = asked.depth === partitionBits && partition !== undefined
      if (isWholePartition && this.#donors.get(partition)?.donor === from)
        this.#markComplete(partition)
      return 'same'
    }
    // The hashes differ. Above the partition level, the reply only needs the children's hashes. At
    // a partition, a peer with more records must first become its donor.
    if (asked.depth === 0 && this.#awaitsTransfer()) return 'later'
    if (asked.depth < partitionBits || partition === undefined) return sum
    if (asked.sum.count > sum.count && !this.#mayDonate(lease, partition)) return 'later'
    if (this.dependencies.gaps.isIn(partition))
      this.dependencies.moves.planned('take', partition, asked.sum.count)
    // A partition that is empty here has no entries to load.
    return sum.count === 0 ? sum : 'needs-entries'
  }

  /**
   * Returns true while anti-entropy should wait for a slow transfer to this full replica. While
   * Ada's large value creeps down a slow link to this peer, every other member finds the value
   * missing here, and would send it too. Only comparisons from the root wait. Writes, hints and the
   * transfers of partitions go on.
   */
  #awaitsTransfer(): boolean {
    const { detector, routing } = this.dependencies
    if (!isFullReplica(routing) || !detector.times.hasTransfer(this.io.now)) return false
    this.#transferSinceMs ??= this.nowMs
    return this.nowMs - this.#transferSinceMs < transferWaitMsMax
  }

  /**
   * Makes the asking peer the partition's donor, if it may be. Admission control can delay that, to
   * leave capacity for requests. A joining peer skips admission control, because it is not in the
   * serving ring yet, and so has few requests to protect.
   */
  #mayDonate(asking: DonorLease, partition: number): boolean {
    const from = asking.donor
    const { admission, detector, routing } = this.dependencies
    const lease = this.#donors.get(partition)
    const name = `${partition}/${from}`
    const sinceMs = this.#waitingSinceMs.take(name) ?? this.nowMs
    const hasOtherLiveDonor =
      lease !== undefined &&
      lease.donor !== from &&
      detector.times.dueMs(lease.donor, lease.heardMs, leaseMs) > this.nowMs
    if (hasOtherLiveDonor) {
      this.#waitingSinceMs.set(name, sinceMs)
      if (this.nowMs - sinceMs < waitMsMax) return false
    }
    if (!routing.isJoining(routing.self) && !admission.mayStart()) return false
    this.#donors.set(partition, asking)
    return true
  }

  /** Marks a partition as fully received, and ends its donor's lease. */
  #markComplete(partition: number): void {
    this.#donors.delete(partition)
    this.dependencies.moves.finished('take', partition)
  }

  #isOwner(partition: number): boolean {
    const { routing } = this.dependencies
    return routing.ring().isOwner(routing.self, partition)
  }
}

/**
 * Describes a differing node for the reply: as empty, by its entries, or by its children's hashes.
 */
function nodeOf(trie: SharedTrie, { number, asked }: NumberedPrefix, sum: MerkleHash): TrieNode {
  if (sum.count === 0) return { number, digests: noBytes, entries: noBytes }
  const children =
    sum.count <= listedMax && trie.isBelowPartitions(asked) ? [] : trie.children(asked)
  if (children.length === 0)
    return { number, digests: noBytes, entries: packEntries(trie.entries(asked, listedEntriesMax)) }
  return { number, digests: packDigests(children.map(child => child.sum)), entries: noBytes }
}
