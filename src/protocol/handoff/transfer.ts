/**
 * What a ring change means for the copies here (the paper, section 4.9): what is held and not owned is owed to the owners, and goes once they have it. Who has become
 * an owner asks for what it lacks (`completion.ts`, `gaps.ts`).
 *
 * A partition is worked through with each owner: `giving.ts` gives it what it lacks, until it has confirmed all of
 * it. **Only when every current owner has confirmed the very set of records that is still here are the copies of a partition dropped**
 * (`dropping.ts`); until then they are served. A partition that changed meanwhile is compared again. Who owns a partition in the serving ring keeps its copies
 * until the change has ended, and then all is compared once more.
 *
 * The digest of the last ring that was worked through is kept in storage. While it is not the current one, a start works through the ring anew: what had
 * been done is found done by comparing sums. An owner that cannot be asked for minutes is owed hints, which are durable, and counts as one
 * that confirmed: its copies stay here until the hints are delivered.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { encodeUtf8 } from '../../core/codec.ts'
import { equalSums, type TrieSum } from '../../core/merkle/trie-sum.ts'
import { Dropping } from './dropping.ts'
import type { BatchOperation, Effect } from '../machine/effect.ts'
import { Giving, type GivingParts } from './giving.ts'
import { forAll, type Ended } from '../machine/for-all.ts'
import type { Instant } from '../machine/instant.ts'
import type { Replica } from '../replica/replica.ts'
import { ownersInBoth, type Rings } from '../membership/rings.ts'
import { ownersOwed, partitionOfKey } from '../partition/routing.ts'
import { metaKey } from '../machine/storage-layout.ts'

/** Meta row with the digest of the last ring whose change was worked through. */
export const settledRingKey: Uint8Array = metaKey('settled-ring')

const FORGET: BatchOperation = { type: 'delete', key: settledRingKey }

/** Pause after the storage failed; and after the ring changed, which often changes again at once, or a partition did while it was compared. */
const pauseMs = { failed: 1000, changed: 100 } as const

export interface TransferParts extends Omit<GivingParts, 'gave' | 'confirmed'> {
  readonly replica: Replica
  /** True while this peer has all copies of what it owns. */
  isFilled(): boolean
  /** The ring is worked through, or with one of the owners it is. */
  progressed(now: Instant, effects: Effect[]): void
}

/** A partition that is owed to some of its owners. */
interface Owed {
  readonly targets: readonly PeerId[]
  /** Owners that have not confirmed it. */
  readonly waiting: Set<PeerId>
  /** What was here when the others did. */
  sums: TrieSum[]
}

export class Transfer {
  readonly giving: Giving
  readonly #parts: TransferParts
  readonly #dropping: Dropping
  readonly #owed = new Map<number, Owed>()
  /** Digest of the last ring that was worked through. */
  #settledDigest: string
  /** The rings that are being worked through. */
  #rings: Rings | undefined
  /** True once the serving ring was another one than when they began to be: it may be the same again. */
  #isOutdated = false
  #keeping = 0
  /** Changes whenever all that is under way ends. */
  pass = 0
  #running = false
  /** True once it is known which partitions are owed to whom. */
  #isPlanned = false
  /** True while this peer doubts its copies, and once it has left: it gives nothing. */
  #isHeld = false
  #retryAtMs = Number.POSITIVE_INFINITY

  /** `settledDigest` as read from {@link settledRingKey}, empty in a new storage. */
  constructor(parts: TransferParts, settledDigest: string) {
    this.#parts = parts
    this.#settledDigest = settledDigest
    this.giving = new Giving({
      ...parts,
      gave: (now, effects) => parts.progressed(now, effects),
      confirmed: (...confirmation) => this.#confirmed(...confirmation)
    })
    this.#dropping = new Dropping({ ...parts, dropped: (now, partition, effects) => this.#done(now, partition, effects) })
  }

  /** True while the ring has not been worked through. */
  get running(): boolean {
    return this.#running
  }

  /** True while a key's partition is owed to some of its owners: none of its copies may go before they all have it. */
  isMoving(key: Uint8Array): boolean {
    if (!this.#running) return false
    return !this.#isPlanned || this.#owed.has(partitionOfKey(this.#parts.routing.ring(), key))
  }

  /** True while there may be something here that a peer owns and has not confirmed. */
  owes(peer: PeerId): boolean {
    return (this.#running && !this.#isPlanned) || this.giving.isGivingTo(peer)
  }

  /** True when the last run had worked through this ring, and had got what it owns in it. */
  get isSettled(): boolean {
    return this.#settledDigest === this.#parts.routing.ring().digest
  }

  /** This peer has got all copies of what it owns. */
  filled(effects: Effect[]): void {
    const { serving, next: ring } = this.#parts.routing.rings()
    if (this.#running || serving !== ring || this.isSettled || !this.#parts.isFilled()) return
    this.#settledDigest = ring.digest
    this.#keep({ type: 'put', key: settledRingKey, value: encodeUtf8(ring.digest) }, effects)
  }

  /** This peer has just started: a pass that its last run did not end is done again. */
  start(now: Instant, effects: Effect[]): void {
    if (this.pass === 0) this.ringChanged(now, effects)
  }

  /** Makes nothing of the copies here until {@link release}. */
  hold(): void {
    this.#isHeld = true
    this.#stop()
    this.#running = true
  }

  /** The copies that are left count again. Some belong in no ring: their hints were delivered meanwhile, and they stayed. */
  release(now: Instant, effects: Effect[]): void {
    this.#isHeld = false
    this.unsettle(effects)
    this.ringChanged(now, effects)
  }

  /** One of the rings changed. While they differ, copies stay that will have to go. */
  ringChanged(now: Instant, effects: Effect[]): void {
    if (this.#isHeld) return
    const { serving, next: ring } = this.#parts.routing.rings()
    // What is given is the same: it goes on, and is looked at once more at its end.
    if (this.#running && this.#rings?.next === ring) {
      this.#isOutdated = true
      return
    }
    this.#stop()
    this.#running = serving !== ring || ring.digest !== this.#settledDigest
    if (this.#running) {
      this.unsettle(effects)
      this.#begin(now, effects)
      return
    }
    this.#parts.progressed(now, effects)
  }

  /**
   * From now on copies may arrive that are right in no other ring. Should the one before come back meanwhile, it has to be worked through again, also
   * after a crash.
   */
  unsettle(effects: Effect[]): void {
    if (this.#settledDigest === '') return
    this.#settledDigest = ''
    this.#keep(FORGET, effects)
  }

  /** Works through the ring once more: a copy of which this peer is no owner may have lost its hints. */
  walkAgain(now: Instant, effects: Effect[]): void {
    if (this.#isHeld) return
    this.#stop()
    this.#running = true
    this.#begin(now, effects)
  }

  /** This peer has left: its heirs have confirmed all that is here, and whoever coordinated a write since then cares for them. */
  dropAll(now: Instant, effects: Effect[]): void {
    this.#isPlanned = true
    for (let partition = 0; partition < this.#parts.routing.ring().partitions; partition++)
      if (!this.#isEmpty(partition)) this.#dropping.add(partition, effects)
    this.#settle(now, effects)
  }

  /** The row of the last ring that was worked through; none while that is under way. */
  settledRow(): BatchOperation | undefined {
    if (this.#running) return undefined
    return { type: 'put', key: settledRingKey, value: encodeUtf8(this.#settledDigest) }
  }

  /** An owner asks for what it lacks of all that it owns. */
  fill(now: Instant, owner: PeerId, effects: Effect[]): void {
    if (this.#isHeld) return
    for (const partition of this.#parts.routing.ring().partitionsOf(owner))
      if (!this.#isEmpty(partition)) this.giving.owe(now, owner, partition, now.ms + pauseMs.changed)
    this.giving.pump(now, effects)
  }

  /** That peer does not answer any more. Whoever leaves may not have to wait for it, where it is a tab. */
  unreachable(now: Instant, peer: PeerId, effects: Effect[]): void {
    const { routing } = this.#parts
    if (routing.isLeaving() && !routing.isDurable(peer) && this.owes(peer)) this.walkAgain(now, effects)
  }

  deadline(): number {
    return Math.min(this.giving.deadline(), this.#dropping.deadline(), this.#retryAtMs)
  }

  wake(now: Instant, effects: Effect[]): void {
    if (this.giving.deadline() <= now.ms) this.giving.pump(now, effects)
    if (this.#dropping.deadline() <= now.ms) this.#dropping.wake(now, effects)
    if (this.#retryAtMs > now.ms) return
    this.#retryAtMs = Number.POSITIVE_INFINITY
    this.#begin(now, effects)
  }

  /**
   * Writes down which ring was worked through, or that none is. Until a ring before is surely forgotten, nothing changes on the disk without forgetting
   * it: else a start that finds itself in it again would take for settled what came or went meanwhile.
   */
  #keep(operation: BatchOperation, effects: Effect[]): void {
    this.#parts.index.alsoWritten = operation === FORGET ? [FORGET] : []
    const keeping = ++this.#keeping
    const ended = (alsoWritten: readonly BatchOperation[]): void => {
      if (keeping === this.#keeping) this.#parts.index.alsoWritten = alsoWritten
    }
    effects.push({ kind: 'write', batch: [operation], done: () => ended([]), fail: () => ended([FORGET]) })
  }

  #stop(): void {
    this.pass += 1
    this.#rings = undefined
    this.#isPlanned = false
    this.#owed.clear()
    this.giving.stop()
    this.#dropping.stop()
    this.#retryAtMs = Number.POSITIVE_INFINITY
  }

  /** Rows that are on their way to the disk might not be there when it is scanned, so hints for their keys come first. */
  #begin(now: Instant, effects: Effect[]): void {
    const pass = this.pass
    this.#rings = this.#parts.routing.rings()
    this.#isOutdated = false
    const keep = (key: Uint8Array, ended: Ended): void =>
      this.#parts.hints.keep(now, this.#targets(partitionOfKey(this.#parts.routing.ring(), key)), key, effects, ended)
    const done: Ended = (at, allKept, out) => {
      if (pass !== this.pass) return
      if (allKept) this.#offer(at, out)
      else this.#retryAtMs = at.ms + pauseMs.failed
    }
    forAll(now, this.#parts.replica.keysUnderWay(), keep, done, effects)
  }

  /** Who is owed a partition: its owners, unless this peer is one. */
  #targets(partition: number): readonly PeerId[] {
    const { routing } = this.#parts
    return routing.ring().isOwner(routing.self, partition) ? [] : ownersOwed(routing, partition)
  }

  #offer(now: Instant, effects: Effect[]): void {
    const { partitions } = this.#parts.routing.ring()
    for (let partition = 0; partition < partitions; partition++) {
      const targets = this.#isEmpty(partition) ? [] : this.#targets(partition)
      if (targets.length > 0) this.#owe(now, partition, targets, now.ms + pauseMs.changed)
    }
    this.#isPlanned = true
    this.giving.pump(now, effects)
    this.#settle(now, effects)
  }

  #isEmpty(partition: number): boolean {
    const { trie } = this.#parts.index
    return trie.isKnown(partition) && trie.sum(trie.partitionBits, partition).count === 0
  }

  #owe(now: Instant, partition: number, targets: readonly PeerId[], notBeforeMs: number): void {
    this.#owed.set(partition, { targets, waiting: new Set(targets), sums: [] })
    const { serving } = this.#parts.routing.rings()
    for (const target of targets) {
      this.giving.owe(now, target, partition, notBeforeMs)
      if (!serving.isOwner(target, partition)) this.#parts.tally.owes(target, partition, this.#parts.index.sumOf(partition).count)
    }
  }

  #confirmed(now: Instant, target: PeerId, partition: number, sum: TrieSum, effects: Effect[]): void {
    const owed = this.#owed.get(partition)
    if (owed === undefined || !owed.waiting.delete(target)) return
    this.#parts.tally.gave(target, partition)
    owed.sums.push(sum)
    if (owed.waiting.size > 0) return
    const { index, routing } = this.#parts
    const current = index.sumOf(partition)
    // By the rings that this pass began with: what an owner in these took since may still be on its way to the disk.
    const isOwner = this.#rings !== undefined && ownersInBoth(this.#rings, partition).includes(routing.self)
    const isDone = isOwner || index.isSurelyEmpty(partition)
    if (isDone) this.#done(now, partition, effects)
    else if (!owed.sums.every(found => equalSums(found, current))) this.#owe(now, partition, owed.targets, now.ms + pauseMs.changed)
    else {
      this.#owed.delete(partition)
      this.#dropping.add(partition, effects)
    }
  }

  #done(now: Instant, partition: number, effects: Effect[]): void {
    this.#owed.delete(partition)
    this.#settle(now, effects)
  }

  /** All that was owed is done: the ring is worked through. */
  #settle(now: Instant, effects: Effect[]): void {
    if (!this.#running || !this.#isPlanned || this.#owed.size > 0 || !this.#dropping.isIdle) return
    const { next: ring } = this.#parts.routing.rings()
    // The ring has just changed, and is about to be worked through.
    if (this.#rings !== undefined && this.#rings.next !== ring) return
    if (!this.#isHeld && this.#isOutdated) return this.walkAgain(now, effects)
    this.#running = false
    this.filled(effects)
    this.#parts.progressed(now, effects)
  }
}
