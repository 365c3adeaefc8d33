/**
 * The rows that a list's feed has brought, with the feed's cursor. Besides the rows of keys it has
 * two kinds of its own, which sort after them (`README.md`). The caller runs one call at a time.
 */
import type { ListChanges } from '../store/api/changes.ts'
import type { IndexRecords } from '../store/extension/index-records.ts'
import { needsReading, type EntryRows } from './entry-rows.ts'
import { encodeKey, type Span } from './key-order.ts'
import { SortedRows, type Breathe } from './sorted-rows.ts'

/** Begins the row of an entry that each visit reads again. Its id follows. */
const rereadMark = 'g'
/** Begins the row that lists all rows of an entry, so that a change can remove them. */
const listingMark = 'h'

interface FeedState {
  readonly cursor: string | undefined
  /** False from a reset until the feed has caught up. */
  readonly isWhole: boolean
  /** How many entries the last build has been through. */
  readonly entries: number
  /** The highest listing since the reset. A reset comes in order, so most entries need no lookup. */
  readonly lastListing: string
}

const unbuilt: FeedState = { cursor: undefined, isWhole: false, entries: 0, lastListing: '' }

const listingOf = (id: string): string => listingMark + encodeKey([id])

export class StoredIndex extends SortedRows<FeedState> {
  constructor(records: IndexRecords, prefix: string) {
    super(records, prefix, unbuilt)
  }

  async apply(
    { cursor, reset, isCurrent }: Omit<ListChanges, 'changes'>,
    entries: readonly EntryRows[],
    breathe: Breathe
  ): Promise<void> {
    if (reset) this.clear()
    const before = reset ? unbuilt : this.state
    let { lastListing } = before
    for (const entry of entries) {
      const start = listingOf(entry.id)
      const outdated = start > lastListing ? undefined : await this.#listedRows(start)
      if (start > lastListing) lastListing = start
      const rows = needsReading(entry) ? [rereadMark + entry.id] : entry.rows
      // A row that stays is not touched, so an edit of another field loads and writes no page.
      for (const row of rows.length > 0 ? new Set([...rows, start + packed(rows)]) : [])
        if (outdated?.delete(row) !== true) this.set(row, true)
      for (const row of outdated ?? []) this.set(row, false)
      const paused = breathe()
      if (paused !== undefined) await paused
    }
    this.state = {
      cursor,
      isWhole: before.isWhole || isCurrent,
      entries: before.entries + (before.isWhole ? 0 : entries.length),
      lastListing
    }
  }

  /** The entries whose rows are not stored, because they are unreadable or about to change. */
  async idsToReread(): Promise<readonly string[]> {
    const rows = await this.#all({ from: rereadMark, to: listingMark })
    return rows.map(row => row.slice(rereadMark.length))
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

/** Each row follows one character whose code is the row's length. */
function packed(rows: readonly string[]): string {
  return rows.map(row => String.fromCharCode(row.length) + row).join('')
}

function* unpacked(text: string, start: number): Generator<string> {
  for (let at = start; at < text.length; at += 1 + text.charCodeAt(at))
    yield text.slice(at + 1, at + 1 + text.charCodeAt(at))
}
