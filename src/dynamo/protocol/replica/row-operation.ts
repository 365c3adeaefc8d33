/**
 * The interfaces through which other modules read and change what this peer stores for one key. A
 * key's *row* is its entry in the local storage, which holds its record (the values and their
 * vector clock).
 *
 * A change is a read-modify-write: the caller hands `replica.ts` a {@link RowOperation}, whose
 * `apply` gets the current row and returns the new one. The operations on one key are queued and
 * run in order. So if Ada's and Ben's writes arrive together, the second sees the result of the
 * first, and neither overwrites the other unseen.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { BatchOperation, Effect, StorageFailure } from '../machine/effect.ts'
import type { LocalRow } from '../machine/storage-layout.ts'

export type ReplicaFailure = StorageFailure | 'overloaded'

export type RowWrite = Extract<Effect, { readonly kind: 'write' }>

/** What an operation wants to have written. */
export interface RowChange {
  /** The new row: the same object if unchanged, `undefined` to drop it. */
  readonly row: LocalRow | undefined
  /** Further storage writes that go into the same batch, such as the hints of hinted handoff. */
  readonly operations?: readonly BatchOperation[]
  /** Effects that wait until the batch is durable. */
  readonly then?: readonly Effect[]
  /**
   * True to write the key's row in the Merkle index again, even if `row` is unchanged. That repairs
   * an index row that is wrong.
   */
  readonly isReindexed?: boolean
}

export interface RowOperation {
  /**
   * The peer on whose behalf the operation runs. Each peer may fill only a share of the replica's
   * queue, and the operation counts against that share. It is `undefined` for background work,
   * which limits its own rate.
   */
  readonly from: PeerId | undefined
  /** Memory that the operation holds. @default 0 */
  readonly bytes?: number
  /**
   * Keeps a newly created row in the replica's cache. Normally such a row is dropped from the cache
   * once it is written, so that a stream of new keys does not push out the rows in use.
   * @default false
   */
  readonly staysCached?: boolean
  /**
   * Computes the change from the current row, which is `undefined` if the key is not stored. It
   * returns `'wait'` if it needs something that is not loaded yet, such as the key's graves.
   * `Replica.resume` calls it again later.
   */
  apply(row: LocalRow | undefined): RowChange | 'wait'
  /** Called when the result is durable. */
  settled?(): void
  /** Called when the operation was not carried out, and will not be. */
  fail(failure: ReplicaFailure): void
}

/** A read of a key's last durable row. */
export interface RowReading {
  readonly from: PeerId | undefined
  readonly bytes?: number
  done(row: LocalRow | undefined): void
  fail(failure: ReplicaFailure): void
}
