/**
 * The state machine of an outbox entry: its stages, and the fields that it has at each. The
 * *outbox* is a device's queue of its own writes, and an *entry* is one of those writes.
 * `README.md` has the diagram.
 *
 * Usually an entry is `waiting` until a peer acknowledges it, and is then `delivered`. From then on
 * it has a `Receipt`. The device shows the write on top of the *confirmed state*, which is what the
 * key's owners have answered, and keeps it for a while in case they lose it.
 *
 * A *row* is an entry's stored form (`entry-row.ts`). A *direct* write is one that is sent without
 * waiting in the outbox, as a server's writes are.
 *
 * The states are classes and not object literals, because V8 may decide to allocate a literal in
 * the old generation for good. Most states live for milliseconds, and would then last until a full
 * garbage collection (see `dynamo/core/containers/in-flight-map.ts`).
 */
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { movedReasons } from '../../../dynamo/core/move-refusals.ts'
import { emptyContext, type CausalContext } from '../../../dynamo/core/versions/causal-context.ts'
import type { Dot } from '../../../dynamo/core/versions/dot.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'

export type EntryState = New | Draft | Waiting | Held | Delivered | Refused | Withdrawn
export type Stage = EntryState['stage']

/** The stages that can follow each stage. `Entries.move` asserts that no other does. */
export const nextStages: Readonly<Record<Stage, readonly Stage[]>> = {
  // A direct write goes past the outbox, and enters it only with its acknowledgement.
  new: ['draft', 'waiting', 'held', 'delivered'],
  draft: ['waiting'],
  waiting: ['held', 'delivered', 'refused', 'withdrawn'],
  // An acknowledged write waits again if a read shows that the owners have lost it.
  held: ['delivered', 'waiting'],
  delivered: ['waiting'],
  // A refused write is refused anew if its redirect fails (`moved-writes.ts`).
  refused: ['waiting', 'refused'],
  // The disk was full, and the call failed while an attempt was under way. That attempt succeeded.
  withdrawn: ['held', 'delivered']
}

/** The stages of the entries that are in the outbox. A row stores the index in this list. */
export const storedStages = ['waiting', 'held', 'delivered', 'refused'] as const
export type StoredStage = (typeof storedStages)[number]

export function isStoredStage(stage: Stage): stage is StoredStage {
  return stage !== 'new' && stage !== 'draft' && stage !== 'withdrawn'
}

/** The answers of owners that trying again does not change. */
export const refusalReasons = [
  'forbidden',
  'max-keys',
  'too-many-siblings',
  'list-full',
  'rejected'
] as const
export type RefusalReason = (typeof refusalReasons)[number]

/** The entry has just been made, and is not in the outbox yet. */
interface New {
  readonly stage: 'new'
}

/**
 * The entry is a provisional form of a write that must read the key first. For example, a delete
 * replaces what the owners have, so it waits for their answer. If that is slow, a draft is made
 * from the local view and stored, so that the edit survives if the page closes meanwhile. The real
 * write then takes the draft's place.
 *
 * The outbox neither shows nor sends a draft. Its row says `waiting`, so if this run ends first,
 * the next one sends it like any offline write.
 */
interface Draft {
  readonly stage: 'draft'
}

/** The entry's call has failed, and the entry has left the outbox. */
interface Withdrawn {
  readonly stage: 'withdrawn'
}

export const asNew: New = { stage: 'new' }
export const asDraft: Draft = { stage: 'draft' }
export const asWithdrawn: Withdrawn = { stage: 'withdrawn' }

/** No peer has acknowledged the write. It is shown, and is queued for sending. */
export class Waiting {
  readonly stage = 'waiting'
  /**
   * True if the application relies on the write being sent, because its call has resolved or has
   * stopped waiting. A failure can then no longer be reported by rejecting the call.
   */
  isAccepted: boolean
  /**
   * The write's dot, if a read or a feed has shown the write before its acknowledgement arrived.
   * Say that a feed shows Ada's write, and then Ben's, which supersedes it. The feed no longer
   * names her write, but her entry is still waiting. Only this dot tells her device that her write
   * is superseded, and must not be shown beside Ben's value.
   */
  echo: Dot | undefined
  /** True if the write had been acknowledged, and a read then showed that the owners lack it. */
  isResend = false
  /**
   * True if the next edit of the key may continue this entry's *series*. Say that Ada, offline,
   * sets a key to 1, 2 and 3. Each edit's entry replaces the one before, and takes a higher number
   * in one series. If a backup of her device later sends 2, the owners ignore it for its lower
   * number (`continueSeries` in `entry.ts`).
   *
   * A series must not fork, or the owners could ignore a real edit. So an entry can have only one
   * successor, and only in the run that made the entry.
   */
  isEndOfSeries = false
  /**
   * True while the entry belongs to a batch of writes that is still being stored. It is not sent
   * meanwhile: if the commit fails, the whole batch fails, so no owner may have a part of it.
   */
  awaitsCommit = false
  /**
   * How often the write was *rebased*. If the owners' validation rejects a write, the entry does
   * not become `refused` at once. The device first tries again, usually with only its user's own
   * change applied to the owners' value (`rebasing.ts`). This count limits those tries. The app's
   * `retry()` of a refused write resets it.
   */
  rebases = 0
  /** The owners' context when the write was last rebased. */
  lastRead: CausalContext = emptyContext
  /**
   * True if the owners have rejected the write, and it only removes something that they no longer
   * have. Say that Ben ticks a box, and the servers are then restored from a backup that lacks his
   * tick. He unticks the box, and the owners reject that write. Usually the later edits that build
   * on a refused write are refused with it. But Ben's later edits do not need this removal, so they
   * stay in the queue.
   */
  onlyRemovesLost = false

  constructor(isAccepted: boolean) {
    this.isAccepted = isAccepted
  }
}

/** Peers have acknowledged the write, but none that is durable, although the cluster has one. */
export class Held {
  readonly stage = 'held'
  readonly receipt: Receipt

  constructor(receipt: Receipt) {
    this.receipt = receipt
  }
}

/** The write is as safe as the cluster can make it. */
export class Delivered {
  readonly stage = 'delivered'
  readonly receipt: Receipt
  /**
   * True if the write was last shown on top of a confirmed state that lacks it, as when its cached
   * copy was evicted. This entry is then all that the screen has of the write.
   */
  isShownWithoutCopy = false

  constructor(receipt: Receipt) {
    this.receipt = receipt
  }
}

/** The owners will not take the write. It is not shown, and waits for `retry()` or `discard()`. */
export class Refused {
  readonly stage = 'refused'
  readonly reason: RefusalReason
  /** The state that the entry had, and to which a retry takes it back. */
  readonly before: Waiting
  /** The validation error of a `rejected` write, in UTF-8. */
  readonly validationError: Uint8Array | undefined
  /**
   * True while the device takes a write that has missed a move to the entry's new key
   * (`moved-writes.ts`). To the app, such a write is unsent, and not refused.
   */
  readonly isRedirected: boolean

  constructor(
    reason: RefusalReason,
    before: Waiting,
    validationError?: Uint8Array,
    isRedirected = saysMoved(validationError)
  ) {
    this.isRedirected = isRedirected
    this.validationError = validationError
    this.reason = reason
    this.before = before
  }
}

/** True for the reason with which a server asks a device to redirect its write. */
export const saysMoved = (reason: Uint8Array | undefined): boolean =>
  reason !== undefined && decodeUtf8(reason) === movedReasons.redirect

/**
 * The place of a write in its key's history, as a coordinator assigns it. `stamp` is a logical
 * clock of the key, which only decides which entries a vector clock drops first when it is
 * truncated. `wallTime` is the write's hybrid time.
 */
export interface Version {
  readonly dot: Dot
  readonly stamp: number
  readonly wallTime: number
}

/** The acknowledgement of a write, and what has been learned of the write since. */
export class Receipt implements Dot, Version {
  readonly actor: Dot['actor']
  readonly counter: number
  readonly stamp: number
  readonly wallTime: number

  // When the acknowledgement arrived, by each of three clocks (`retention.ts`).
  wallMs = 0
  clusterMs = 0
  /** For a receipt of an earlier run, this is long ago. */
  monotonicMs = Number.NEGATIVE_INFINITY
  /**
   * The protocol's count of this peer's long absences at that time. If the count has risen since,
   * the write may be old although little monotonic time has passed.
   */
  absences = 0

  /**
   * True if this device keeps the write on its disk, to send it again should the owners lose it.
   * Any other delivered write is remembered briefly, and in memory only.
   */
  isRetained = true
  /** True if a server was among those who acknowledged the write, in this run. */
  isFromServer = false

  // A *repetition* is an attempt to send a write that the owners know already. They acknowledge it
  // without writing anything, and their answer does not say what the key has now.

  /** True from the acknowledgement of a repetition until a read shows what became of the write. */
  isUnreadRepetition = false
  /**
   * True if the receipt's dot may belong to another attempt of the same update. Say that Ada
   * repeats an update under its request id. Her function now sees another value, and returns other
   * bytes. The owners keep the first attempt, and answer with its dot. If her next edit covered
   * that dot, it would replace bytes that she has never seen. So the next edit supersedes this
   * entry only by its stored request id, which ends in a checksum of this attempt's bytes.
   */
  mayBeOfOtherAttempt = false
  /**
   * The owners' record, as it was read after the app had retried a write that the owners had
   * already. The device shows this record in place of the write, because only the owners know what
   * the first attempt has superseded. Set it by `Entries.setReadBack`.
   */
  readBack: WholeRecord | undefined
  /** True if this acknowledges a resend (`Waiting.isResend`), until a read has found the write. */
  isUnreadResend = false
  /** The entry's `Waiting.echo` from before the acknowledgement, in case it must be sent again. */
  earlierEcho: Dot | undefined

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
