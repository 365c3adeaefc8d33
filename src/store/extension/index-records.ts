/**
 * The port for the small key-value store in which a device keeps the indexes of one peer
 * (`indexes/README.md`). A *record* here is one key with its JSON value. IndexedDB, LevelDB and a
 * `Map` in memory each implement it.
 */

export interface RecordChange {
  /**
   * The change is made only if the record `key` has this `value`. A `value` of `undefined` means
   * that the record must be missing. Without `expected`, the change is always made.
   */
  readonly expected?: readonly [key: string, value: string | undefined]
  /** The records whose keys begin with this text are deleted first. */
  readonly clearedPrefix?: string | undefined
  /** Values are JSON data. `undefined` deletes a record. */
  readonly records: readonly (readonly [key: string, value: unknown])[]
}

/** Any failure means that the records can no longer be used. */
export interface IndexRecords {
  /** Reads records as of one moment. */
  read(keys: readonly string[]): Promise<readonly unknown[]>
  /** The keys that begin with `prefix`. */
  keys(prefix: string): Promise<readonly string[]>
  /** An atomic compare-and-swap. Resolves to false if the expectation has failed. */
  write(change: RecordChange): Promise<boolean>
  close(): Promise<void>
}
