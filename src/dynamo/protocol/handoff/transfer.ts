/**
 * Rebalancing after a ring change (the paper, section 4.9). If this peer stores a partition that it
 * does not own after the change, it must send it to the new owners. The partition is *owed* to each
 * owner until that owner confirms it. The *serving* ring is the one before the change, and the
 * *next* ring the one after it (`membership/rings.ts`).
 *
 * **This peer drops its copies of a partition only when every current owner has confirmed exactly
 * the records that are still here.** If the partition has changed meanwhile, it is compared again.
 * A partition can thus take two passes. During the change, this peer is still its owner in the
 * serving ring, and must answer reads. So the first pass sends the copies, and keeps them. Once the
 * change has ended, a second pass compares them again, and drops them. A copy with a hint stays
 * until the hint is delivered.
 *
 * The digest of the last ring that was *settled*, with nothing left to send or to receive, is kept
 * in storage. A start that finds another digest makes a new pass.
 *
 * A *pass* has these steps: `#plan` finds the owed partitions, `sender.ts` sends them, `confirmed`
 * collects the owners' answers, `#dropConfirmed` deletes the copies, and `#endPassIfDone` settles
 * the ring. Among the dependencies, `gaps` tracks what this peer has yet to receive, `completion`
 * answers the peers that wait for their copies, and `moves` only reports progress.
 */
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { equalHashes, type MerkleHash } from '../../core/merkle/trie-sum.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine, storageRetryMs } from '../machine/io.ts'
import { settledRingKey } from '../machine/meta-rows.ts'
import { all, spawn, type Task } from '../machine/task.ts'
import { ownersInBoth, type Rings } from '../membership/rings.ts'
import { indexedKeys, indexRange } from '../partition/index-rows.ts'
import { isFullReplica, ownsInEitherRing, partitionOfKey } from '../partition/routing.ts'
import { ownersOwed } from '../partition/co-owners.ts'
import { updateAll } from '../replica/row-walk.ts'
import type { Gaps } from './gaps.ts'
import type { Sender, SenderDependencies } from './sender.ts'

const deleteSettledRow: BatchOperation = { type: 'delete', key: settledRingKey }

export interface TransferDependencies extends SenderDependencies {
  readonly sender: Sender
  readonly gate: { readonly isClient: boolean }
  readonly gaps: Gaps
  readonly completion: { answerQueries(): void }
}

interface OwedPartition {
  /** The owners that must confirm the partition. */
  readonly targets: readonly PeerId[]
  /** The targets that have not confirmed it yet. */
  readonly waiting: Set<PeerId>
  /** The Merkle hashes at which the other targets have confirmed it. */
  readonly hashes: MerkleHash[]
}

/** One pass over all partitions. A ring change replaces it, which stops its tasks. */
class Pass {
  /** The rings that it began with. */
  rings: Rings | undefined
  /** True once it is known which partitions are owed. */
  isPlanned = false
  /** The serving ring has changed since it began. */
  isOutdated = false
  /** The partitions that not every owner has confirmed yet. */
  readonly owed: Map<number, OwedPartition> = new Map()
  /** Confirmed partitions. The first one is being dropped. */
  readonly dropping: number[] = []
}

export class Transfer extends Machine<TransferDependencies> {
  pass: Pass = new Pass()
  /** True until the pass has ended. */
  isRunning = false
  /**
   * True once this peer has begun to leave the ring because its user signs out. The sign-out may
   * still be refused, and she then goes on reading from this replica. So no copy is dropped for the
   * rest of the run, even after it has been handed over.
   */
  keepsCopies = false
  /** The digest of the last settled ring. It is empty while no ring is settled. */
  #settledDigest: string
  /** Numbers the writes of that digest, so that only the result of the latest write counts. */
  #digestWrites = 0
  /**
   * True while this peer recovers from a long absence (`absence/rejoin.ts`), and once it has left.
   * It sends nothing then.
   */
  #isPaused = false

  /** `settledDigest` is from {@link settledRingKey}, and empty in a new storage. */
  constructor(dependencies: TransferDependencies, settledDigest: string) {
    super(dependencies)
    this.#settledDigest = settledDigest
  }

  get isSettled(): boolean {
    return this.#settledDigest === this.dependencies.routing.ring().digest
  }

  /**
   * True while the key's partition may be owed. None of its copies may be dropped before all owners
   * have confirmed it.
   */
  isMoving(key: Uint8Array): boolean {
    if (this.keepsCopies) return true
    return this.isRunning && this.mayOwe(partitionOfKey(this.dependencies.routing.ring(), key))
  }

  mayOwe(partition: number): boolean {
    return this.isRunning && (!this.pass.isPlanned || this.pass.owed.has(partition))
  }

  /** True while this peer may have a copy that `peer` owns and lacks. */
  owes(peer: PeerId): boolean {
    return (
      (this.isRunning && !this.pass.isPlanned) ||
      this.dependencies.sender.isSendingTo(peer) ||
      this.dependencies.hints.count(peer) > 0
    )
  }

  /** Resumes what the last run left unfinished. */
  start(): void {
    const { isSettled } = this
    if (this.pass.rings === undefined) this.ringChanged()
    // The last run stopped during a rebalancing, and gaps are not stored. So this peer must assume
    // that it still lacks copies of each partition that it owns.
    if (!isSettled) this.dependencies.gaps.doubtAll('restart')
  }

  ringChanged(): void {
    if (this.#isPaused) return
    const { serving, next } = this.dependencies.routing.rings()
    // There are three cases. If a pass is running and only the serving ring has changed, the same
    // partitions are owed to the same owners. That pass goes on, and another follows it. Otherwise,
    // a ring that is changing or is not settled needs a new pass. A settled ring needs none.
    if (this.isRunning && this.pass.rings?.next === next) this.pass.isOutdated = true
    else if (serving !== next || !this.isSettled) {
      this.unsettle()
      this.restart()
    } else {
      this.#newPass(false)
      this.progressed()
    }
  }

  /** Begins a new pass. */
  restart(): void {
    if (!this.#isPaused) this.#spawn(this.#plan(this.#newPass(true)))
  }

  /**
   * Sends and drops nothing until {@link resume}. The pass is replaced by one that counts as
   * running but is never planned, so `isMoving` is true for every key meanwhile.
   */
  pause(): void {
    this.#isPaused = true
    this.#newPass(true)
  }

  /**
   * Resumes after `pause`, always with a new pass. Hinted handoff normally drops a copy that this
   * peer does not own as soon as it has delivered the last hint. During the pause `isMoving` has
   * prevented that, so a pass must drop those copies.
   */
  resume(): void {
    this.#isPaused = false
    this.unsettle()
    this.ringChanged()
  }

  /** Marks the ring as settled if nothing is left to send or to receive. */
  settle(): void {
    const { serving, next } = this.dependencies.routing.rings()
    if (!this.isRunning && serving === next && !this.isSettled && this.dependencies.gaps.isEmpty)
      this.#writeDigest(next.digest)
  }

  /**
   * Forgets the digest of the settled ring, also on the disk. Call it when the ring changes, or
   * when this peer may have lost copies. Even if the same ring is in force later, or after a crash,
   * it then no longer counts as settled, and gets a new pass.
   */
  unsettle(): void {
    if (this.#settledDigest !== '') this.#writeDigest('')
  }

  /** The row at {@link settledRingKey}, or its deletion. */
  settledRow(): BatchOperation {
    return this.isRunning || this.#settledDigest === ''
      ? deleteSettledRow
      : { type: 'put', key: settledRingKey, value: encodeUtf8(this.#settledDigest) }
  }

  /** Sends an owner whatever it lacks of its partitions. */
  fill(owner: PeerId): void {
    if (this.#isPaused) return
    for (const partition of this.dependencies.routing.ring().partitionsOf(owner))
      if (!this.#isEmpty(partition)) this.dependencies.sender.owe(owner, partition)
  }

  /**
   * Drops all copies after this peer has left. The new owners have confirmed everything, and later
   * writes reach them from their coordinators.
   */
  dropAll(): void {
    this.pass.isPlanned = true
    for (const partition of this.#storedPartitions()) this.#drop(partition)
    this.#endPassIfDone()
  }

  unreachable(peer: PeerId): void {
    const { routing, sender } = this.dependencies
    // Sending on to an unreachable peer would store a hint for each key. Full replicas need no such
    // hints, because they catch up when they next meet.
    if (isFullReplica(routing) && !routing.isLeaving()) sender.cancel(peer)
    // A leaving peer does not wait for a tab that went away, as long as another owner can take the
    // copies (`ownersOwed`). A new pass chooses the targets again.
    if (routing.isLeaving() && !routing.isDurable(peer) && sender.isSendingTo(peer)) this.restart()
  }

  /**
   * Call when an owner has confirmed a partition as it was at this Merkle hash. After the last
   * owner, the partition is dropped, or is owed again if it has changed meanwhile.
   */
  confirmed(target: PeerId, partition: number, hash: MerkleHash): void {
    const { index, routing, moves } = this.dependencies
    const { rings } = this.pass
    const owed = this.pass.owed.get(partition)
    if (owed?.waiting.delete(target) !== true) return
    moves.finished('give', partition, target)
    owed.hashes.push(hash)
    if (owed.waiting.size > 0) return
    this.pass.owed.delete(partition)
    // Ownership is decided by the rings that the pass began with. If this peer was an owner in
    // those, it may have accepted a write that is not durable yet, and so was not part of the
    // comparison. Its copies then stay until the next pass.
    const isOwner = rings !== undefined && ownersInBoth(rings, partition).includes(routing.self)
    if (isOwner || index.isSurelyEmpty(partition)) return this.#endPassIfDone()
    const isUnchanged = owed.hashes.every(each => equalHashes(each, index.merkleHashOf(partition)))
    if (isUnchanged) this.#drop(partition)
    else this.#owe(partition, owed.targets)
  }

  /**
   * Call when the pass has ended, or one owner has confirmed everything. Other peers may have asked
   * whether they have got all their copies from this one, and can perhaps be answered now.
   */
  progressed(): void {
    if (!this.isRunning) this.dependencies.gaps.workedThrough()
    this.dependencies.completion.answerQueries()
  }

  /**
   * Call when an absent owner keeps the pass from ending. If the serving ring has changed since the
   * pass began, the next pass begins now instead of at the end of this one.
   *
   * Say that this peer was a serving owner when the pass began, so it has kept even the partitions
   * that their new owners have confirmed. Only the next pass drops those. Without the restart, they
   * would stay here until the absent owner of some other partition returns.
   */
  stalled(): void {
    if (this.pass.isOutdated) this.restart()
  }

  /**
   * Stops all sending, and replaces the pass with an empty one. `isRunning` is false if the ring is
   * settled, so that the new pass has nothing to do.
   */
  #newPass(isRunning: boolean): Pass {
    this.dependencies.sender.stop()
    this.isRunning = isRunning
    this.pass = new Pass()
    return this.pass
  }

  #spawn(task: Task): void {
    const { pass } = this
    spawn(
      task,
      () => this.#endPassIfDone(),
      () => pass !== this.pass
    )
  }

  /**
   * Finds the partitions that are stored here but not owned, and schedules them for their owners.
   */
  *#plan(pass: Pass): Task {
    const { routing, replica, hints } = this.dependencies
    const targetsOf = (partition: number): readonly PeerId[] =>
      routing.ring().isOwner(routing.self, partition) ? [] : ownersOwed(routing, partition)
    pass.rings = routing.rings()
    // Partitions are sent by scanning the disk, and a scan can miss a write that is not durable
    // yet. So each key with such a write first gets a hint for its new owners, and hinted handoff
    // delivers it. If a hint cannot be stored, this is tried again.
    const hint = (key: Uint8Array): Task<boolean> =>
      hints.keep(targetsOf(partitionOfKey(routing.ring(), key)), key)
    while ((yield* all(replica.keysUnderWay(), hint)).includes(false))
      yield* this.io.sleep(storageRetryMs)
    for (const partition of this.#storedPartitions()) this.#owe(partition, targetsOf(partition))
    pass.isPlanned = true
  }

  #owe(partition: number, targets: readonly PeerId[]): void {
    const { routing, sender, moves, index } = this.dependencies
    if (targets.length > 0)
      this.pass.owed.set(partition, { targets, waiting: new Set(targets), hashes: [] })
    for (const target of targets) {
      sender.owe(target, partition)
      // The progress report counts only the partitions that go to a new owner.
      if (!routing.rings().serving.isOwner(target, partition))
        moves.planned('give', partition, index.merkleHashOf(partition).count, target)
    }
  }

  #drop(partition: number): void {
    // One task drops all confirmed partitions, so only the first entry starts it.
    if (this.pass.dropping.push(partition) === 1) this.#spawn(this.#dropConfirmed(this.pass))
  }

  *#dropConfirmed(pass: Pass): Task {
    const { routing, hints, index } = this.dependencies
    // After another ring change, the new owners have not confirmed the copy.
    const stays = (key: Uint8Array): boolean =>
      this.keepsCopies || pass !== this.pass || ownsInEitherRing(routing, key) || hints.holds(key)
    while (pass.dropping[0] !== undefined) {
      const range = indexRange(index.trie.partitionBits, pass.dropping[0])
      yield* updateAll(this.dependencies, range, indexedKeys, (key, row) => ({
        row: stays(key) ? row : undefined
      }))
      pass.dropping.shift()
    }
  }

  #endPassIfDone(): void {
    const { isPlanned, isOutdated, owed, dropping, rings } = this.pass
    if (!this.isRunning || !isPlanned || owed.size + dropping.length > 0) return
    // The next ring is no longer the one that this pass was planned for, so the pass must not
    // settle it. `ringChanged` has yet to be called for that change, and will replace the pass.
    if (rings !== undefined && rings.next !== this.dependencies.routing.ring()) return
    if (isOutdated) return this.restart()
    this.isRunning = false
    this.settle()
    this.progressed()
  }

  #storedPartitions(): readonly number[] {
    // A client may not compare partitions with their owners. Hinted handoff delivers all that it
    // holds.
    if (this.dependencies.gate.isClient) return []
    const held: number[] = []
    for (let partition = 0; partition < this.dependencies.index.trie.partitions; partition++)
      if (!this.#isEmpty(partition)) held.push(partition)
    return held
  }

  #isEmpty(partition: number): boolean {
    return (
      this.dependencies.index.trie.isKnown(partition) &&
      this.dependencies.index.sizeOf(partition) === 0
    )
  }

  /**
   * Stores the settled ring's digest. An empty digest deletes the row. That deletion may fail, so
   * until it is durable, every batch that changes a copy repeats it. Otherwise this could happen:
   * ring A is settled, the ring changes to B, and this peer stores copies that it owns only in B.
   * It crashes with A's digest still on disk, and the ring changes back to A. The next start would
   * take A for settled, and never hand those copies over.
   */
  #writeDigest(digest: string): void {
    const { replica } = this.dependencies
    const write = ++this.#digestWrites
    this.#settledDigest = digest
    replica.alsoWritten = digest === '' ? [deleteSettledRow] : []
    spawn(this.io.write([this.settledRow()]), isDurable => {
      if (write === this.#digestWrites) replica.alsoWritten = isDurable ? [] : [deleteSettledRow]
    })
  }
}
