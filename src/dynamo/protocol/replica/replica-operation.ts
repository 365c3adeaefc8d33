/**
 * The two ways in which a write changes this peer's row of a key. Both run in the key's queue
 * (`replica.ts`), and enforce the limits on keys, siblings and hints.
 *
 * The *copy* is this peer's record of the key: its siblings and their context. A *row* stores the
 * copy with its epoch and with `minted`, the last counter given out. What a write has `seen` is its
 * writer's causal context.
 *
 * - `mint`, at the coordinator, gives the write its *dot*: a new event in the vector clock. A dot
 * is an actor and a counter. The actor is this peer's `mintingId` with the copy's *epoch*, a number
 * that is new each time the copy is created (`epoch-lease.ts`). A retry keeps its first dot.
 * - `merge`, at the other replicas, merges the resulting record into the copy.
 *
 * Both first consult the key's *graves*, the records of garbage-collected tombstones. A write that
 * one of those had deleted is *buried*, and must not come back (`buried-writes.ts`).
 *
 * An operation may return `'wait'`, if the graves or a new epoch are not at hand yet. The queue
 * then runs it again.
 */
import { formerDotAmong, isUnderWatermark } from '../../core/versions/lost-dots.ts'
import { toMapKey } from '../../core/bytes/bytes.ts'
import { assert, StoreError } from '../../core/errors.ts'
import {
  covers,
  stampOf,
  withDots,
  type CausalContext
} from '../../core/versions/causal-context.ts'
import { unknownDot, type Dot } from '../../core/versions/dot.ts'
import { hybridTime, wallTimeMs } from '../../core/versions/hybrid-clock.ts'
import { withoutValue, writerOf, type PeerId, type ReplicaId } from '../../core/identifiers.ts'
import { actorOf, epochOf } from '../../core/actor-names.ts'
import {
  keysMaxDefault,
  spareKeysMax,
  recordBytesMax,
  siblingsMax,
  tombstoneSiblingsMax
} from '../../core/limits.ts'
import {
  emptyRecord,
  expiring,
  maximalSiblings,
  mergeRecords,
  valueBytes,
  type NewWrite,
  type Seen,
  type Sibling,
  type StoredRecord,
  type ValueSize,
  type WholeRecord
} from '../../core/versions/record.ts'
import { writeOf, type EarlierWrite } from '../../core/versions/order.ts'
import { deltaOf } from '../../core/versions/puts.ts'
import { withDot, mayFollow, withStampsUpTo } from '../../core/versions/coordinated-puts.ts'
import { isLong } from '../../core/versions/long-contexts.ts'
import { lengthened } from '../../core/versions/context-capacity.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import { withoutDuplicates } from '../../core/versions/duplicates.ts'
import { withoutYieldingRewrites } from '../../core/versions/rewrites.ts'
import { mergeHeld } from '../../core/versions/held-records.ts'
import { isWhole, siblingsAlone } from '../../core/versions/record-values.ts'
import { bytesAtHand } from '../../core/versions/record-excerpts.ts'
import { afterSeries, withSeries } from '../../core/versions/series-in-records.ts'
import type { Prng } from '../../core/prng.ts'
import { filtered, mapped } from '../../core/containers/short-list.ts'
import { clientMintingId } from '../../core/versions/client-dots.ts'
import { withoutUnreadOrigin } from '../../core/versions/put-expiry.ts'
import { confirmedRecord, confirmedSeen } from '../access/client-writes.ts'
import { Machine, type Io } from '../machine/io.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import type { BatchOperation, Effect } from '../machine/effect.ts'
import type { KeyIndex } from '../partition/key-index.ts'
import type { Routing } from '../partition/routing.ts'
import type { MessageOf, PutCall } from '../wire/messages.ts'
import { recordForRetry, usedDots, storablePartOf } from './buried-writes.ts'
import type { Graves } from './graves.ts'
import type { EpochLease } from './epoch-lease.ts'
import { freshReplicaId } from '../membership/minting-id.ts'
import type { Replica } from './replica.ts'
import type { ReplicaFailure, RowChange, RowOperation, RowWrite } from './row-operation.ts'
import type { LocalRow } from '../machine/storage-layout.ts'
import type { ReapedKeys } from './reaped-keys.ts'
import { ceilingAt } from '../../core/ceiling.ts'
import type { Reserves, Source } from './reserves.ts'
import { SupersededWrites } from './superseded-writes.ts'
import type { Equivocations } from './equivocations.ts'

export interface ReplicaOperationsDependencies {
  readonly io: Io
  readonly routing: Pick<Routing, 'ring'>
  readonly index: KeyIndex
  readonly replica: Replica
  readonly lease: EpochLease
  readonly reaped: ReapedKeys
  readonly graves: Pick<Graves, 'of'>
  readonly time: ClusterTime
  readonly self: PeerId
  readonly gate: { readonly isClient: boolean; isMember(peer: PeerId): boolean }
  readonly reserves: Reserves
  readonly heldSiblingsMax: number
  readonly equivocations: Equivocations
  /** The source of further replica ids. */
  readonly random: Prng
}

/** How far into the future a caller may date its put (`requests/write-order.ts`). */
const clockSkewMsMax = 10_000

interface KeyLimits {
  readonly keysMax?: number
  /** True for a key that may exceed `keysMax` a little, such as one that holds access rights. */
  readonly isSpareKey?: (key: Uint8Array) => boolean
}

export class ReplicaOperations extends Machine<ReplicaOperationsDependencies> {
  /** The replica id that new dots are minted under. */
  mintingId: ReplicaId
  readonly #random = this.dependencies.random.fork('ids')
  readonly #keysMax: number
  readonly #isSpareKey: (key: Uint8Array) => boolean
  /** New keys whose rows are not durable yet. They count toward the limit. */
  #pendingNewKeys = 0
  /** How often another peer's copy has changed the copy here. */
  mergedChanges = 0
  readonly superseded: SupersededWrites = new SupersededWrites()

  constructor(
    dependencies: ReplicaOperationsDependencies,
    replicaId: ReplicaId,
    { keysMax = keysMaxDefault, isSpareKey = () => false }: KeyLimits
  ) {
    super(dependencies)
    this.mintingId = this.#mintingIdFrom(replicaId)
    this.#keysMax = keysMax
    this.#isSpareKey = isSpareKey
  }

  /**
   * Mints a dot for a write and stores it. Other peers may get the dot before it is durable here.
   * If the local write then fails, the row still has the old counter, and the next write would get
   * the same dot. So after a failed write this peer takes a new replica id.
   */
  mint(from: PeerId, write: PutCall, listener: MintListener): void {
    let isMinted = false
    let newKeys = 0
    const isTrusted = this.dependencies.gate.isMember(from)
    const apply: RowOperation['apply'] = row => {
      // A member's context is trusted. A client's is cut down to what the copy here confirms. Each
      // actor in a context also has a *stamp*, and a full context forgets the actors with the
      // lowest stamps. A stamp that is too high to be honest would keep its actor there for ever,
      // so it is reset, whoever has sent it.
      const trusted = isTrusted
        ? write.seen
        : confirmedSeen(from, write.seen, row?.record ?? emptyRecord, this.mintingId)
      const seen = withStampsUpTo(trusted, ceilingAt(this.io.now.wallMs))
      const change = this.#applyPut(
        from,
        row,
        seen === write.seen ? write : { ...write, seen },
        listener
      )
      if (change === 'wait') return change
      if (typeof change === 'string') {
        listener.refused(change)
        return { row }
      }
      isMinted = change.row !== row
      newKeys = this.#countNewKey(row, change)
      return change
    }
    const settled = (): void => {
      this.#pendingNewKeys -= newKeys
      listener.settled()
    }
    const fail = (failure: ReplicaFailure): void => {
      this.#pendingNewKeys -= newKeys
      if (isMinted) this.mintingId = this.#mintingIdFrom(freshReplicaId(this.#random))
      listener.fail(failure)
    }
    this.dependencies.replica.change(write.key, {
      from,
      bytes: write.value?.length ?? 0,
      apply,
      settled,
      fail
    })
  }

  /**
   * Returns the key's only value, if `mintCompanion` can replace it without a read from the disk
   * and without a new epoch.
   */
  rewritable(key: Uint8Array): Uint8Array | undefined {
    const row = this.dependencies.replica.idleRow(key)
    if (row === undefined || row.record.siblings.length !== 1 || !isWhole(row.record))
      return undefined
    const { context, siblings } = row.record
    return mayFollow(this.#dotAfter(row), context, context) ? siblings[0]?.value : undefined
  }

  /**
   * Mints the dot of a *companion*: a write of another key that the application adds to the commit
   * of a main write, such as that write's history record. `beside` is the main write's dot.
   *
   * That commit is being built now, so no limit refuses a companion, and it cannot wait for the
   * disk or for a new epoch. Its key must therefore be of one of two kinds:
   * - `rewritable` has returned a value for the key. Its row is then in memory, and the companion
   *   gets the row's next dot.
   * - Nobody has ever written the key. It then has no grave and no earlier dots, so the companion
   *   can use the main write's actor with the counter 1.
   */
  mintCompanion(
    companion: PutCall,
    beside: Dot,
    staysCached: boolean,
    listener: MintListener
  ): RowWrite | undefined {
    const { key, request, value } = companion
    const apply = (row: LocalRow | undefined): RowChange => {
      const copy = row?.record ?? emptyRecord
      const dot = row === undefined ? { actor: beside.actor, counter: 1 } : this.#dotAfter(row)
      const wallTime = timeOf(companion, [], this.io.now.wallMs)
      const clusterMs = this.dependencies.time.ofWrite(this.io.now)
      const written = {
        dot,
        request,
        wallTime,
        clusterMs,
        value,
        ...expiring(companion.expiresAtMs)
      }
      const delta = deltaOf(copy, { context: copy.context, writes: [] }, written)
      // The companion supersedes all that the row had, so the delta is the whole record.
      const next = { epoch: epochOf(dot.actor), minted: dot.counter, record: delta }
      return announceAndStore(next, dot, delta, wallTime, listener)
    }
    const fail = (failure: ReplicaFailure): void => listener.fail(failure)
    return this.dependencies.replica.prepare(key, { from: undefined, staysCached, apply, fail })
  }

  #dotAfter({ epoch, minted }: LocalRow): Dot {
    return { actor: actorOf(this.mintingId, epoch), counter: minted + 1 }
  }

  /** Merges a record from another peer into the copy. */
  merge(source: Source, key: Uint8Array, record: StoredRecord, listener: MergeListener): void {
    const isTrusted = this.dependencies.gate.isMember(source.peer)
    const incoming = withStampsUpTo(record, ceilingAt(this.io.now.wallMs))
    let newKeys = 0
    this.dependencies.replica.change(key, {
      from: source.peer,
      bytes: bytesAtHand(record),
      apply: row => {
        const graves = this.dependencies.graves.of(key)
        if (graves === 'wait') return graves
        const storable = storablePartOf(
          isTrusted ? incoming : this.#checkedClientRecord(source.peer, incoming, row),
          graves
        )
        const change = this.#merge(source, row, key, storable, listener)
        if (change !== 'wait' && change.row !== row) this.mergedChanges += 1
        newKeys = this.#countNewKey(row, change)
        return change
      },
      settled: () => {
        this.#pendingNewKeys -= newKeys
        listener.settled()
      },
      fail: failure => {
        this.#pendingNewKeys -= newKeys
        listener.fail(failure)
      }
    })
  }

  /**
   * Counts a change that creates a key. Returns the 1 or 0 to subtract when its write has ended.
   */
  #countNewKey(row: LocalRow | undefined, change: RowChange | 'wait'): number {
    if (row !== undefined || change === 'wait' || change.row === undefined) return 0
    this.#pendingNewKeys += 1
    return 1
  }

  /**
   * The limit that `record` would exceed in place of `row`, if any. Close to a limit, one sender
   * may use only a share of the space that is left (the *reserve*), so that it cannot take all of
   * that space from the others. `reserves.take` charges the growth to the sender's share, and
   * returns false if there is no space (`reserves.ts`).
   */
  #exceededLimit(
    source: Source,
    key: Uint8Array,
    row: LocalRow | undefined,
    record: StoredRecord,
    listener: WriteListener
  ): Limit | undefined {
    const { reserves, index } = this.dependencies
    const used = row?.record.siblings.length ?? 0
    const more = record.siblings.length - used
    if (used + more > siblingsMax) {
      const max = this.dependencies.heldSiblingsMax
      const demand = { kind: 'sibling-flood', name: toMapKey(key), used, more, max } as const
      if (!reserves.take(source, key, demand)) return 'too-many-siblings'
    }
    if (row === undefined) {
      const keys = index.keys + this.#pendingNewKeys
      const extraKeys = this.#isSpareKey(key) ? spareKeysMax : 0
      const max = this.#keysMax + extraKeys
      const demand = { kind: 'key-flood', name: '', used: keys, more: 1, max } as const
      if (!reserves.take(source, key, demand)) return 'max-keys'
    }
    return listener.takesHints?.(record) === false ? 'hints-full' : undefined
  }

  /**
   * Handles a late retry of a put whose value has been deleted since, and whose tombstone has been
   * reaped. Returns the row with that tombstone put back from the grave, so that the put is
   * recognised as a retry and does not bring the value back. For any other put it returns `row`.
   */
  #withRestoredTombstone(
    row: LocalRow | undefined,
    write: PutCall,
    graves: readonly StoredRecord[]
  ): LocalRow | undefined | 'wait' {
    const record = recordForRetry(row, write, graves)
    if (record === undefined) return row
    const epoch = row?.epoch ?? this.dependencies.lease.take()
    if (epoch === undefined) return 'wait'
    this.io.count('graves.retried')
    return { epoch, minted: row?.minted ?? 0, record }
  }

  /**
   * Computes the row after a put, or returns why the put is refused. `'wait'` means that the key's
   * graves or a new epoch are not at hand yet, and that the operation must run again.
   */
  #applyPut(
    from: PeerId,
    storedRow: LocalRow | undefined,
    write: PutCall,
    listener: MintListener
  ): PutOutcome {
    const graves = this.dependencies.graves.of(write.key)
    if (graves === 'wait') return graves
    const row = this.#withRestoredTombstone(storedRow, write, graves)
    if (row === 'wait') return row
    const answer = row && this.#answerWithoutNewDot(row, write, listener)
    return answer ?? this.#applyNewWrite(from, row, graves, write, listener)
  }

  /** Answers a retry or an outdated write. Returns `undefined` if the write needs a new dot. */
  #answerWithoutNewDot(
    row: LocalRow,
    write: PutCall,
    listener: MintListener
  ): RowChange | undefined {
    const earlier = writeOf(row.record, write.request) ?? this.#earlierAttempt(row.record, write)
    if (earlier !== undefined)
      return repeatEarlierWrite(row, earlier, listener, this.dependencies.replica.partBytesMax)
    return isOutdated(row.record, write) ? skipOutdatedWrite(row, listener) : undefined
  }

  /** Gives a write its dot, merges the write into the copy, and checks the limits. */
  #applyNewWrite(
    from: PeerId,
    row: LocalRow | undefined,
    graves: readonly StoredRecord[],
    write: PutCall,
    listener: MintListener
  ): PutOutcome {
    // A key without a row may just have lost its tombstone to reaping. The context of that
    // tombstone is remembered for a while, and then stands in for the copy.
    const copy = row?.record ?? this.dependencies.reaped.contextOf(write.key) ?? emptyRecord
    const isSeen = ({ dot }: Sibling): boolean => covers(write.seen.context, dot)
    if (write.isConditional === true && !copy.siblings.every(isSeen)) return 'outdated'
    const next = this.#nextEpochAndCounter(row, copy.context, usedDots(write.seen, graves))
    if (next === undefined) return 'wait'
    const dot: Dot = { actor: actorOf(this.mintingId, next.epoch), counter: next.counter }
    assert(
      mayFollow(dot, copy.context, write.seen.context),
      'a new dot does not follow the last one of its actor'
    )
    const written = this.#withDotAndTimes(write, dot, copy)
    const seen = supersededBy(write, copy)
    const delta = deltaOf(copy, this.#afterGraves(seen, row, graves), written)
    if (!listener.admits(copy, delta, written)) return 'rejected'
    const merged = mergeRecords(copy, this.#lengthened(delta, copy))
    if (exceedsPutLimits(merged, copy) && !this.#mayExceedPutLimits(from, write, merged))
      return 'too-many-siblings'
    const limit = this.#exceededLimit({ peer: from, as: 'own' }, write.key, row, merged, listener)
    if (limit !== undefined) return limit
    this.superseded.remember(write.key, copy, merged)
    return announceAndStore(
      { epoch: next.epoch, minted: next.counter, record: withoutYieldingRewrites(merged) },
      dot,
      withLongContext(delta, merged),
      written.wallTime,
      listener
    )
  }

  #withDotAndTimes(write: PutCall, dot: Dot, copy: StoredRecord): NewWrite<Uint8Array> {
    // The writer has not seen these siblings, so they stay beside the new write.
    const beside = filtered(copy.siblings, other => !covers(write.seen.context, other.dot))
    const wallTime = timeOf(write, beside, this.io.now.wallMs)
    const clusterMs = this.dependencies.time.ofWrite(this.io.now)
    const { request, value } = write
    return { dot, request, wallTime, clusterMs, value, ...expiring(write.expiresAtMs) }
  }

  get #isFullyReplicated(): boolean {
    return isFullyReplicated(this.dependencies.routing.ring())
  }

  /**
   * With full replication, lets a received record's context remember more actors, if the merge
   * would otherwise forget one (`core/versions/long-contexts.ts`).
   */
  #lengthened(received: StoredRecord, copy: StoredRecord): StoredRecord {
    return this.#isFullyReplicated ? lengthened(received, copy.context) : received
  }

  /**
   * Adds the contexts of the key's graves to what a write has seen, if the write creates the key
   * again. That is needed only with full replication. There an absent member still holds the
   * tombstones that were reaped here. Unless the new write supersedes them, they would come back as
   * its siblings.
   */
  #afterGraves(seen: Seen, row: LocalRow | undefined, graves: readonly StoredRecord[]): Seen {
    if (row !== undefined || !this.#isFullyReplicated) return seen
    return { ...seen, context: usedDots(seen, graves) }
  }

  /**
   * Returns true if a write may exceed the limits of a put on siblings and bytes. That is allowed
   * only for a write that was made offline (`madeAtMs > 0`), because its device has told the user
   * of success already. A member may always do so, since it could deliver the same write by
   * handoff, where these limits do not apply. A client gets one such write for each key.
   */
  #mayExceedPutLimits(
    from: PeerId,
    { key, request, madeAtMs }: PutCall,
    merged: StoredRecord
  ): boolean {
    return (
      madeAtMs > 0 &&
      (this.dependencies.gate.isMember(from) ||
        this.dependencies.reserves.takeExcess(from, key, request, merged))
    )
  }

  /**
   * Makes a `mintingId` from a random replica id. A member uses the random id as it is. A client's
   * `mintingId` also contains a hash of its peer id, so that owners can check who made a dot.
   */
  #mintingIdFrom(random: ReplicaId): ReplicaId {
    return this.dependencies.gate.isClient
      ? clientMintingId(this.dependencies.self, random)
      : random
  }

  /**
   * Returns the part of a client's record that may be merged, or throws if it exceeds the limits of
   * a put. The client then keeps its offline write, and tries again.
   */
  #checkedClientRecord(
    client: PeerId,
    record: StoredRecord,
    row: LocalRow | undefined
  ): StoredRecord {
    const copy = row?.record ?? emptyRecord
    const confirmed = confirmedRecord(client, record, copy)
    const merged = mergeRecords(copy, confirmed)
    if (row === undefined && this.dependencies.index.keys >= this.#keysMax)
      throw new StoreError('ERR_MAX_KEYS', 'There is no room for another key.')
    // This limit counts all stored siblings, also tombstones and those that reads leave out because
    // another sibling supersedes them.
    const isFull =
      merged.siblings.length > Math.max(2 * siblingsMax, copy.siblings.length) ||
      valueBytes(merged) > Math.max(recordBytesMax, valueBytes(copy))
    if (isFull || exceedsPutLimits(merged, copy))
      throw new StoreError('ERR_TOO_MANY_SIBLINGS', 'The key has too many siblings.')
    return confirmed
  }

  /**
   * Finds an earlier attempt of this request in two cases that `writeOf` misses. `writeOf` only
   * looks for the exact request id, among the record's siblings and the writes that they list as
   * superseded.
   * - The request is an update, whose function has run again and computed another value. A request
   *   id ends with a checksum of the value. So a retry repeats the whole id only if its value is
   *   the same, and these two attempts share only the start of their ids.
   * - The attempt was overwritten, and the record no longer lists it. The table `superseded`, which
   *   has the recently overwritten writes in memory, may still know it.
   *
   * An attempt whose dot the record's context does not cover has failed, and does not count. Unlike
   * `writeOf`, this gives only the attempt's dot. It leaves out `current`, the sibling that now
   * holds the write or has replaced it.
   */
  #earlierAttempt(
    { context, siblings }: StoredRecord,
    { key, request, isUpdate }: PutCall
  ): EarlierWrite | undefined {
    // `callId` is the request id without the checksum of the value.
    const callId = withoutValue(request)
    const previous =
      siblings.find(sibling => withoutValue(sibling.request) === callId) ??
      this.superseded.get(key, request)
    const isSame = previous !== undefined && (isUpdate || previous.request === request)
    return isSame && covers(context, previous.dot)
      ? { dot: previous.dot, current: undefined }
      : undefined
  }

  /**
   * Returns the epoch and the counter of the next dot, or `undefined` until more epochs are leased.
   * Normally that is the row's epoch with the next counter. The copy begins a new epoch if that dot
   * would not directly follow what the contexts know of its actor, as when a context has forgotten
   * the actor or claims a later dot.
   */
  #nextEpochAndCounter(
    row: LocalRow | undefined,
    ofCopy: CausalContext,
    ofWriter: CausalContext
  ): { epoch: LocalRow['epoch']; counter: number } | undefined {
    if (row !== undefined && mayFollow(this.#dotAfter(row), ofCopy, ofWriter))
      return { epoch: row.epoch, counter: row.minted + 1 }
    const epoch = this.dependencies.lease.take()
    if (epoch === undefined) return undefined
    // The new actor must be unknown to both contexts. Only a forged context can name an epoch that
    // has not begun, and it may name a great many. So this peer does not try one epoch after the
    // other, but takes a new random replica id.
    while (!mayFollow({ actor: actorOf(this.mintingId, epoch), counter: 1 }, ofCopy, ofWriter))
      this.mintingId = this.#mintingIdFrom(freshReplicaId(this.#random))
    return { epoch, counter: 1 }
  }

  /** Computes the row after a merge. A result with the same `row` leaves the copy as it is. */
  #merge(
    source: Source,
    row: LocalRow | undefined,
    key: Uint8Array,
    incoming: StoredRecord,
    listener: MergeListener
  ): RowChange | 'wait' {
    const { hints, lacks, then = [] } = listener
    const copy = row?.record ?? this.dependencies.reaped.contextOf(key) ?? emptyRecord
    // This reports an incoming value that differs from the one stored here under the same dot.
    this.dependencies.equivocations.check(source, key, copy, incoming)
    const merged = mergeHeld(copy, this.#lengthened(incoming, copy))
    // A large record may arrive with only the sizes of its values. If the merge would keep a
    // sibling whose value has neither arrived nor is stored here, nothing is merged. Otherwise this
    // peer could drop an old value without being able to serve the new one.
    if (merged === undefined) {
      lacks?.(copy)
      return { row }
    }
    // A retry at another coordinator gives a write a second dot. If this peer remembers that the
    // write was overwritten under its first dot, the duplicate must not come back as a sibling.
    const deduplicated = withoutDuplicates(copy, merged, ({ request }) => {
      const previous = this.superseded.get(key, request)
      return previous?.request === request && covers(copy.context, previous.dot)
    })
    const record = withoutYieldingRewrites(deduplicated)
    const limit =
      record.siblings.length === 0
        ? undefined
        : this.#exceededLimit(source, key, row, record, listener)
    if (limit !== undefined) {
      listener.refused(limit)
      return { row }
    }
    this.superseded.remember(key, copy, record)
    this.superseded.remember(key, incoming, record)
    if (row !== undefined && record === row.record) return { row, operations: hints(record), then }
    if (record.siblings.length === 0) {
      // No write is left. With a row, this peer and the sender each had a write that the other has
      // deleted and reaped, so the row goes. Without a row, all incoming writes were deleted here.
      if (row === undefined) this.dependencies.reaped.heldElsewhere(key, incoming)
      return { row: undefined, then }
    }
    const epoch = row?.epoch ?? this.dependencies.lease.take()
    if (epoch === undefined) return 'wait'
    return { row: { epoch, minted: row?.minted ?? 0, record }, operations: hints(record), then }
  }
}

export interface MintedWrite extends Pick<
  MessageOf<'put-result'>,
  'stamp' | 'wallTime' | 'siblings'
> {
  readonly dot: Dot
  /** The write alone, as a record. */
  readonly delta: WholeRecord
}

type Limit = 'too-many-siblings' | 'max-keys' | 'hints-full'

type PutOutcome = RowChange | 'wait' | Limit | 'rejected' | 'outdated'

/** What a mint and a merge both ask of their caller, and report to it. */
interface WriteListener {
  /** False if the hints for this record would exceed their limit. */
  takesHints?(record: StoredRecord): boolean
  /** Called when a limit refuses the write. Nothing was or will be stored. */
  refused(limit: Limit): void
  /** Hint rows to be written with the record. */
  hints(record: StoredRecord): readonly BatchOperation[]
  fail(failure: ReplicaFailure): void
  settled(): void
}

/** False if the write, which is `delta` as a record, must not be merged into `copy`. */
export type Admits = (
  copy: StoredRecord,
  delta: WholeRecord,
  written: NewWrite<Uint8Array>
) => boolean

export interface MintListener extends WriteListener {
  readonly admits: Admits
  refused(why: Limit | 'rejected' | 'outdated'): void
  /** Called when the dot is decided. Returns the effects that wait until it is durable. */
  minted(write: MintedWrite, record: StoredRecord): readonly Effect[]
}

export interface MergeListener extends WriteListener {
  /** Effects that wait until the merged record is durable. */
  readonly then?: readonly Effect[]
  /**
   * Called when nothing was merged, because the merge needs a value that the incoming record has
   * left out, and that `copy` does not have either.
   */
  lacks?(copy: StoredRecord): void
}

/**
 * Tells the listener of a minted write, and returns the change that stores the row and its hints.
 */
function announceAndStore(
  row: LocalRow,
  dot: Dot,
  delta: WholeRecord,
  wallTime: number,
  listener: MintListener
): RowChange {
  const { record } = row
  const write = {
    dot,
    delta,
    wallTime,
    stamp: stampOf(record.context, dot.actor),
    siblings: maximalSiblings(record).length
  }
  const then = listener.minted(write, record)
  return { row, operations: listener.hints(record), then }
}

/**
 * Sends a write with the record's whole context, if that is *long*: it has more actors than usual
 * (`long-contexts.ts`). Writers' contexts and Merkle hashes include only the newest actors. So
 * neither a plain write nor anti-entropy would bring the older actors to a replica that lacks them.
 * The whole context covers all siblings, so it may be sent only if the write has superseded them
 * all.
 */
function withLongContext(delta: WholeRecord, { context, siblings }: StoredRecord): WholeRecord {
  return isLong(context) && siblings.length === 1 ? { context, siblings: delta.siblings } : delta
}

/**
 * Replicates a retried write again under its first dot. The replicas get the whole record, or only
 * this write's value if the record is large. The caller's context is left out. A retry may carry a
 * newer context than the first attempt, and that would delete values which the write never
 * replaced.
 *
 * Returns `undefined` if the value to send is not in memory. The write then gets a second dot, and
 * readers still see it once, because both siblings have the same request id.
 */
function repeatEarlierWrite(
  row: LocalRow,
  { dot, current }: EarlierWrite,
  listener: MintListener,
  partBytesMax: number
): RowChange | undefined {
  const record = withEvent(row.record, dot)
  const toReplicate =
    valueBytes(record) <= partBytesMax ? record : current && siblingsAlone([current])
  if (toReplicate === undefined || !isWhole(toReplicate)) return undefined
  // The time 0 tells the caller that the write was a repetition.
  return announceAndStore(
    record === row.record ? row : { ...row, record },
    dot,
    withEvent(toReplicate, dot),
    0,
    listener
  )
}

/**
 * Answers an offline write that is superseded already. A device's successive offline edits of one
 * key form a *series*, in which each replaces those before it. Here a later edit of the series has
 * arrived first, for example from a copy of the device's storage. There is nothing to store or to
 * replicate.
 */
function skipOutdatedWrite(row: LocalRow, listener: MintListener): RowChange {
  return announceAndStore(row, unknownDot, emptyRecord, 0, listener)
}

/**
 * Returns the timestamp of a write, by which last-write-wins readers order siblings. `beside` are
 * the siblings that stay concurrent with it, and a write is normally dated after them all. A write
 * that was made offline keeps its date, so it does not win over what others wrote later. It is
 * dated only after the earlier writes of its own writer. `timeToExceed` is the caller's demand for
 * a later timestamp, which counts unless it lies too far in the future.
 */
function timeOf(
  { madeAtMs, request, timeToExceed = 0 }: PutCall,
  beside: StoredRecord['siblings'],
  nowMs: number
): number {
  // `madeAtMs` is 0 unless the write was made offline.
  const isOffline = madeAtMs !== 0
  const earlier = isOffline
    ? filtered(beside, sibling => writerOf(sibling.request) === writerOf(request))
    : beside
  const time = hybridTime(
    isOffline ? Math.min(madeAtMs, nowMs) : nowMs,
    mapped(earlier, sibling => sibling.wallTime)
  )
  const isCredible = wallTimeMs(timeToExceed) <= nowMs + clockSkewMsMax
  return isCredible ? Math.max(time, timeToExceed + 1) : time
}

/** Returns the record with `dot` in its context. */
function withEvent<Value extends ValueSize>(
  record: StoredRecord<Value>,
  dot: Dot
): StoredRecord<Value> {
  const { context, siblings } = record
  return covers(context, dot) ? record : { context: withDot(context, dot), siblings }
}

/** What a write supersedes: what its writer had seen, and the earlier edits of its series. */
function supersededBy({ value, seen, series }: PutCall, copy: StoredRecord): Seen {
  const isDelete = value === undefined
  return withSeries(isDelete ? withTombstones(seen, copy) : withoutUnreadOrigin(seen), series)
}

/** Concurrent deletes are equivalent, so a new one supersedes them once there are many. */
function withTombstones(seen: Seen, { siblings }: StoredRecord): Seen {
  const dots = siblings.flatMap(({ dot, value }) => (value === undefined ? [dot] : []))
  return dots.length < tombstoneSiblingsMax
    ? seen
    : { ...seen, context: withDots(seen.context, dots) }
}

/** True when a put would leave more than the limits allow and is not itself a reduction. */
function exceedsPutLimits(after: StoredRecord, before: StoredRecord): boolean {
  const values = (record: StoredRecord): number =>
    maximalSiblings(record).filter(({ value }) => value !== undefined).length
  if (after.siblings.length > siblingsMax && values(after) > Math.max(siblingsMax, values(before)))
    return true
  return (
    maximalSiblings(after).length > 1 &&
    valueBytes(after) > recordBytesMax &&
    valueBytes(after) > valueBytes(before)
  )
}

/** True if the record has a later edit of the write's series, or had seen the write before a restore. */
function isOutdated(record: StoredRecord, { series, seen, request }: PutCall): boolean {
  if (afterSeries(record, series) !== undefined) return true
  // A restore from a backup can lose Ada's write, and her device then sends it again, naming its
  // former dot. Ben may have read the write before the restore, and overwritten it since. His
  // sibling then has a *watermark*, which says up to which counter he had seen the lost dots
  // (`lost-dots.ts`). If that includes her former dot, her write is superseded.
  const former = formerDotAmong(seen.writes, request)
  return former !== undefined && isUnderWatermark(record, former.request)
}
