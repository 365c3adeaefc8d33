/**
 * What a step wants done. The driver in `store/` does it, and calls `done` or `fail` of a storage effect as a step of its own.
 *
 * A write carries the effects that may leave only after it is durable, so "acknowledge before it is on disk" cannot be
 * written by accident.
 */
import type { PeerId, RequestId } from '../../core/identifiers.ts'
import type { StoredRecord, WholeRecord } from '../../core/versions/record.ts'
import type { KeyCopy, Message, MessageOf } from '../wire/messages.ts'
import type { MoveProgress } from './move-progress.ts'

/** One change of a storage batch. */
export type BatchOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'delete'; readonly key: Uint8Array }

/** A row that a scan found. */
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

/** How the quorum of a read ended. */
export interface QuorumOutcome {
  readonly status: 'ok' | 'quorum' | 'overloaded'
  readonly replied: readonly PeerId[]
  readonly r: number
  readonly n: number
}

/** How a caller's get ended. */
export interface GetOutcome extends Omit<QuorumOutcome, 'status'> {
  readonly kind: 'get'
  /** `too-large`: the record has more than a read returns; `unfinished`: not all of its values came in time. Then it is the part that did. */
  readonly status: 'ok' | 'quorum' | 'overloaded' | 'too-large' | 'unfinished'
  readonly record: WholeRecord
  /** True when this peer's own replica answered with all of the record. */
  readonly isHere?: boolean
}

/** How a caller's read of a range ended: one page of it. */
export interface RangeOutcome extends QuorumOutcome {
  readonly kind: 'range'
  /** In order; deletes included, and values that did not fit left out. */
  readonly entries: readonly (KeyCopy & Pick<GetOutcome, 'isHere'>)[]
  /** True when nothing of the range is left. */
  readonly isEnd: boolean
}

/** How a caller's put ended. */
export interface PutOutcome extends Omit<MessageOf<'put-result'>, 'type' | 'id'> {
  readonly kind: 'put'
  /** False when the write certainly did not happen and will not. */
  readonly mayHaveHappened: boolean
  readonly coordinator: PeerId | undefined
  /** True when a durable peer is among those who acknowledged. */
  readonly durable: boolean
  readonly request: RequestId
  readonly w: number
}

/** An eviction was kept and told to the others. */
export interface EvictOutcome {
  readonly kind: 'evict'
}

/** How a call ended. */
export type CallOutcome = GetOutcome | RangeOutcome | PutOutcome | EvictOutcome

/** News for whoever watches the peer; nothing depends on it. */
export type ProtocolEvent =
  | { readonly type: 'key-changed'; readonly key: Uint8Array; readonly record: StoredRecord }
  /** This peer's copy is gone; `record` is what it held. */
  | { readonly type: 'key-dropped'; readonly key: Uint8Array; readonly record: StoredRecord }
  /** Others have something new of a key that is followed. */
  | { readonly type: 'key-news'; readonly key: Uint8Array }
  | { readonly type: 'members-changed'; readonly peers: readonly PeerId[] }
  /** Views were exchanged with another member for the first time since the start. */
  | { readonly type: 'members-known' }
  | { readonly type: 'ring-changed' }
  | { readonly type: 'reachability'; readonly peer: PeerId; readonly reachable: boolean }
  /** A reply did not come in time: the peer is asked whether it is there. */
  | { readonly type: 'reply-overdue'; readonly peer: PeerId }
  | { readonly type: 'hint-stored'; readonly target: PeerId; readonly key: Uint8Array }
  | { readonly type: 'hint-delivered'; readonly target: PeerId; readonly key: Uint8Array }
  | { readonly type: 'repair-sent'; readonly target: PeerId; readonly key: Uint8Array }
  /** A co-owner lacks so many copies of a partition, or has them otherwise: it is given them. */
  | { readonly type: 'difference-found'; readonly peer: PeerId; readonly partition: number; readonly copies: number }
  /** Every owner has deleted the key for longer than the grace: nothing is left of it here. */
  | { readonly type: 'tombstone-reaped'; readonly key: Uint8Array; readonly record: StoredRecord }
  /** A copy went because deletes may have been forgotten while this peer was away. */
  | { readonly type: 'key-discarded'; readonly key: Uint8Array; readonly record: StoredRecord }
  /** A copy that may be the last was kept by a peer back from a long absence, though it may have been deleted meanwhile. */
  | { readonly type: 'key-kept'; readonly key: Uint8Array }
  /** Copies move because the ring changed: how far that has come. */
  | { readonly type: 'progress'; readonly moves: MoveProgress }
  /** All keys in storage are known. */
  | { readonly type: 'indexed' }
  | { readonly type: 'storage-failed'; readonly code: string }
  /** A stored row cannot be read: it counts as lost. */
  | { readonly type: 'row-damaged'; readonly storageKey: Uint8Array }
  | { readonly type: 'rolled-back' }
  /** This peer has left. Where `isHeard`, a member of the ring would remember that; otherwise some may wait for it until it is evicted. */
  | { readonly type: 'left'; readonly isHeard: boolean }
  | { readonly type: 'counted'; readonly name: string }

/** The step that takes a result of the storage. */
export type Then<Result> = (result: Result) => void

export type Lane = 'request' | 'bulk'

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
  | (Page & { readonly kind: 'scan'; readonly done: Then<readonly ScannedRow[]>; readonly fail: Then<StorageFailure> })
  /** Write atomically. `then` is performed once the batch is durable, and never where it failed. */
  | {
      readonly kind: 'write'
      readonly batch: readonly BatchOperation[]
      readonly then?: readonly Effect[]
      readonly done?: () => void
      readonly fail?: Then<StorageFailure>
    }
  /** Answer a caller of this peer. */
  | { readonly kind: 'settle'; readonly call: number; readonly outcome: CallOutcome }
  /** Stay connected to these peers. */
  | { readonly kind: 'want'; readonly peers: readonly { readonly peer: PeerId; readonly addresses: readonly string[] }[] }
  | { readonly kind: 'report'; readonly event: ProtocolEvent }

/** Why storage could not do what an effect asked. */
export type StorageFailure = 'full' | 'failed'
