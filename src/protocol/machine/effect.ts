/**
 * What a step wants done. The driver in `store/` does it, and calls `done` or `fail` of a storage effect as a step of its own.
 *
 * A write carries the effects that may leave only after it is durable, so "acknowledge before it is on disk" cannot be
 * written by accident.
 */
import type { Dot } from '../../core/versions/dot.ts'
import type { PeerId, RequestId } from '../../core/identifiers.ts'
import type { StoredRecord, WholeRecord } from '../../core/versions/record.ts'
import type { KeyCopy, Message, PutStatus } from '../wire/messages.ts'
import type { Instant } from './instant.ts'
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

/** How a caller's get ended. */
export interface GetOutcome {
  readonly kind: 'get'
  /** `too-large`: the record has more than a read returns; `unfinished`: not all of its values came in time. Then it is the part that did. */
  readonly status: 'ok' | 'quorum' | 'overloaded' | 'too-large' | 'unfinished'
  readonly record: WholeRecord
  /** True when this peer's own replica answered with all of the record. */
  readonly isHere?: boolean
  readonly replied: readonly PeerId[]
  readonly r: number
  readonly n: number
}

/** How a caller's read of a range ended: one page of it. */
export interface RangeOutcome {
  readonly kind: 'range'
  readonly status: 'ok' | 'quorum'
  /** In order; deletes included, and values that did not fit left out. */
  readonly entries: readonly (KeyCopy & Pick<GetOutcome, 'isHere'>)[]
  /** True when nothing of the range is left. */
  readonly isEnd: boolean
  readonly replied: readonly PeerId[]
  readonly r: number
  readonly n: number
}

/** How a caller's put ended. */
export interface PutOutcome {
  readonly kind: 'put'
  readonly status: PutStatus
  /** False when the write certainly did not happen and will not. */
  readonly mayHaveHappened: boolean
  readonly dot: Dot | undefined
  /** Stamp of the dot's actor (`causal-context.ts`): how late the write is among those of its key. */
  readonly stamp: number
  /** Hybrid time of the write; 0 where the request had been carried out before. */
  readonly wallTime: number
  readonly coordinator: PeerId | undefined
  readonly acknowledged: readonly PeerId[]
  readonly hinted: readonly PeerId[]
  /** True when a durable peer is among those who acknowledged. */
  readonly durable: boolean
  /** Siblings that the coordinator holds after the write. */
  readonly siblings: number
  readonly request: RequestId
  readonly w: number
  readonly n: number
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
export type Then<Result> = (now: Instant, result: Result, effects: Effect[]) => void

export type Effect =
  | { readonly kind: 'send'; readonly to: PeerId; readonly lane: 'request' | 'bulk'; readonly message: Message }
  /** Spread to every peer of the cluster, best effort. */
  | { readonly kind: 'broadcast'; readonly bytes: Uint8Array }
  /** Read rows. Absent and damaged ones are `undefined`. */
  | {
      readonly kind: 'read'
      readonly keys: readonly Uint8Array[]
      readonly done: Then<readonly (Uint8Array | undefined)[]>
      readonly fail: Then<StorageFailure>
    }
  | {
      readonly kind: 'scan'
      readonly prefix: Uint8Array
      readonly after?: Uint8Array | undefined
      readonly from?: Uint8Array | undefined
      readonly before?: Uint8Array | undefined
      readonly isBackwards?: boolean
      readonly limit: number
      /** Stop behind the row with which the values are so many bytes. @default never */
      readonly bytesMax?: number
      readonly done: Then<readonly ScannedRow[]>
      readonly fail: Then<StorageFailure>
    }
  /** Write atomically. `then` is performed once the batch is durable, and never where it failed. */
  | {
      readonly kind: 'write'
      readonly batch: readonly BatchOperation[]
      readonly then?: readonly Effect[]
      readonly done?: (now: Instant, effects: Effect[]) => void
      readonly fail?: Then<StorageFailure>
    }
  /** Answer a caller of this peer. */
  | { readonly kind: 'settle'; readonly call: number; readonly outcome: CallOutcome }
  /** Stay connected to these peers. */
  | { readonly kind: 'want'; readonly peers: readonly { readonly peer: PeerId; readonly addresses: readonly string[] }[] }
  | { readonly kind: 'report'; readonly event: ProtocolEvent }

/** What a caller, a quorum or the membership waits for. */
export function sendRequest(effects: Effect[], to: PeerId, message: Message): void {
  effects.push({ kind: 'send', to, lane: 'request', message })
}

/** What may take its time: the network lets requests pass it. */
export function sendBulk(effects: Effect[], to: PeerId, message: Message): void {
  effects.push({ kind: 'send', to, lane: 'bulk', message })
}

/** Why storage could not do what an effect asked. */
export type StorageFailure = 'full' | 'failed'

/** A part of a peer that has something to do at certain times. */
export interface Timed {
  /** Time passed `deadline()`. */
  wake(now: Instant, effects: Effect[]): void
  /** When `wake` is wanted next, in `Instant.ms`; `Infinity` for never. */
  deadline(): number
}
