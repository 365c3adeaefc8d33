/** An entry of the outbox: one finished put or delete, and how far it has come. */
import { toMapKey } from '../../core/bytes.ts'
import type { RequestId } from '../../core/identifiers.ts'
import { seenWritesMax } from '../../core/limits.ts'
import { beginningFirst } from '../../core/versions/beginning.ts'
import { covers, isTooOldFor, joinContexts } from '../../core/versions/causal-context.ts'
import type { Dot } from '../../core/versions/dot.ts'
import { hybridTime } from '../../core/versions/hybrid-clock.ts'
import {
  expiring,
  mergeRecords,
  type Seen,
  type StoredRecord,
  type ValueSize,
  type WholeRecord
} from '../../core/versions/record.ts'
import { writeOf } from '../../core/versions/order.ts'
import { deltaOf, afterPut } from '../../core/versions/puts.ts'
import { unknownDot } from '../../core/versions/unknown-dot.ts'
import { provisionalDot } from './provisional.ts'
import { isProvisional } from './nobody.ts'

/**
 * - `waiting`: no peer has acknowledged it.
 * - `held`: peers have, but none that is durable, although the cluster has one.
 * - `delivered`: it is as safe as the cluster can make it.
 * - `refused`: the owners will not take it. It is not in the view.
 */
export const stages = ['waiting', 'held', 'delivered', 'refused'] as const
export type Stage = (typeof stages)[number]

/** The answers of owners that trying again does not change. */
export const refusalReasons = ['forbidden', 'max-keys', 'too-many-siblings', 'list-full'] as const
export type RefusalReason = (typeof refusalReasons)[number]

/** A finished put. */
export interface Write {
  readonly key: Uint8Array
  readonly seen: Seen
  /** `undefined` deletes. */
  readonly value: Uint8Array | undefined
  readonly request: RequestId
  readonly isUpdate: boolean
  readonly expiresAtMs: number
}

/**
 * What a coordinator has told of a write, and when. Not a literal, for the reason given in
 * `core/in-flight-map.ts`.
 */
export class Receipt implements Dot {
  readonly actor: Dot['actor']
  readonly counter: number
  readonly stamp: number
  readonly wallTime: number
  wallMs = 0
  clusterMs = 0
  /** Monotonic time. For a receipt of an earlier run it is long ago. */
  atMs = Number.NEGATIVE_INFINITY
  /** How often this peer had been away for long. */
  absences = 0
  /**
   * True if the owners wrote nothing because they knew the write, until a read has shown what
   * became of it.
   */
  isRepeated = false

  constructor({ actor, counter }: Dot, stamp: number, wallTime: number) {
    this.actor = actor
    this.counter = counter
    this.stamp = stamp
    this.wallTime = wallTime
  }

  get dot(): Dot {
    return { actor: this.actor, counter: this.counter }
  }
}

const noRequests: readonly RequestId[] = []

export class Entry implements Write {
  /** Entries of one key go in the order of their numbers. */
  readonly number: number
  readonly key: Uint8Array
  /** The key, by {@link toMapKey}. */
  readonly name: string
  readonly value: Uint8Array | undefined
  readonly request: RequestId
  readonly isUpdate: boolean
  readonly expiresAtMs: number
  /** Wall time of the call. */
  readonly madeAtMs: number
  /** What its writer had seen, with real dots only. */
  seen: Seen
  /** The writes that its writer had seen before they had a dot, latest first. */
  follows = noRequests
  /**
   * The series of offline edits that it ends, and those that it has replaced (`entry-series.ts`).
   * Empty if it has replaced no entry.
   */
  series = noRequests
  /** True if it was made in this run, and no later entry has continued its series. */
  isEndOfSeries = false
  stage: Stage = 'waiting'
  /** True once it may have reached another peer. This is on the disk before the entry is sent. */
  mayBeStored = false
  /** True if a caller relies on it: its call has resolved, or no longer waits. */
  isAccepted = false
  /** False for a delivered write that is remembered only briefly, and has no row. */
  isKept = true
  /**
   * True if its caller has chosen its request id, so that it may be a retry of a write that owners
   * know.
   */
  hasCallersId = false
  /**
   * True if it was stored ahead of the owners' answer, in place of a write that had yet to be made.
   */
  isDraft = false
  /** True if it was sent again because a read lacked it, until a read has it. */
  wasMissed = false
  /**
   * True if it is delivered, and was last shown on top of a confirmed state that lacks it, as when
   * its kept copy was evicted.
   */
  isShownAlone = false
  receipt: Receipt | undefined
  /**
   * True if the dot of the receipt may be that of an earlier attempt, which was made to another
   * value and so has other bytes. Whoever has seen only this entry must then supersede it by its
   * name, which fits these bytes alone.
   */
  mayBeOtherAttempt = false
  /**
   * Its dot, if owners have shown the write before they acknowledged it. A feed does not name it
   * again once it is superseded.
   */
  echo: Dot | undefined
  /**
   * Shown in place of a retry that the owners knew already. Only they know what its first attempt
   * has superseded, so this is their record as it was read back. Set by `Entries.show`.
   */
  readBack: WholeRecord | undefined
  reason: RefusalReason | undefined

  constructor(
    number: number,
    { key, seen, value, request, isUpdate, expiresAtMs }: Write,
    madeAtMs: number
  ) {
    this.number = number
    this.key = key
    this.name = toMapKey(key)
    this.seen = seen
    this.value = value
    this.request = request
    this.isUpdate = isUpdate
    this.expiresAtMs = expiresAtMs
    this.madeAtMs = madeAtMs
  }

  /** Bytes of its key and value. */
  get bytes(): number {
    return this.key.length + (this.value?.length ?? 0)
  }

  /**
   * True for a kept write that the confirmed state lacks, because the owners' answer to a
   * repetition does not say what they hold.
   */
  get isUnread(): boolean {
    return this.isKept && this.receipt?.isRepeated === true
  }

  /** True if its writer had seen the other write, so that it supersedes it. */
  hasSeen({ request, receipt }: Entry): boolean {
    if (this.follows.includes(request) || this.seen.writes.some(write => write.request === request))
      return true
    return receipt !== undefined && covers(this.seen.context, receipt)
  }

  /** Takes over what an earlier write had seen, and its dot if it has one. */
  inherit({ seen, request, receipt, mayBeOtherAttempt }: Entry): void {
    const joined = joinContexts(this.seen.context, seen.context)
    const own =
      receipt === undefined ? [] : [{ request, dot: mayBeOtherAttempt ? unknownDot : receipt.dot }]
    const names = new Map(
      [...own, ...this.seen.writes, ...seen.writes].map(write => [write.request, write])
    )
    const context =
      receipt === undefined || mayBeOtherAttempt
        ? joined
        : afterPut(joined, receipt.dot, receipt.stamp, Infinity)
    this.seen = { context, writes: beginningFirst([...names.values()]).slice(0, seenWritesMax) }
  }

  /**
   * What owners are told that it has seen. Writes without a dot get at most half of the names,
   * unless there is room.
   */
  get told(): Seen {
    const { context, writes } = this.seen
    if (this.follows.length === 0) return this.seen
    const unnamed = this.follows.filter(request => !writes.some(write => write.request === request))
    const named = unnamed.slice(0, Math.max(seenWritesMax / 2, seenWritesMax - writes.length))
    return {
      context,
      writes: [
        ...writes.slice(0, seenWritesMax - named.length),
        ...named.map(request => ({ request, dot: unknownDot }))
      ]
    }
  }

  noteEcho(record: StoredRecord): void {
    const dot = writeOf(record, this.request)?.dot
    if (dot !== undefined && !isProvisional(dot)) this.echo = dot
  }

  /**
   * True if it still waits for its acknowledgement, and the context has it under the dot that
   * owners have shown.
   */
  isEchoedIn(context: Seen['context']): boolean {
    return this.stage === 'waiting' && this.echo !== undefined && covers(context, this.echo)
  }

  /** True if the record has this write, or one that superseded it. */
  isIn(record: StoredRecord): boolean {
    // A server writes a key, a hundred others overwrite it, and the server reads it again. The
    // context has forgotten the server by then, and its old value would show as a sibling.
    if (this.receipt !== undefined && isTooOldFor(record.context, this.receipt.stamp)) return true
    const dot = this.receipt ?? this.echo
    return (
      (dot !== undefined && covers(record.context, dot)) ||
      writeOf(record, this.request) !== undefined
    )
  }

  /** True if the record has the delete of an expiry, and this write's time had come by then. */
  hasExpiredIn({ siblings }: StoredRecord): boolean {
    return (
      this.expiresAtMs > 0 &&
      siblings.some(
        ({ value, expiresAtMs = 0 }) => value === undefined && expiresAtMs >= this.expiresAtMs
      )
    )
  }

  /** The write and what its writer had seen, as owners hold it. */
  recordWith({ dot, stamp, wallTime }: Receipt): WholeRecord {
    const { request, value, expiresAtMs, told } = this
    const sibling = {
      dot,
      request,
      wallTime,
      clusterMs: 0,
      value,
      superseded: told.writes,
      ...expiring(expiresAtMs)
    }
    return { context: afterPut(told.context, dot, stamp), siblings: [sibling] }
  }

  /** The record after this write, which it does not have yet. */
  onTopOf<Value extends ValueSize>(
    record: StoredRecord<Value | Uint8Array>
  ): StoredRecord<Value | Uint8Array> {
    const { request, value, expiresAtMs, seen, receipt, readBack } = this
    // A retry that nobody could read back is shown only where the key would otherwise look absent.
    if (readBack !== undefined && readBack.siblings.length + record.siblings.length > 0)
      return mergeRecords(record, readBack)
    if (receipt !== undefined && !this.mayBeOtherAttempt)
      return mergeRecords(record, this.recordWith(receipt))
    const dot = provisionalDot(request)
    if (covers(record.context, dot)) return record
    const writes = [
      ...this.follows.map(earlier => ({ request: earlier, dot: provisionalDot(earlier) })),
      ...seen.writes
    ]
    const write = {
      dot,
      request,
      wallTime: hybridTime(this.madeAtMs, []),
      clusterMs: 0,
      value,
      expiresAtMs
    }
    return mergeRecords(
      record,
      deltaOf(record, { context: seen.context, writes: beginningFirst(writes) }, write)
    )
  }
}
