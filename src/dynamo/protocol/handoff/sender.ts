/**
 * The sending side of a partition transfer. It runs after a ring change, for a peer that has lost or
 * discarded its disk, and for anti-entropy. For each target, a partition goes through these states:
 *
 * 1. *Owed:* the partition waits until it is due, and until its Merkle tree is loaded.
 * 2. *Compared:* a Merkle exchange with the target finds the subtrees that differ.
 * 3. *Listed:* a range scan of the key index finds the keys in each of those subtrees.
 * 4. *Delivered:* `delivery.ts` sends their copies, and stores a hint for each that is refused.
 * 5. *Confirmed:* the target has every copy, or durable hints make sure that it will get them.
 *
 * These states are kept only in memory. After a crash or another ring change, the transfer starts
 * again. That is cheap, because the Merkle exchange skips whatever has already arrived.
 *
 * The key index is sorted by ring position, so the keys of a subtree are one range of its rows
 * (`../partition/index-rows.ts`).
 */
import { compareBytes, equalBytes } from '../../core/bytes/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import {
  givenKeysMax,
  givenPartitionsMax,
  givesMax,
  indexPageRows,
  transferHintsMax,
  transferPageRows
} from '../../core/limits.ts'
import type { MerkleHash } from '../../core/merkle/trie-sum.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import { Machine, storageRetryMs, Timer } from '../machine/io.ts'
import { all, Semaphore, spawn, wait, type Task } from '../machine/task.ts'
import type { Comparisons, Difference } from '../partition/comparison.ts'
import { indexedKeys, indexRange } from '../partition/index-rows.ts'
import type { KeyIndex } from '../partition/key-index.ts'
import { Delivery, type DeliveryDependencies, type Missing } from './delivery.ts'
import { listDensely, type MissingRange } from './dense-listing.ts'

const senderMs = {
  /**
   * How long an owed partition waits before it is compared. That gives the other senders of the
   * same target time to start too. The delay is longer for a target that is joining, because peers
   * often join several at a time.
   */
  delay: 20,
  delayJoining: 100,
  /**
   * After this long without a useful reply, the sender stores a hint for every copy instead. A dead
   * target would otherwise block the ring change. A server pauses the transfer when the target's
   * hints have reached their limit (`#isAwayAndFull`).
   */
  giveUp: 300_000,
  /** The backoff after a busy target: this pause plus half of the transfer's age, up to `busyMax`. */
  busy: 20,
  busyMax: 400,
  /** How often the sender checks whether an unreachable target is back. */
  unreachable: 500,
  /** How often the sender checks whether the target's backlog of hints has shrunk. */
  backlog: 20,
  /** If that backlog has not shrunk for this long, the sender stops waiting for it. */
  stalled: 2000
} as const
/** Ranges of the index that are read at the same time. */
const scansMax = 16
/**
 * In a cluster of full replicas, the sender sorts up to `keysMax` keys before it sends them
 * (`#listInKeyOrder`). With `denseRangesMin` or more ranges to list, it makes one scan over all of
 * them, and over the rows in between. That is cheaper than a scan for each range.
 */
const inKeyOrder = { keysMax: 65_536, denseRangesMin: 256 } as const
/**
 * One comparison has at most this share of all partitions. The target takes each partition from the
 * first sender that compares it, so small comparisons let several senders divide the work.
 */
const comparedShare = 1 / 8

export interface SenderDependencies extends DeliveryDependencies {
  readonly index: KeyIndex
  readonly comparisons: Comparisons
  readonly transfer: DeliveryDependencies['transfer'] & {
    /** `target` has confirmed the partition as it was when it had this Merkle hash. */
    confirmed(target: PeerId, partition: number, sum: MerkleHash): void
    progressed(): void
    stalled(): void
  }
}

export class Sender extends Machine<SenderDependencies> {
  readonly #handovers = new Map<PeerId, Handover>()
  readonly #semaphore = new Semaphore(givesMax)

  /** True while the target has not confirmed everything. */
  isSendingTo(target: PeerId): boolean {
    return this.#handovers.has(target)
  }

  /** Schedules a comparison of the partition, and then the delivery of what the target lacks. */
  owe(target: PeerId, partition: number): void {
    this.#handoverTo(target).partitions.set(
      partition,
      this.nowMs +
        (this.dependencies.routing.isJoining(target) ? senderMs.delayJoining : senderMs.delay)
    )
  }

  /** Schedules the delivery of subtrees that the caller has already compared with the target. */
  give(target: PeerId, differences: readonly Difference[]): void {
    this.#handoverTo(target).add(differences)
  }

  reachable(target: PeerId): void {
    this.#handovers.get(target)?.reachable()
  }

  /** Ends the delay, or the backoff, of the comparisons with the target. */
  compareNow(target: PeerId): void {
    this.#handovers.get(target)?.compareNow()
  }

  /** Ends the transfer to a target that will ask again for what it lacks. */
  cancel(target: PeerId): void {
    const handover = this.#handovers.get(target)
    if (handover === undefined) return
    handover.isStopped = true
    this.#handovers.delete(target)
    this.dependencies.transfer.progressed()
  }

  stop(): void {
    for (const handover of this.#handovers.values()) handover.isStopped = true
    this.#handovers.clear()
  }

  #handoverTo(target: PeerId): Handover {
    const known = this.#handovers.get(target)
    if (known !== undefined) return known
    const handover = new Handover(this.dependencies, target, this.#semaphore)
    const done = (): void => {
      this.#handovers.delete(target)
      this.dependencies.transfer.progressed()
    }
    this.#handovers.set(target, handover)
    this.io.at(this.nowMs, () => spawn(handover.run(), done, () => handover.isStopped))
    return handover
  }
}

/** The transfer to one target. It ends when the target has confirmed all of its partitions. */
class Handover extends Machine<SenderDependencies> {
  /** Partitions to compare, each with its earliest time. */
  readonly partitions = new Map<number, number>()
  isStopped = false
  readonly #target: PeerId
  readonly #semaphore: Semaphore
  readonly #delivery: Delivery
  /** Index rows of copies that the target lacks, and that have not been read yet. */
  readonly #ranges: MissingRange[] = []
  #heardAtMs = this.nowMs
  /**
   * True after `senderMs.giveUp` without a useful reply. Copies then get hints and are not sent.
   */
  #storesHintsOnly = false
  readonly #beganAtMs = this.nowMs
  /** Hints that waited for the target at the last check, and when they last became fewer. */
  #backlog = 0
  #backlogShrankAtMs = this.nowMs
  /** Set while no partition is due. */
  #alarm: Timer | undefined

  constructor(dependencies: SenderDependencies, target: PeerId, semaphore: Semaphore) {
    super(dependencies)
    this.#target = target
    this.#semaphore = semaphore
    this.#delivery = new Delivery(dependencies, target, () => this.isStopped)
  }

  /**
   * Queues subtrees for listing. Adjacent ranges are merged, because starting a scan costs as much
   * as reading dozens of rows.
   *
   * `isVersion` is true if the target has the key in another version, and false if it lacks the
   * key. The delivery treats the two cases differently, so their ranges are never merged.
   */
  add(differences: readonly Omit<Difference, 'sum'>[]): void {
    const ranges = differences.map(({ depth, prefix, isVersion }) => ({
      ...indexRange(depth, prefix),
      isVersion
    }))
    for (const range of ranges.sort((a, b) => compareBytes(a.after, b.after))) {
      const last = this.#ranges.at(-1)
      const isNext =
        last?.before !== undefined &&
        last.isVersion === range.isVersion &&
        equalBytes(last.before, range.after)
      if (isNext) this.#ranges[this.#ranges.length - 1] = { ...last, before: range.before }
      else this.#ranges.push(range)
    }
  }

  reachable(): void {
    this.#storesHintsOnly = false
    this.#heardAtMs = this.nowMs
  }

  compareNow(): void {
    for (const partition of this.partitions.keys()) this.partitions.set(partition, this.nowMs)
    this.#alarm?.after(0)
  }

  *run(): Task {
    while (this.partitions.size + this.#ranges.length > 0 && !this.isStopped) {
      // Ranges that `give` has queued go first. Its caller has compared them already. They are only
      // parts of partitions, so their delivery confirms no partition.
      const compared = this.#ranges.length > 0 ? [] : yield* this.#compareNext()
      yield* this.#deliverMissing()
      for (const [partition, sum] of compared ?? [])
        if (!this.isStopped) this.dependencies.transfer.confirmed(this.#target, partition, sum)
    }
  }

  /**
   * Backpressure: waits for admission control, and for the target's backlog of hints to shrink. The
   * wait for the backlog ends after `senderMs.stalled` without progress, so that a target that
   * takes nothing cannot block the transfer.
   */
  *#pace(): Task {
    for (;;) {
      const backlog = this.dependencies.hints.count(this.#target)
      if (backlog < this.#backlog) this.#backlogShrankAtMs = this.#heardAtMs = this.nowMs
      this.#backlog = backlog
      if (this.#isAwayAndFull) {
        this.dependencies.transfer.stalled()
        yield* this.io.sleep(senderMs.unreachable)
        continue
      }
      const isBacklogStalled = this.nowMs - this.#backlogShrankAtMs >= senderMs.stalled
      if (backlog <= transferHintsMax || isBacklogStalled)
        return yield* this.dependencies.admission.acquire()
      yield* this.io.sleep(senderMs.backlog)
    }
  }

  /**
   * True if the target is unreachable, and its hints have reached their limit. Each hint takes
   * memory, so the transfer then pauses until the target is back or evicted.
   */
  get #isAwayAndFull(): boolean {
    const { routing, hints } = this.dependencies
    const target = this.#target
    return (
      routing.isDurable(routing.self) && !routing.isReachable(target) && !hints.hasCapacity(target)
    )
  }

  /**
   * Compares the partitions that are due, and returns their Merkle hashes. If that is not possible
   * now, it waits for the obstacle to pass and returns nothing, so that `run` tries again.
   */
  *#compareNext(): Task<ReadonlyMap<number, MerkleHash> | void> {
    const { index, routing, comparisons } = this.dependencies
    yield* this.#pace()
    const lastProgressMs = Math.max(this.#heardAtMs, this.#delivery.storedAtMs)
    this.#storesHintsOnly ||= this.nowMs - lastProgressMs > senderMs.giveUp
    const due = this.#duePartitions()
    const known = due.filter(partition => index.trie.isKnown(partition))
    const empty = known.filter(partition => index.sizeOf(partition) === 0)
    // An empty partition needs no comparison, so a peer without data opens no connections.
    if (empty.length > 0) return this.#dequeue(empty)
    if (due[0] === undefined) return yield* this.#sleepUntilDue()
    if (known.length === 0) {
      const isLoaded = yield* index.load(due[0])
      if (!isLoaded) yield* this.io.sleep(storageRetryMs)
      return undefined
    }
    if (!this.#storesHintsOnly && !routing.isReachable(this.#target))
      return yield* this.io.sleep(senderMs.unreachable)
    if (comparisons.isWith(this.#target)) return yield* this.io.sleep(senderMs.busy)
    return yield* this.#semaphore.run(this.#compare(known))
  }

  *#sleepUntilDue(): Task {
    const dueMs = [...this.partitions.values()].reduce((a, b) => Math.min(a, b))
    yield* wait(resume => {
      this.#alarm = new Timer(this.io, resume)
      this.#alarm.after(dueMs - this.nowMs)
    })
    this.#alarm = undefined
  }

  /** The partitions of the next comparison. */
  #duePartitions(): readonly number[] {
    const { index } = this.dependencies
    const partitionsMax = Math.min(index.trie.partitions * comparedShare, givenPartitionsMax)
    const due: number[] = []
    let keys = 0
    for (const [partition, atMs] of this.partitions) {
      if (atMs > this.nowMs) continue
      keys += index.sizeOf(partition)
      due.push(partition)
      if (due.length >= partitionsMax || keys >= givenKeysMax) break
    }
    return due
  }

  /** Takes partitions off the list of those to compare, and returns their present Merkle hashes. */
  #dequeue(partitions: readonly number[]): Map<number, MerkleHash> {
    for (const partition of partitions) this.partitions.delete(partition)
    return new Map(
      partitions.map(partition => [partition, this.dependencies.index.merkleHashOf(partition)])
    )
  }

  /**
   * Queues what the target lacks of these partitions. Returns the hashes of the partitions that
   * were compared, and schedules the others again.
   */
  *#compare(partitions: readonly number[]): Task<ReadonlyMap<number, MerkleHash>> {
    const hashes = this.#dequeue(partitions)
    const prefixes = partitions.map(prefix => ({
      depth: this.dependencies.index.trie.partitionBits,
      prefix,
      isVersion: false
    }))
    if (this.#storesHintsOnly) {
      // The target does not answer, so it is taken to lack everything, and each copy gets a hint.
      this.add(prefixes)
      return hashes
    }
    const { status, lacking, later } = yield* this.dependencies.comparisons.compare(
      this.#target,
      prefixes
    )
    const isOk = status === 'ok'
    if (isOk) this.#heardAtMs = this.nowMs
    const pauseMs = Math.min(senderMs.busy + (this.nowMs - this.#beganAtMs) / 2, senderMs.busyMax)
    for (const partition of isOk ? later : partitions) {
      hashes.delete(partition)
      this.partitions.set(partition, this.nowMs + pauseMs)
    }
    this.add(lacking)
    return hashes
  }

  /**
   * Lists the keys of the queued ranges, and delivers their copies. It ends when each missing copy
   * is stored at the target, or has a durable hint.
   */
  *#deliverMissing(): Task {
    const missing: Missing[] = []
    this.#delivery.isTaking = !this.#storesHintsOnly
    while (this.#ranges.length + missing.length > 0) {
      yield* this.#delivery.awaitCapacity()
      yield* this.#pace()
      yield* this.#listOrDeliver(missing)
    }
    yield* this.#delivery.ended()
  }

  /**
   * Adds keys to `missing`, or delivers keys out of it. Usually a delivery begins as soon as a page
   * of keys is listed. A full replica first lists and sorts many keys, and then delivers them all.
   */
  *#listOrDeliver(missing: Missing[]): Task {
    const isSorted = isFullyReplicated(this.dependencies.routing.ring())
    if (isSorted && missing.length === 0) return yield* this.#listInKeyOrder(missing)
    const isEnoughListed =
      isSorted || missing.length >= transferPageRows || this.#ranges.length === 0
    if (isEnoughListed) return yield* this.#semaphore.run(this.#delivery.begin(missing))
    const isRead = yield* this.#semaphore.run(this.#list(missing))
    if (!isRead) yield* this.io.sleep(storageRetryMs)
  }

  /**
   * Lists many keys, and sorts them before any is sent. The index is sorted by hash, but the
   * browser that receives the copies is far quicker if they come sorted by key. It then touches
   * each page of its storage once, and a list on its screen grows only at its end.
   */
  *#listInKeyOrder(missing: Missing[]): Task {
    while (this.#ranges.length > 0 && missing.length < inKeyOrder.keysMax) {
      const isDense = this.#ranges.length >= inKeyOrder.denseRangesMin
      const isRead = yield* this.#semaphore.run(
        isDense ? this.#listDensely(missing) : this.#list(missing)
      )
      if (!isRead) yield* this.io.sleep(storageRetryMs)
      // Sorting after each page is cheap, because the earlier keys are sorted already. One sort of
      // them all at the end would block the page's main thread for long.
      missing.sort((a, b) => compareBytes(a.key, b.key))
    }
  }

  *#listDensely(missing: Missing[]): Task<boolean> {
    const found = yield* listDensely(this.io, this.#ranges)
    missing.push(...(found ?? []))
    return found !== undefined
  }

  /** Adds the keys of the next index rows to `missing`. False when a page has to be read again. */
  *#list(missing: Missing[]): Task<boolean> {
    const ranges = this.#ranges.splice(-scansMax)
    const limit = Math.ceil(indexPageRows / ranges.length)
    const pages = yield* all(ranges, range => this.io.scan({ ...range, limit }))
    for (const [index, range] of ranges.entries()) {
      const rows = pages[index]
      const last = rows?.[limit - 1]
      if (rows === undefined) this.#ranges.push(range)
      else if (last !== undefined) this.#ranges.push({ ...range, after: last.key })
      for (const key of indexedKeys(rows ?? [])) missing.push({ key, isVersion: range.isVersion })
    }
    return !pages.includes(undefined)
  }
}
