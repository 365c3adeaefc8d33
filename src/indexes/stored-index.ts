/**
 * The stored part of an index: the rows that a list's change *feed* has brought, with the feed's
 * cursor, so that the next visit goes on from there. A *row* is a key with its entry's id, as one
 * sortable text (`key-order.ts`).
 *
 * When Ben renames "apples" to "pears", the feed brings only the new value, and the row for
 * "apples" must still be found and removed. So each entry also has a *listing*, a row that names
 * all its other rows, as a reverse index does.
 *
 * An entry's rows are not stored if the entry is unreadable, or if something in it will expire and
 * so change its rows. The entry gets a *reread* row in their place, which makes each visit read it
 * again. Listings and reread rows begin with letters that make them sort after the rows of all keys
 * (`README.md`).
 *
 * The class has no lock, so the caller must await each call before it makes the next.
 */
import type { ListChanges } from '../store/api/changes.ts'
import type { IndexRecords } from '../store/extension/index-records.ts'
import { mustBeReread, type EntryRows } from './entry-rows.ts'
import { encodeKey, endOfPart, type Span } from './key-order.ts'
import { SortedRows, type MaybeYield } from './sorted-rows.ts'

/** Begins the row of an entry that each visit reads again. Its id follows. */
const rereadMark = 'g'
/** Begins the row that lists all rows of an entry, so that a change can remove them. */
const listingMark = 'h'

interface FeedState {
  readonly cursor: string | undefined
  /**
   * False from a *reset*, with which the feed sends the whole list anew, until it has caught up.
   */
  readonly isWhole: boolean
  /** How many entries the last build has been through. */
  readonly entries: number
  /**
   * The highest entry id since the reset, in the form that `listingOf` gives. An entry with a
   * higher id is new to the index, so it has no old rows to look up. After a reset the feed sends
   * the entries in order, so this saves nearly all lookups while the index is built.
   */
  readonly lastListing: string
}

const unbuilt: FeedState = { cursor: undefined, isWhole: false, entries: 0, lastListing: '' }

const listingOf = (id: string): string => listingMark + encodeKey([id])

export class StoredIndex extends SortedRows<FeedState> {
  /** From `distrust` until the feed has caught up: the listings of the entries that it has brought. */
  #checked: Set<string> | undefined

  constructor(records: IndexRecords, prefix: string) {
    super(records, prefix, unbuilt)
  }

  /** True while some rows may be those of another function. */
  get isBeingChecked(): boolean {
    return this.#checked !== undefined
  }

  /** True if the stored rows of this entry are known to be those of the index's own function. */
  isChecked(id: string): boolean {
    return this.#checked?.has(listingOf(id)) ?? true
  }

  /**
   * Begins a *check*, because another function may have stored the rows. The feed sends the whole
   * list, as for a build. But the rows stay, so a page can show them meanwhile, and only those that
   * differ are written.
   */
  distrust(): void {
    if (this.state.isWhole) this.#checked = new Set()
    else this.clear()
    this.state = { ...(this.state.isWhole ? this.state : unbuilt), cursor: undefined, entries: 0 }
  }

  /** Applies one page of the feed, whose entries the caller has turned into rows. */
  async apply(
    { cursor, reset, isCurrent }: Omit<ListChanges, 'changes'>,
    entries: readonly EntryRows[],
    maybeYield: MaybeYield
  ): Promise<void> {
    const checked = this.#checked
    const isCleared = reset && checked === undefined
    if (isCleared) this.clear()
    if (reset) checked?.clear()
    const before = isCleared ? unbuilt : this.state
    let { lastListing } = before
    for (const entry of entries) {
      const start = listingOf(entry.id)
      checked?.add(start)
      const isNew = start > lastListing
      if (isNew) lastListing = start
      this.#replaceRows(
        isNew ? new Set() : await this.#listedRows(start),
        rowsToStore(entry, start)
      )
      const paused = maybeYield()
      if (paused !== undefined) await paused
    }
    if (checked !== undefined && isCurrent) await this.#endCheck(checked, maybeYield)
    this.state = {
      cursor,
      isWhole: before.isWhole || isCurrent,
      entries: checked?.size ?? before.entries + (before.isWhole ? 0 : entries.length),
      lastListing
    }
  }

  /** The entries whose rows are not stored, because they are unreadable or about to change. */
  async idsToReread(): Promise<readonly string[]> {
    const rows = await this.#all({ from: rereadMark, to: listingMark })
    return rows.map(row => row.slice(rereadMark.length))
  }

  /** Removes the rows of the entries that the list no longer has. */
  async #endCheck(checked: ReadonlySet<string>, maybeYield: MaybeYield): Promise<void> {
    for await (const listings of this.read({ from: listingMark, to: `${listingMark}\uffff` })) {
      for (const listing of listings) {
        const start = listing.slice(0, endOfPart(listing, listingMark.length))
        if (!checked.has(start))
          for (const row of [listing, ...unpacked(listing, start.length)]) this.set(row, false)
      }
      await maybeYield()
    }
    this.#checked = undefined
  }

  /**
   * Adds an entry's new rows (`true`), and removes its outdated ones (`false`). A row that stays is
   * not touched, so an edit of a field that is not indexed changes no row.
   */
  #replaceRows(before: ReadonlySet<string>, after: ReadonlySet<string>): void {
    for (const row of after) if (!before.has(row)) this.set(row, true)
    for (const row of before) if (!after.has(row)) this.set(row, false)
  }

  /** The stored rows of the entry whose listing begins with `start`, and that listing. */
  async #listedRows(start: string): Promise<Set<string>> {
    const listings = await this.#all({ from: start, to: `${start}\uffff` })
    return new Set(listings.flatMap(listing => [listing, ...unpacked(listing, start.length)]))
  }

  async #all(span: Span): Promise<readonly string[]> {
    const pages: (readonly string[])[] = []
    for await (const rows of this.read(span)) pages.push(rows)
    return pages.flat()
  }
}

/**
 * An entry's rows, and its listing, which begins with `start`. An entry without keys has neither.
 */
function rowsToStore(entry: EntryRows, start: string): ReadonlySet<string> {
  const rows = mustBeReread(entry) ? [rereadMark + entry.id] : entry.rows
  return new Set(rows.length > 0 ? [...rows, start + packed(rows)] : [])
}

/** Each row follows one character whose code is the row's length. */
function packed(rows: readonly string[]): string {
  return rows.map(row => String.fromCharCode(row.length) + row).join('')
}

function* unpacked(text: string, start: number): Generator<string> {
  for (let at = start; at < text.length; at += 1 + text.charCodeAt(at))
    yield text.slice(at + 1, at + 1 + text.charCodeAt(at))
}
