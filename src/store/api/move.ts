/** The public types of `moveEntry` and `moveInBatch`. */
import type { BatchCollection, BatchResult } from './batch.ts'

/** Where an entry moves, and what changes on the way. It needs `to`, `newId` or both. */
export interface MoveOptions<Value, Moved = Value> {
  /**
   * Another list or collection of the same peer. Both collections must have a data type, or both a
   * codec. With a model, the destination must have each stored field, or name it in `dropped`. The
   * entry is first upgraded to the `version` of its own collection, and then gets the `version` of
   * the destination. But if a newer release of your app has already upgraded the entry further, it
   * keeps that higher version. Its move then fails with `ERR_VALUE_TYPE`, unless the destination's
   * `version` equals the source's or the entry's. So raise the versions of both collections
   * together.
   * @default the list that has the entry
   */
  readonly to?: BatchCollection<Moved> | undefined
  /** The entry's id at its destination. @default the id that it has */
  readonly newId?: string | undefined
  /**
   * Makes the value for the destination, and is called once. A destination with other fields needs
   * it. If it returns `undefined`, the entry stays where it is. Add or omit fields, but do not nest
   * or rename them: a counter under another name is a new counter.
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
