/** The calls that take data out of a peer, bring it back, and delete it. */

/**
 * The bytes of a backup, in chunks of any size. A `File` is a `Blob`, and a stream of Node.js is an
 * async iterable.
 */
export type BackupSource = Uint8Array | Blob | Iterable<Uint8Array> | AsyncIterable<Uint8Array>

export interface ImportOptions {
  /**
   * What to do with stale copies. A copy is stale if its backup is nearly as old as
   * `tombstoneGraceMs`, or if it is a cached copy of a value that old. Its value may have been
   * deleted since, and the owners may have dropped the delete's tombstone. All that then remains of
   * the delete is a small record, its grave. By default, the latest half a million deletes have
   * one.
   *
   * - `'merge'` imports stale copies. A deleted value stays deleted if a member or a mailbox still
   *   has its grave. Use it for the backup of a group.
   * - `'restore'` imports them, and also brings such deleted values back.
   * - `'skip'` leaves them out.
   *
   * Writes that the exporting peer had not delivered are never left out.
   * @default an old backup is refused, and stale cached copies are skipped
   */
  readonly stale?: 'merge' | 'restore' | 'skip' | undefined
  /** Ends the import early. What was merged until then stays. */
  readonly signal?: AbortSignal | undefined
}

export interface ImportResult {
  /** Copies that were merged. */
  readonly copies: number
  /** Stale copies that were left out. */
  readonly skipped: number
}

export interface BackupProgress {
  readonly direction: 'export' | 'import'
  readonly copiesDone: number
  /** An estimate until the last event, in which it equals `copiesDone`. */
  readonly copies: number
  /**
   * In the last event of a device's export: how many copies it has left out because they have
   * expired by its clock. It is missing if there are none.
   */
  readonly expired?: number
}

export interface ForgetOptions {
  /**
   * Milliseconds to wait for the delivery of unsent work. Without this option, the wait lasts while
   * the delivery makes progress. Batches of writes that begin after `forget` was called can prolong
   * it by about a minute at most.
   * @default until nothing has been delivered for the peer's `timeoutMs`
   */
  readonly timeoutMs?: number | undefined
  /**
   * If true, work that is still unsent after the wait is deleted too, and so is lost.
   * @default false
   */
  readonly force?: boolean | undefined
  /**
   * If true, the call delivers unsent work, counts what is left, and rejects if a real sign-out
   * would. It deletes nothing.
   * @default false
   */
  readonly checkOnly?: boolean | undefined
}

export interface ForgetResult {
  /** Keys, actions and files that may have been only on this device. 0 without `force`. */
  readonly givenUp: number
}

export interface ExportOptions {
  /**
   * Accepts a backup that lacks something, such as that of a newcomer who wants to save her own
   * edits.
   * @default false
   */
  readonly allowIncomplete?: boolean | undefined
}

export interface DeviceCalls {
  /**
   * Streams a backup of what this peer holds: replicas, deletes, unsent writes and cached copies.
   * It has no key pair, secret or ticket, and is not encrypted. The peer keeps serving, so each key
   * is saved as it is when it is read. A device leaves out expired copies, unless its date has just
   * jumped ahead. If such an expired value had replaced an older one, an import does
   * not bring the older value back. The other copies keep their expiry. Emits `backup:progress`.
   *
   * A client cannot import, so give its file to `dynamesh restore`, which also runs its unsent
   * actions. The backup has no files, so an unsent photo, and the actions that wait for it, arrive
   * only from the device itself.
   *
   * @throws StoreError `ERR_IO`, `ERR_RECORD_CORRUPT` when a copy cannot be read; `ERR_CLOSED`;
   * `ERR_BACKUP_INCOMPLETE` on a newcomer to a group who has not yet received all its data
   *
   * @example for await (const chunk of peer.export()) console.log(chunk.length)
   */
  export(options?: ExportOptions): AsyncIterable<Uint8Array<ArrayBuffer>>
  /**
   * Merges a backup into the cluster. Later writes stay, and a second import changes nothing. A
   * backup needs the option `stale` if it is older than 7/8 of `tombstoneGraceMs`, which is 21
   * hours by default. Later deletes stay too, except with `stale: 'restore'`, which undoes those
   * that are older than about a day. Each block is checked before it is used. Resolves when all
   * copies are on this peer's disk or with their owners. Emits `backup:progress`.
   *
   * @throws StoreError `ERR_BACKUP_CORRUPT` (the blocks before the damage are merged),
   * `ERR_BACKUP_STALE`, `ERR_STORE_CLUSTER` for a backup of another cluster, `ERR_FORBIDDEN` with a
   * client's ticket, `ERR_QUOTA`, `ERR_MAX_KEYS`, `ERR_HINTS_FULL`, `ERR_IO`, `ERR_ABORTED`
   *
   * @example await peer.import(await (await fetch('/shop.backup')).blob(), { stale: 'merge' })
   */
  import(backup: BackupSource, options?: ImportOptions): Promise<ImportResult>
  /**
   * For a sign-out: delivers unsent work, leaves the cluster, stops, and deletes this peer's data,
   * its key pair and its files. It ends the peer in all tabs that share it, and does the same for
   * the databases of closed tabs. With nothing unsent it works offline, too.
   *
   * End the login afterwards, because the delivery needs it. Actions and files count as work if any
   * tab has opened them, with `actionsOf` or with the option `peer` of `openFiles`.
   *
   * A tab with unsent work that has not answered for two seconds makes the call fail too, with
   * `details.silentTabs` as 1.
   *
   * In a group, the call fails while no other member is online, because this device's copy may be
   * the last. A copy in a mailbox does not count, since a relay may lose or expire it.
   * `groups.forget` has no such rule.
   *
   * @throws StoreError `ERR_UNSENT_WRITES`: nothing is deleted, and the peer keeps running.
   * `details.total` and `details.keys` both count all unsent work, and `details.refused` counts the
   * part that was refused. `details.writes`, `actions`, `files` and `documents` count it by kind,
   * and are missing for a kind that has none
   *
   * @example await peer.forget({ force: true })
   */
  forget(options?: ForgetOptions): Promise<ForgetResult>
}

/** Options of `stop`. They matter only for a peer with `storage: 'memory'`, and for a script. */
export interface StopOptions {
  /** Stops at once, and gives up the writes that are unsent or refused. @default false */
  readonly discard?: boolean | undefined
  /**
   * How long to wait for unsent writes.
   * @default as long as they keep arriving, and then the peer's `timeoutMs`. In a group it is 30
   * seconds while a member or a mailbox is taking them
   */
  readonly timeoutMs?: number | undefined
  /** Ends the wait. The peer stops, and the call rejects if writes are left. */
  readonly signal?: AbortSignal | undefined
}
