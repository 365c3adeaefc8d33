/**
 * One peer's disk: an ordered map from byte strings to byte strings.
 *
 * Every implementation passes the suite in `conformance/storage.ts`. Errors are `StoreError`s:
 * `ERR_IO`, `ERR_QUOTA`, `ERR_STORE_LOCKED`, `ERR_STORE_VERSION`, `ERR_RECORD_CORRUPT`,
 * `ERR_CLOSED`, `ERR_IDB_*`.
 */
import type { Logger } from './logger.ts'

/** One change of a batch. */
export type StorageOperation =
  | {
      readonly type: 'put'
      readonly key: Uint8Array
      readonly value: Uint8Array
      /**
       * A storage keeps some space in *reserve*, for urgent writes while it is full, such as the
       * tombstone of a deleted key. This is the share of that reserve, from 0 to 1, that the whole
       * batch with this put may use. It is 0 for an ordinary write, and 1 for what the peer needs
       * to go on running.
       */
      readonly reserveShare?: number
    }
  | { readonly type: 'delete'; readonly key: Uint8Array }

/** A row of a scan. */
export interface StorageRow {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

/** What to scan: keys that start with `prefix`, in byte order. */
export interface ScanRange {
  readonly prefix: Uint8Array
  /** Inclusive lower bound. */
  readonly from?: Uint8Array
  /** Exclusive lower bound. */
  readonly after?: Uint8Array
  /** Exclusive upper bound. */
  readonly before?: Uint8Array
  /** From the last key to the first. @default false */
  readonly isBackwards?: boolean
  /** Maximum number of rows. @default Infinity */
  readonly limit?: number
}

export interface StorageStatus {
  /** Where the data is, for people: a folder, a database name, "memory". */
  readonly location: string
  /**
   * True when the platform promised to keep the data (always, for a folder; after `persist()` was
   * granted, in a browser).
   */
  readonly persistent: boolean
  /** The bytes of keys and values that count toward `bytesMax`. */
  readonly bytes: number
  /** The limit on `bytes`, or `undefined` for no limit. */
  readonly bytesMax: number | undefined
  /** True when the disk has little more free space than the storage's reserve. */
  readonly isDiskLow?: boolean | undefined
  /**
   * The number of repairs, and of unreadable log sections that were skipped. Above 0, acknowledged
   * rows may be missing: treat the storage as having lost data, not as new. If the process crashes
   * before its first write after opening is durable, the next opening reports the loss again.
   */
  readonly recovered: number
  /**
   * What was wrong with the storage and was repaired when it was opened, as a sentence; `undefined`
   * when nothing was.
   */
  readonly repaired?: string | undefined
}

export interface Storage {
  /**
   * Opens for exclusive use. A second opener gets `ERR_STORE_LOCKED`, a newer format
   * `ERR_STORE_VERSION`, a place with other contents `ERR_CONFIG`; all leave the data untouched.
   * The same object opens again after `close`. If a database of an earlier format has to be rebuilt
   * first, `logger` is told how far that has got.
   */
  open(logger?: Logger): Promise<void>
  /**
   * Waits for writes under way, then closes. Further calls reject with `ERR_CLOSED`. Closing twice
   * is fine.
   */
  close(): Promise<void>
  /**
   * Values of `keys` in their order, `undefined` for absent ones. A row whose checksum fails
   * rejects with `ERR_RECORD_CORRUPT` and `details.key` (Uint8Array).
   */
  read(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>
  /**
   * Applies `batch` whole or not at all; durable when the promise resolves. Concurrent calls share
   * one commit (group commit) but succeed or fail each on their own. The bytes may not be changed
   * until then.
   */
  write(batch: readonly StorageOperation[]): Promise<void>
  /**
   * Rows in the byte order of keys, as they were when each was read; rows may be written and
   * deleted meanwhile. A row whose checksum fails ends the scan with `ERR_RECORD_CORRUPT` and
   * `details.key`: a new scan with `after: details.key` (backwards: `before`) resumes past it.
   */
  scan(range: ScanRange): AsyncIterable<StorageRow>
  /**
   * The same rows as `scan`, as many at a time as were read together. A long list then costs no
   * promise for each row. It may be omitted.
   */
  scanPages?(range: ScanRange): AsyncIterable<readonly StorageRow[]>
  /**
   * Frees the disk space of deleted rows in a range of about `rowsMax` rows after the key `after`
   * (default: from the start). Returns the key to resume from, or `undefined` at the end. Omit it
   * if deleting already frees the space.
   */
  reclaim?(after: Uint8Array | undefined, rowsMax: number): Promise<Uint8Array | undefined>
  /**
   * From now until `close`, frees the space of deleted rows by itself, and calls `reclaimed` after
   * each time. If it is omitted, a peer calls `reclaim` for all rows after it has dropped many keys.
   */
  reclaimInBackground?(reclaimed: () => void): void
  /**
   * Runs `work` while writes may exceed `bytesMax`, as those of a migration must. Omit it where
   * there is no limit, or no earlier data.
   */
  withoutLimit?(work: () => Promise<void>): Promise<void>
  /**
   * True if the storage's files may be a copy, such as a restored backup. Return false only if they
   * are the very files that were closed last. A copy may lack writes that other peers know this
   * peer to have had. It is called after `open`. Omit it if the storage cannot tell.
   */
  mayBeCopy?(): boolean
  /**
   * Asks the platform not to evict the data, and returns its answer. It may ask the user. Omit it
   * where data is always kept.
   */
  persist?(): Promise<boolean>
  /**
   * True where `persist` cannot ask, as in a worker. It then only returns what a page of the site
   * was promised.
   */
  readonly needsPageToPersist?: boolean
  /**
   * Deletes the whole storage; only `close` follows. If it is omitted, the rows are deleted one by
   * one.
   */
  erase?(): Promise<void>
  status(): StorageStatus
}
