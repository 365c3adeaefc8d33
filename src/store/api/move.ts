/** The public types of `moveEntry` and `moveInBatch`. */
import type { BatchCollection, BatchResult } from './batch.ts'

/** Where an entry moves, and what changes on the way. It needs `to`, `newId` or both. */
export interface MoveOptions<Value, Moved = Value> {
  /** Another group or collection of the same peer. @default the list that has the entry */
  readonly to?: BatchCollection<Moved> | undefined
  /** The entry's id at its destination. @default the id that it has */
  readonly newId?: string | undefined
  /**
   * Makes the value for the destination, and is called once. A destination with other fields needs
   * it. If it returns `undefined`, the entry stays where it is.
   * @default the value stays the same
   */
  readonly change?: ((value: NoInfer<Value>) => NoInfer<Moved> | undefined) | undefined
  /**
   * When the moved entry expires, in milliseconds since 1970, or `Infinity` for never.
   * @default it keeps its expiry
   */
  readonly expiresAt?: number | undefined
}

export interface MoveResult extends BatchResult {
  /** False if there was no such entry, or `change` returned `undefined`. Nothing was written then. */
  readonly isMoved: boolean
}
