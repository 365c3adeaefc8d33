/**
 * The two changes that writes make to a replica's row: a dot is minted for one that is coordinated here, and a record from elsewhere is merged in.
 */
import { toMapKey } from '../../core/bytes.ts'
import { covers, mayFollow, withDot, withDots, type CausalContext } from '../../core/versions/causal-context.ts'
import type { Dot } from '../../core/versions/dot.ts'
import { hybridTime } from '../../core/versions/hybrid-clock.ts'
import { actorOf, withoutValue, type PeerId, type ReplicaId, type RequestId } from '../../core/identifiers.ts'
import { keysMaxDefault, recordBytesMax, rememberedRequestsMax, siblingsMax, tombstoneSiblingsMax } from '../../core/limits.ts'
import {
  deltaOf,
  emptyRecord,
  maximalSiblings,
  mergeRecords,
  valueBytes,
  writeOf,
  type EarlierWrite,
  type Seen,
  type StoredRecord,
  type SupersededWrite,
  type ValueSize,
  type WholeRecord
} from '../../core/versions/record.ts'
import { mergeHeld } from '../../core/versions/record-parts.ts'
import { bytesAtHand, isWhole, siblingsAlone } from '../../core/versions/record-values.ts'
import type { Prng } from '../../core/prng.ts'
import { RecentMap } from '../../core/recent-map.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import type { BatchOperation, Effect } from '../machine/effect.ts'
import type { EpochLease } from './epoch-lease.ts'
import type { Instant } from '../machine/instant.ts'
import { freshReplicaId } from '../membership/minting-id.ts'
import type { Replica } from './replica.ts'
import type { ReplicaFailure, RowChange, RowOperation } from './row-operation.ts'
import type { LocalRow } from '../machine/storage-layout.ts'
import type { ReapedKeys } from './reaped-keys.ts'

/** What the operations work with. */
export interface ReplicaOperationsParts {
  readonly replica: Replica
  readonly lease: EpochLease
  readonly reaped: ReapedKeys
  readonly time: ClusterTime
  /** Makes further replica ids. */
  readonly random: Prng
}

/** What the operations of one peer share. */
export class ReplicaOperations {
  readonly #parts: ReplicaOperationsParts
  #replicaId: ReplicaId
  readonly #keysMax: number
  /** Dots of the latest writes that were minted or merged here, by key and request. A record names only some of those that it superseded. */
  readonly #met = new RecentMap<string, SupersededWrite>(rememberedRequestsMax)

  constructor(parts: ReplicaOperationsParts, replicaId: ReplicaId, keysMax: number = keysMaxDefault) {
    this.#parts = parts
    this.#replicaId = replicaId
    this.#keysMax = keysMax
  }

  /** The replica id that writes are numbered under. */
  get mintingId(): ReplicaId {
    return this.#replicaId
  }

  /** Mints under a new replica id from now on: what was minted under the old one is not known any more. */
  rolledBack(replicaId: ReplicaId, effects: Effect[]): void {
    this.#replicaId = replicaId
    effects.push({ kind: 'report', event: { type: 'rolled-back' } })
  }

  /**
   * Mints a dot for a write and stores it. Others may know the dot before it is durable here. So when that fails, all further writes are numbered under a new
   * replica id: the same dot is never given to another write.
   */
  mint(write: Mint): RowOperation {
    let isMinted = false
    return {
      from: write.from,
      bytes: write.value?.length ?? 0,
      apply: (now, row, effects) => {
        const change = this.#mint(now, row, write, effects)
        isMinted = change !== 'wait' && change.row !== row
        return change
      },
      fail: (now, failure, effects) => {
        if (isMinted) this.#replicaId = freshReplicaId(this.#parts.random)
        write.fail(now, failure, effects)
      }
    }
  }

  /** Merges `record` into the copy. */
  merge(merge: Merge): RowOperation {
    return {
      from: merge.from,
      bytes: bytesAtHand(merge.record),
      apply: (now, row, effects) => this.#merge(now, row, merge, effects),
      fail: merge.fail
    }
  }

  #mint(now: Instant, row: LocalRow | undefined, write: Mint, effects: Effect[]): RowChange | 'wait' {
    const record = row?.record ?? this.#parts.reaped.contextOf(now, write.key) ?? emptyRecord
    const earlier = writeOf(record, write.request) ?? this.#metBefore(record, write)
    const { partBytesMax } = this.#parts.replica.values
    const repeated = row === undefined || earlier === undefined ? undefined : repeat(now, row, earlier, write, { partBytesMax, effects })
    if (repeated !== undefined) return repeated
    if (row === undefined && this.#parts.replica.keys >= this.#keysMax) return refuse(row, now, 'max-keys', write, effects)
    const mint = this.#nextMint(row, record.context, write, effects)
    if (mint === undefined) return 'wait'
    const dot: Dot = { actor: actorOf(this.#replicaId, mint.epoch), counter: mint.minted }
    const beside = record.siblings.filter(held => !covers(write.seen.context, held.dot)).map(({ wallTime }) => wallTime)
    const times = { wallTime: hybridTime(now.wallMs, beside), clusterMs: this.#parts.time.ofWrite(now) }
    const { request, value } = write
    const seen = value === undefined ? withTombstones(write.seen, record) : write.seen
    const delta = deltaOf(record, seen, { dot, request, ...times, value })
    const merged = mergeRecords(record, delta)
    if (crowded(merged, record)) return refuse(row, now, 'too-many-siblings', write, effects)
    this.#meet(write.key, delta)
    const then = write.minted(now, { dot, record: merged, delta, wallTime: times.wallTime }, effects)
    return { row: { ...mint, record: merged }, operations: write.hints(merged), then }
  }

  #meet(key: Uint8Array, { siblings }: StoredRecord): void {
    for (const { request, dot } of siblings) this.#met.set(nameOf(key, request), { request, dot })
  }

  /** What the request wrote, where the record does not name it any more. A dot that the record does not know was never durable here: its write had failed. */
  #metBefore({ context }: StoredRecord, { key, request, isUpdate }: Mint): EarlierWrite | undefined {
    const met = this.#met.get(nameOf(key, request))
    const isSame = met !== undefined && (isUpdate || met.request === request)
    return isSame && covers(context, met.dot) ? { dot: met.dot, current: undefined } : undefined
  }

  /**
   * The row's epoch and count with one more dot, or `undefined` until there are more epochs. A new epoch begins where the copy's own entry is not what it should
   * be.
   */
  #nextMint(
    row: LocalRow | undefined,
    held: CausalContext,
    { seen: { context } }: Mint,
    effects: Effect[]
  ): Omit<LocalRow, 'record'> | undefined {
    if (row !== undefined) {
      const last: Dot = { actor: actorOf(this.#replicaId, row.epoch), counter: row.minted }
      const next = { epoch: row.epoch, minted: row.minted + 1 }
      if (mayFollow({ ...last, counter: next.minted }, held, context)) return next
    }
    let epoch = this.#parts.lease.take(effects)
    // Only a forged context knows an epoch that has not begun.
    while (epoch !== undefined && !mayFollow({ actor: actorOf(this.#replicaId, epoch), counter: 1 }, held, context))
      epoch = this.#parts.lease.take(effects)
    return epoch === undefined ? undefined : { epoch, minted: 1 }
  }

  #merge(now: Instant, row: LocalRow | undefined, merge: Merge, effects: Effect[]): RowChange | 'wait' {
    const copy = row?.record ?? this.#parts.reaped.contextOf(now, merge.key) ?? emptyRecord
    const record = mergeHeld(copy, merge.record)
    if (record === undefined) {
      merge.lacks?.(copy)
      return { row, operations: [], then: [] }
    }
    this.#meet(merge.key, merge.record)
    if (row !== undefined && record === row.record) return { row, operations: merge.hints(record), then: merge.then }
    // All that it tells was deleted, and the tombstone reaped.
    if (row === undefined && record.siblings.length === 0) {
      this.#parts.reaped.heldElsewhere(now, merge.key, merge.record)
      return { row, operations: [], then: merge.then }
    }
    const epoch = row?.epoch ?? this.#parts.lease.take(effects)
    if (epoch === undefined) return 'wait'
    return { row: { epoch, minted: row?.minted ?? 0, record }, operations: merge.hints(record), then: merge.then }
  }
}

export interface MintedWrite {
  readonly dot: Dot
  readonly record: StoredRecord
  /** The write alone. */
  readonly delta: WholeRecord
  /** Its hybrid time; 0 for a repetition. */
  readonly wallTime: number
}

/** A write to be given a dot. */
export interface Mint {
  readonly from: PeerId
  readonly key: Uint8Array
  readonly request: RequestId
  /** See the message `forward-put`. */
  readonly isUpdate: boolean
  /** What its writer has read. */
  readonly seen: Seen
  /** `undefined` deletes. */
  readonly value: Uint8Array | undefined
  /** Hint rows to be written with the record. */
  hints(record: StoredRecord): readonly BatchOperation[]
  /** The dot is decided; answers with the effects that wait for durability. */
  minted(now: Instant, write: MintedWrite, effects: Effect[]): readonly Effect[]
  /** The write was refused; nothing was or will be stored. */
  refused(now: Instant, reason: 'too-many-siblings' | 'max-keys', effects: Effect[]): void
  fail(now: Instant, failure: ReplicaFailure, effects: Effect[]): void
}

/** A record that arrived from another peer. */
export interface Merge {
  readonly from: PeerId
  readonly key: Uint8Array
  readonly record: StoredRecord
  /** Hint rows to be written with the record. */
  hints(record: StoredRecord): readonly BatchOperation[]
  /** Nothing was merged: the record came without values that `copy` has not. */
  lacks?(copy: StoredRecord): void
  readonly then: readonly Effect[]
  fail(now: Instant, failure: ReplicaFailure, effects: Effect[]): void
}

/**
 * A write that is here already, or was superseded here, is told once more. The others get all that is known here, of a large record the one value that matters,
 * and nothing of the caller's context: a retry may carry a newer context, and would delete values that it does not replace. `undefined` where that value is not
 * in memory: then the write is stored once more, and shown once.
 */
function repeat(
  now: Instant,
  row: LocalRow,
  { dot, current }: EarlierWrite,
  write: Mint,
  { partBytesMax, effects }: { readonly partBytesMax: number; readonly effects: Effect[] }
): RowChange | undefined {
  const record = withEvent(row.record, dot)
  const told = valueBytes(record) <= partBytesMax ? record : current && siblingsAlone([current])
  if (told === undefined || !isWhole(told)) return undefined
  const then = write.minted(now, { dot, record, delta: withEvent(told, dot), wallTime: 0 }, effects)
  return { row: record === row.record ? row : { ...row, record }, operations: write.hints(record), then }
}

/** Callers may use one request id for several keys: each of these writes counts. */
function nameOf(key: Uint8Array, request: RequestId): string {
  return withoutValue(request) + toMapKey(key)
}

function withEvent<Value extends ValueSize>(record: StoredRecord<Value>, dot: Dot): StoredRecord<Value> {
  const { context, siblings } = record
  return covers(context, dot) ? record : { context: withDot(context, dot), siblings }
}

/** A delete supersedes concurrent deletes once they are many: they all say the same. */
function withTombstones(seen: Seen, { siblings }: StoredRecord): Seen {
  const dots = siblings.flatMap(({ dot, value }) => (value === undefined ? [dot] : []))
  return dots.length < tombstoneSiblingsMax ? seen : { ...seen, context: withDots(seen.context, dots) }
}

/** True when a put would leave more than the limits allow and is not itself a reduction. */
function crowded(after: StoredRecord, before: StoredRecord): boolean {
  const values = (record: StoredRecord): number => maximalSiblings(record).filter(({ value }) => value !== undefined).length
  if (after.siblings.length > siblingsMax && values(after) > Math.max(siblingsMax, values(before))) return true
  return maximalSiblings(after).length > 1 && valueBytes(after) > recordBytesMax && valueBytes(after) > valueBytes(before)
}

function refuse(
  row: LocalRow | undefined,
  now: Instant,
  reason: 'too-many-siblings' | 'max-keys',
  write: Mint,
  effects: Effect[]
): RowChange {
  write.refused(now, reason, effects)
  return { row, operations: [], then: [] }
}
