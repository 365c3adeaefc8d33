/** What can be done to a key's row in a replica: operations take turns, each is told the row as it is then. */
import type { PeerId } from '../../core/identifiers.ts'
import type { BatchOperation, Effect, StorageFailure } from '../machine/effect.ts'
import type { LocalRow } from '../machine/storage-layout.ts'

/** Why an operation could not be carried out. */
export type ReplicaFailure = StorageFailure | 'overloaded'

/** What an operation makes of a row. */
export interface RowChange {
  /** The row after it; the same object when it stays, `undefined` when it is dropped. */
  readonly row: LocalRow | undefined
  /** Further rows to write with it, e.g. hints. */
  readonly operations?: readonly BatchOperation[]
  /** What may leave once all that is durable. */
  readonly then?: readonly Effect[]
  /** The key's index row is written again, though the row stays: what is on disk of it is not what it should be. */
  readonly isReindexed?: boolean
}

/** Something to do with a key's row. */
export interface RowOperation {
  /** Peer on whose behalf it is done: each may have a bounded number waiting. `undefined` for the peer's own upkeep, which bounds itself. */
  readonly from: PeerId | undefined
  /** What it holds in memory. @default as good as nothing */
  readonly bytes?: number
  /** Applies to the row as it is when its turn comes. `'wait'` tries again when `Replica.resume` is called. */
  apply(row: LocalRow | undefined): RowChange | 'wait'
  /** What the operation left is durable. */
  settled?(): void
  /** The operation was not carried out, and will not be. */
  fail(failure: ReplicaFailure): void
}

/** A read of a key's last durable row. */
export interface RowReading {
  readonly from: PeerId | undefined
  readonly bytes?: number
  done(row: LocalRow | undefined): void
  fail(failure: ReplicaFailure): void
}
