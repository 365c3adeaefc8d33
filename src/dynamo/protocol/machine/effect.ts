/**
 * *Effects* describe, as data, the I/O that a *step* of the protocol asks for. A step is one
 * synchronous call of the protocol. The protocol does no I/O itself. The driver in `store/`
 * performs the effects, and later calls `done` or `fail` of a storage effect as a step of its own.
 *
 * A `write` effect lists in `then` the effects that the driver may perform only once the write is
 * durable, such as sending an acknowledgement. So no code acknowledges by accident what is not yet
 * on disk.
 *
 * The file has the types of storage calls, the *outcomes* with which a caller's get or put ends,
 * the events that the protocol reports, and last the union `Effect`.
 */
import type { PeerId, RequestId } from '../../core/identifiers.ts'
import type { StoredRecord, WholeRecord } from '../../core/versions/record.ts'
import type { KeyCopy, Message, PutAnswer } from '../wire/messages.ts'
import type { MoveProgress } from './move-progress.ts'
import type { Misconduct } from './misconduct.ts'

export type BatchOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'delete'; readonly key: Uint8Array }

export interface ScannedRow {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

/** Which rows a scan reads. */
export interface Page {
  readonly prefix: Uint8Array
  readonly after?: Uint8Array | undefined
  readonly from?: Uint8Array | undefined
  readonly before?: Uint8Array | undefined
  readonly isBackwards?: boolean
  readonly limit: number
  /** The page ends with the row at which the values reach this size. @default no bound */
  readonly bytesMax?: number
}

/**
 * How a read has ended. It needed `r` replies from `n` replicas, and `replied` has the peers that
 * answered. The status `quorum` means that the replies were not enough.
 */
export interface QuorumOutcome {
  readonly status: 'ok' | 'quorum' | 'overloaded'
  readonly replied: readonly PeerId[]
  readonly r: number
  readonly n: number
}

export interface GetOutcome extends Omit<QuorumOutcome, 'status'> {
  readonly kind: 'get'
  /**
   * `too-large`: the record exceeds the read limit. `unfinished`: some values came too late. In
   * both cases `record` is partial.
   */
  readonly status: 'ok' | 'quorum' | 'overloaded' | 'too-large' | 'unfinished'
  readonly record: WholeRecord
  /** True when this peer's own replica answered with all of the record. */
  readonly isHere?: boolean
}

/** One page of a range. */
export interface RangeOutcome extends QuorumOutcome {
  readonly kind: 'range'
  /** In order; deletes included, and values that did not fit left out. */
  readonly entries: readonly (KeyCopy & Pick<GetOutcome, 'isHere'>)[]
  /** True when nothing of the range is left. */
  readonly isEnd: boolean
  /** True when only one owner was asked for values, and the others only for their versions. */
  readonly hadDigests: boolean
}

export interface PutOutcome extends PutAnswer {
  readonly kind: 'put'
  /** False when the write certainly did not happen and will not. */
  readonly mayHaveHappened: boolean
  readonly coordinator: PeerId | undefined
  /** True when a durable peer acknowledged. */
  readonly durable: boolean
  readonly request: RequestId
  readonly w: number
}

/**
 * The outcome of a call that has no result. `evict`: an operator's order, such as an eviction or a
 * revocation, was sent to the other members. `import`: an import of records has ended.
 */
export interface EvictOutcome {
  readonly kind: 'evict' | 'import'
}

export type CallOutcome = GetOutcome | RangeOutcome | PutOutcome | EvictOutcome

/** Events for the store and other observers. The protocol itself does not depend on them. */
export type ProtocolEvent =
  | {
      readonly type: 'key-changed'
      readonly key: Uint8Array
      readonly record: StoredRecord
      readonly before: StoredRecord | undefined
    }
  /** This peer's copy is gone; `record` is what it held. */
  | { readonly type: 'key-dropped'; readonly key: Uint8Array; readonly record: StoredRecord }
  /** A followed key or list may have changed. `name` is its `watchName`. */
  | { readonly type: 'watched-changed'; readonly name: string }
  | { readonly type: 'members-changed'; readonly peers: readonly PeerId[] }
  /** Views were exchanged with another member for the first time since the start. */
  | { readonly type: 'members-known' }
  /**
   * This device has met a new cluster of its name. `forgotten` is the number of members of the old
   * cluster that it has dropped.
   */
  | { readonly type: 'cluster-rebuilt'; readonly forgotten: number }
  | { readonly type: 'ring-changed' }
  /** A reachable owner goes on refusing the copies that it is owed. */
  | { readonly type: 'hints-refused'; readonly target: PeerId; readonly count: number }
  | { readonly type: 'revoked'; readonly peer: PeerId }
  /**
   * This client's tickets that were issued up to `atMs` are no longer accepted, as after an
   * operator's order. It needs a new one.
   */
  | { readonly type: 'cut-off'; readonly atMs: number }
  | { readonly type: 'reachability'; readonly peer: PeerId; readonly reachable: boolean }
  /** A reply of this peer is late, so the failure detector checks whether it is alive. */
  | { readonly type: 'reply-overdue'; readonly peer: PeerId }
  | { readonly type: 'hint-stored'; readonly target: PeerId; readonly key: Uint8Array }
  | { readonly type: 'hint-delivered'; readonly target: PeerId; readonly key: Uint8Array }
  | { readonly type: 'repair-sent'; readonly target: PeerId; readonly key: Uint8Array }
  /** This many copies are missing or different at a co-owner, and are handed off to it. */
  | {
      readonly type: 'difference-found'
      readonly peer: PeerId
      readonly partition: number
      readonly copies: number
    }
  /** All owners hold the delete and its grace period is over, so the record is gone here. */
  | { readonly type: 'tombstone-reaped'; readonly key: Uint8Array; readonly record: StoredRecord }
  /**
   * A copy is dropped because it was deleted while this peer was away. That is certain only if
   * `isBuried` is set, which means that a grave covers the copy. `key-dropped` follows.
   */
  | {
      readonly type: 'key-discarded'
      readonly key: Uint8Array
      readonly record: StoredRecord
      readonly isBuried?: true
    }
  /**
   * A copy was kept after a long absence because it may be the last one. Its key may have been
   * deleted meanwhile.
   */
  | { readonly type: 'key-kept'; readonly key: Uint8Array }
  | { readonly type: 'progress'; readonly moves: MoveProgress }
  /** All keys in storage are known. */
  | { readonly type: 'indexed' }
  | { readonly type: 'storage-failed'; readonly code: string }
  /** A stored row cannot be read: it counts as lost. */
  | { readonly type: 'row-damaged'; readonly storageKey: Uint8Array }
  /** The disk has turned out to be an older state of itself, as after a restored snapshot. */
  | { readonly type: 'rolled-back' }
  | { readonly type: 'misconduct'; readonly report: Misconduct }
  /**
   * With `isHeard`, a member has stored that this peer has left. Otherwise members may wait for it
   * until it is evicted.
   */
  | { readonly type: 'left'; readonly isHeard: boolean }
  /** Adds one to the metric of this name. */
  | { readonly type: 'counted'; readonly name: string }

/** The step that takes a result of the storage. */
export type Then<Result> = (result: Result) => void

export type Lane = 'request' | 'bulk'

/** A copy that the replica is about to drop. */
export interface Drop {
  readonly key: Uint8Array
  readonly record: StoredRecord
  /**
   * `spare`: the copy is valid, and is only no longer needed on this peer. `deleted`: the owners
   * have deleted its writes. `maybe-deleted`: they may have done so while this peer was away.
   */
  readonly cause: 'spare' | 'deleted' | 'maybe-deleted'
}

export type Effect =
  | { readonly kind: 'send'; readonly to: PeerId; readonly lane: Lane; readonly message: Message }
  /** Spread to every peer of the cluster, best effort. */
  | { readonly kind: 'broadcast'; readonly bytes: Uint8Array }
  /** Read rows. Absent and damaged ones are `undefined`. */
  | {
      readonly kind: 'read'
      readonly keys: readonly Uint8Array[]
      readonly done: Then<readonly (Uint8Array | undefined)[]>
      readonly fail: Then<StorageFailure>
    }
  | (Page & {
      readonly kind: 'scan'
      readonly done: Then<readonly ScannedRow[]>
      readonly fail: Then<StorageFailure>
    })
  /** Write atomically. `then` is performed once the batch is durable, and never where it failed. */
  | {
      readonly kind: 'write'
      readonly batch: readonly BatchOperation[]
      readonly then?: readonly Effect[]
      readonly done?: () => void
      readonly fail?: Then<StorageFailure>
    }
  /**
   * Announces that the replica is about to drop a copy, so that the store can first save what it
   * still needs of it. The copy stays on the disk until `done` is called.
   */
  | (Drop & { readonly kind: 'keep'; readonly done: () => void })
  /** Answer a caller of this peer. */
  | { readonly kind: 'settle'; readonly call: number; readonly outcome: CallOutcome }
  | { readonly kind: 'disconnect'; readonly peer: PeerId }
  /** Asks the network to connect to these peers, and to stay connected. */
  | {
      readonly kind: 'want'
      readonly peers: readonly { readonly peer: PeerId; readonly addresses: readonly string[] }[]
    }
  | { readonly kind: 'report'; readonly event: ProtocolEvent }

export type StorageFailure = 'full' | 'failed'
