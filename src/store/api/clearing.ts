/** Deleting a whole list or collection. */
import type { Source, WriteOptions } from './requests.ts'

/** The timeout and the quorum apply to each of the reads and deletes that it takes. */
export interface ClearOptions extends Pick<
  WriteOptions,
  'w' | 'timeoutMs' | 'retryOnOverload' | 'signal'
> {
  /**
   * Is called after each page of items, with the number that are deleted so far. A list's length is
   * not known before its end. After an abort by `signal`, those items stay deleted.
   */
  readonly onProgress?: ((deleted: number) => void) | undefined
}

export interface ClearCollectionOptions extends ClearOptions {
  /**
   * Scopes to clear too, as `in` names them. A collection does not know which scopes it has.
   * @default none
   */
  readonly groups?: readonly string[] | undefined
}

export interface ClearResult {
  /** The number of items that were deleted. */
  readonly deleted: number
  /**
   * `'kept'` if the owners did not answer, and the device has deleted the items of its own whole
   * copy. With only a part of the list, the call rejects with `ERR_NOT_KNOWN_YET`.
   */
  readonly from: Source
}
