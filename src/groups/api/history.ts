/**
 * The public types of `dynamesh/groups/history`. A *record* says who has changed an entry, when,
 * and from what to what, and is signed by that person. It has nothing to do with a replica's record
 * of a key. A *line* is a record as the app reads it, after its signature was verified. The *bin*
 * has the line of the last delete of each entry that is still deleted.
 */
import type { DataTypeCollection, Known } from '../../store/api/collections.ts'
import type { Live } from '../../store/support/live.ts'

/** Options of `groups.history.keep`. */
export interface KeepHistoryOptions {
  /** How long a record and its files are kept, in milliseconds, or `Infinity`. A record also ends with its entry's expiry. @default 365 days */
  readonly keepMs?: number | undefined
}

/** What the option `history` adds to `openGroups`, as `groups.history`. */
export interface GroupHistoryCalls {
  /**
   * Returns the collection with a history: its `put`, `update` and `delete` leave signed records,
   * also in a batch, and so do `moveEntry`, `resolveConflicts`, `acceptEdits` and `clear`. The
   * collection needs a data type (`of`), and a peer of `groups.open`. The call is cheap, so a
   * component may call it in each render. Throws `ERR_OPTIONS`.
   *
   * When a write resolves, its record is stored too. Typing in one field leaves one record, after a
   * pause of two seconds or when the page is hidden. A write that changes nothing leaves no record.
   * Neither does a write to the plain collection in place of the one that `keep` returns. Each list
   * that `in` returns has a history of its own.
   *
   * What a record needs is stored in the commit of its change. If the page closes before it has
   * signed the record, the next page that keeps the list does so.
   *
   * @example const kept = groups.history.keep(items, { keepMs: 90 * 86_400_000 })
   */
  keep<Value>(
    collection: DataTypeCollection<Value>,
    options?: KeepHistoryOptions
  ): CollectionWithHistory<Value>
}

/** A collection whose writes leave signed records. */
export interface CollectionWithHistory<Value> extends Omit<DataTypeCollection<Value>, 'in'> {
  /** The history of this list. Each list of `in` has its own. */
  readonly history: SignedHistory<Value>
  /**
   * Returns a separate list of the same type, with a history of its own.
   *
   * @example const groceries = groups.history.keep(items).in('groceries')
   */
  in(group: string): CollectionWithHistory<Value>
}

/** One change of an entry, or one burst of typing. */
export interface SignedLine<Value = unknown> {
  /** Unique among the records. */
  readonly id: string
  /** The id of the entry. */
  readonly entry: string
  /** What has happened to the entry. `'restored'` says that it has come back from the bin. */
  readonly type: 'added' | 'edited' | 'deleted' | 'restored' | 'moved'
  /** A move has a line at both places. The one at its destination says where the entry was. */
  readonly from?: { readonly list: string; readonly id: string }
  /** The line at the source of a move says where the entry has gone. */
  readonly to?: { readonly list: string; readonly id: string }
  /** True if `user` is an owner who has accepted this change of a removed person. */
  readonly isAccepted?: true
  /** The id of the person who has signed the record, for `personOf`. */
  readonly user: string
  /** When it was made, by the signer's clock, in milliseconds since 1970. */
  readonly at: number
  /** The fields that have changed. It is empty for a value without fields, such as a text. */
  readonly fields: readonly string[]
  /** Those fields as they were, or the whole value if it has none. A new entry has `undefined`. */
  readonly before: Partial<Value> | undefined
  /** The same after the change. A deleted entry has `undefined`. */
  readonly after: Partial<Value> | undefined
  /**
   * True if `before` and `after` are left out, so that the line cannot be restored. That is so if
   * the values do not fit this page's data type, as with an edit from before an `upgrade`, or if an
   * earlier record that a long text builds on has not arrived, or was erased.
   */
  readonly lacksValues?: true
}

/** Options for reading the bin. */
export interface BinOptions {
  /** How many of the newest lines are read, up to 10,000. @default 100 */
  readonly limit?: number | undefined
}

/** Options for reading lines. */
export interface LinesOptions extends BinOptions {
  /** The id of one entry, also of a deleted one. @default all entries of the list */
  readonly entry?: string | undefined
}

/** The lines of a history or of a bin, as a live value has them. */
export interface LiveLines<Value = unknown> extends Known {
  /** The newest line comes first. */
  readonly lines: readonly SignedLine<Value>[]
}

/** The unconfirmed fields of an entry, as a live value has them. */
export interface LiveUnconfirmed extends Known {
  /** See {@link SignedHistory.unconfirmed}. */
  readonly fields: readonly string[]
}

/** The history of one list. It is read from this device's replica, so it works offline. */
export interface SignedHistory<Value> {
  /**
   * Reads the lines of the list or of one entry, newest first.
   *
   * @example const [newest] = await groups.history.keep(items).history.lines({ entry: 'milk' })
   */
  lines(options?: LinesOptions): Promise<readonly SignedLine<Value>[]>
  /**
   * Returns `lines` as a live value.
   *
   * @example groups.history.keep(items).history.live({ limit: 20 }).subscribe(({ lines }) => render(lines))
   */
  live(options?: LinesOptions): Live<LiveLines<Value>>
  /**
   * Reads the last delete of each entry that is deleted now, newest first. Without the option
   * `limit`, it reads the newest 100.
   *
   * @example const deleted = await groups.history.keep(items).history.bin()
   */
  bin(options?: BinOptions): Promise<readonly SignedLine<Value>[]>
  /**
   * Returns `bin` as a live value.
   *
   * @example groups.history.keep(items).history.liveBin().subscribe(({ lines }) => render(lines))
   */
  liveBin(options?: BinOptions): Live<LiveLines<Value>>
  /**
   * Undoes the change of a line: it sets the edited fields back, brings a deleted entry back, or
   * deletes an added entry. The restore has a line of its own. If Ada and Ben both restore the same
   * line, it takes effect only once. A deleted entry comes back upgraded, and with its expiry. A
   * field goes back as a whole, so later edits of it are undone too, also in a counter, a set or a
   * map.
   *
   * It resolves to false if there is nothing to undo. It fails like a write. It also fails with
   * `ERR_CONFLICT` if the line lacks its values, if it is of another list or was erased, if its
   * record or its deleted entry has expired, if it is the line of a move, or that of an edit whose
   * entry has been deleted or moved since.
   *
   * @example const { history: past } = groups.history.keep(items); for (const line of await past.bin({ limit: 3 })) await past.restore(line)
   */
  restore(line: SignedLine<Value>): Promise<boolean>
  /**
   * Erases the past of an entry for everybody: all its lines, also those from before its moves, and
   * its place in the bin. The entry itself stays as it is. There is no undo.
   *
   * It works offline and in a full mailbox. It does not reach the records of a friend that this
   * device has not received, or a backup. It fails with `ERR_NOT_KNOWN_YET` before the first sync,
   * and with `ERR_RECORD_CORRUPT` after erasing an unreadable record.
   *
   * Each device that learns of an erasure deletes all stored indexes of the group, and builds each
   * anew when it next needs it.
   *
   * @example await groups.history.keep(items).history.erase('milk')
   */
  erase(id: string): Promise<void>
  /**
   * Calls `erase` for each entry in the bin, also beyond the `limit` of `bin`. It fails with
   * `ERR_OPTIONS` if it gets an argument, and with `ERR_RECORD_CORRUPT` if it has erased unreadable
   * records, or has left some that may be of the bin.
   *
   * @example await groups.history.keep(items).history.emptyBin()
   */
  emptyBin(): Promise<void>
  /**
   * Names the fields of an entry whose present value no signed record has set, or one has replaced
   * since. A value without fields has the one name `''`. Such a field is no proof of tampering: its
   * value may be a merge of two people's edits, an edit may have won over the entry's delete or
   * followed its move, or the record may have expired or been erased.
   *
   * @example const fields = await groups.history.keep(items).history.unconfirmed('milk')
   */
  unconfirmed(id: string): Promise<readonly string[]>
  /**
   * Returns `unconfirmed` as a live value.
   *
   * @example groups.history.keep(items).history.liveUnconfirmed('milk').subscribe(({ fields }) => render(fields))
   */
  liveUnconfirmed(id: string): Live<LiveUnconfirmed>
}
