/**
 * Answers a query from an index as it is now.
 *
 * An index is a sorted set of *rows*, each of which is a key with its entry's id (`key-order.ts`).
 * Most rows are stored. Those of the entries that this device has just edited are in the in-memory
 * *overlay* (`overlay.ts`), and hide the stored ones. `findRows` merges both in order.
 * `findEntries` then reads the value of each entry that was found.
 */
import type { StoreError } from '../dynamo/core/errors.ts'
import { remarksOf } from '../store/api/remarks.ts'
import { isSameData } from '../store/support/same-data.ts'
import type { IndexedItem } from './entry-rows.ts'
import { entryOfRow, faultOfRow, faultSpan, keyOfRow, type Span } from './key-order.ts'
import { unlessUnknown } from './list-scan.ts'
import type { Overlay } from './overlay.ts'
import type { CheckedQuery } from './query-input.ts'
import type { RunningIndex } from './running-index.ts'
import { countWhile, type MaybeYield } from './sorted-rows.ts'
import type { StoredIndex } from './stored-index.ts'
import type { IndexEntries, IndexEntry, IndexResult } from './types.ts'

/** Far below the number of requests that a peer takes at a time. */
const readsAtOnce = 32

/** The matching rows in order, each with the id of its entry. */
interface Found extends IndexResult {
  readonly rows: readonly { readonly id: string; readonly row: string }[]
  /** When an expiry may change the result. */
  readonly changesAt: number
}

/** The entries that a query has read. A live value keeps them until they change. */
export type ReadEntries<Value> = Map<string, Promise<IndexedItem<Value> | undefined>>

/** Resolves to `undefined` for an entry that an offline client has no copy of. */
async function readEntry<Value>(
  { device, list, index }: RunningIndex<Value>,
  id: string,
  maybeYield: MaybeYield
): Promise<IndexedItem<Value> | undefined> {
  const read = await device.peer.get([list, id], { retryOnOverload: true }).catch(unlessUnknown)
  await maybeYield()
  return read && index(id, read.siblings, maybeYield)
}

async function inBatches<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<void>
): Promise<void> {
  for (let at = 0; at < items.length; at += readsAtOnce)
    await Promise.all(items.slice(at, at + readsAtOnce).map(work))
}

/** Reads the entries that the overlay has marked as stale, and those that an expiry has changed. */
async function refreshOverlay<Value>(running: RunningIndex<Value>): Promise<void> {
  const { overlay, device } = running
  const { nowMs } = device
  for (const { id, changesAt } of overlay.entries.values())
    if (changesAt <= nowMs && !overlay.stale.has(id)) overlay.markStale(id)
  const maybeYield = running.timeSlice()
  await inBatches([...overlay.stale.keys()], async id => {
    // A *mark* is a new object each time that the entry is marked as stale.
    const mark = overlay.stale.get(id)
    if (mark === undefined) return
    const entry = await readEntry(running, id, maybeYield)
    // The feed or another query has brought the entry meanwhile.
    if (!overlay.stale.has(id)) return
    if (entry !== undefined) overlay.setShown(entry)
    // A write during the read has left a new mark, which must stay.
    if (overlay.stale.get(id) === mark) overlay.stale.delete(id)
  })
}

/** A copy of the overlay, which another query cannot change while this one waits for a page. */
interface OverlaySnapshot {
  readonly entries: Overlay['entries']
  readonly rows: readonly string[]
}

/**
 * Finds the matching rows: one for each matching key, or only the first of each entry. While the
 * index is being checked, it skips the rows that may be another function's. With `'each candidate'`
 * it gives the first of those too, and the caller must check them against their entries.
 */
export async function findRows<Value>(
  running: RunningIndex<Value>,
  { span, and, isReverse, limit }: CheckedQuery,
  oneRowFor: 'each key' | 'each entry' | 'each candidate'
): Promise<Found> {
  // `reading` loads the stored index before it runs its callback, and is called here only for that.
  // Loading can mark entries as stale, so it must come before `refreshOverlay` reads those.
  await running.reading(async () => undefined)
  await refreshOverlay(running)
  return running.reading(async (stored, maybeYield) => {
    const { nowMs } = running.device
    const overlay = {
      entries: new Map(running.overlay.entries),
      rows: running.overlay.sortedRows()
    }
    const isChecked = (id: string): boolean => stored.isChecked(id) || overlay.entries.has(id)
    // The option `and`: an entry must also have a key in each of these ranges.
    let allowed: ReadonlySet<string> | undefined
    for (const other of and)
      allowed = await idsIn(merged(stored, overlay, other, false), allowed, maybeYield)
    let changesAt = nextChangeOf(overlay)
    const rows: Found['rows'][number][] = []
    const seen = new Set<string>()
    // One row beyond the limit is read, which tells whether there are more.
    for await (const page of merged(stored, overlay, span, isReverse)) {
      for (const { id, row, expiresAt } of page) {
        if (expiresAt <= nowMs || allowed?.has(id) === false || seen.has(id)) continue
        if (oneRowFor !== 'each candidate' && !isChecked(id)) continue
        if (oneRowFor !== 'each key') seen.add(id)
        changesAt = Math.min(changesAt, expiresAt)
        if (rows.push({ id, row }) > limit) break
      }
      if (rows.length > limit) break
      await maybeYield()
    }
    const hasMore = rows.length > limit
    if (hasMore) rows.pop()
    const faults: Unreadable[] = []
    for await (const page of merged(stored, overlay, faultSpan, false)) {
      for (const { id, row, expiresAt } of page) {
        if (expiresAt <= nowMs || !isChecked(id)) continue
        changesAt = Math.min(changesAt, expiresAt)
        faults.push({ id, error: faultOfRow(row) })
      }
      await maybeYield()
    }
    return {
      rows,
      hasMore,
      unreadable: unreadableOf(overlay, faults),
      changesAt,
      isWhole: running.isWhole
    }
  })
}

/** The ids of the entries that have one of these rows. With `among`, only those ids count. */
async function idsIn(
  pages: AsyncIterable<readonly ParsedRow[]>,
  among: ReadonlySet<string> | undefined,
  maybeYield: MaybeYield
): Promise<ReadonlySet<string>> {
  const ids = new Set<string>()
  for await (const page of pages) {
    for (const { id } of page) if (among === undefined || among.has(id)) ids.add(id)
    await maybeYield()
  }
  return ids
}

function nextChangeOf({ entries }: OverlaySnapshot): number {
  return [...entries.values()].reduce((first, each) => Math.min(first, each.changesAt), Infinity)
}

type Unreadable = { readonly id: string; readonly error: StoreError }

/** An entry with an error has no stored rows, so each one is in the overlay. */
function unreadableOf(
  { entries }: OverlaySnapshot,
  faults: readonly Unreadable[]
): readonly Unreadable[] {
  return [...entries.values()]
    .flatMap(({ id, error }) => (error === undefined ? [] : [{ id, error }]))
    .concat(faults)
    .sort((a, b) => (a.id < b.id ? -1 : 1))
}

type ParsedRow = ReturnType<typeof entryOfRow> & { readonly row: string }

const parsed = (row: string): ParsedRow => ({ row, ...entryOfRow(row) })

/** Yields the rows of a span in order, with those of the overlay in place of the stored ones. */
async function* merged(
  stored: StoredIndex,
  overlay: OverlaySnapshot,
  span: Span,
  isReverse: boolean
): AsyncGenerator<readonly ParsedRow[]> {
  const own = overlay.rows.slice(
    countWhile(overlay.rows, row => row < span.from),
    countWhile(overlay.rows, row => row < span.to)
  )
  if (isReverse) own.reverse()
  const isBefore = (a: string, b: string): boolean => (isReverse ? a > b : a < b)
  let at = 0
  for await (const rows of stored.read(span, isReverse)) {
    const page: ParsedRow[] = []
    for (const row of rows) {
      while (at < own.length && isBefore(own[at] as string, row))
        page.push(parsed(own[at++] as string))
      const found = parsed(row)
      if (!overlay.entries.has(found.id)) page.push(found)
    }
    yield page
  }
  yield own.slice(at).map(parsed)
}

/** True if an entry's own rows have the one by which it was found, and one in each range of `and`. */
function matches(rows: readonly string[], row: string, { and }: CheckedQuery): boolean {
  return (
    rows.includes(row) && and.every(({ from, to }) => rows.some(each => each >= from && each < to))
  )
}

/**
 * Finds the matching entries, and reads their values. An entry that is equal to one in `before`
 * stays the same object.
 *
 * A value must never stand under a wrong key. Ben renames "apples" to "pears", and Ada's device has
 * the new value before her index does. Her search for "apples" finds the old row, which the value
 * no longer has. So the entry goes into the overlay, and the query runs again. While the index
 * is being checked, all rows may be wrong, so such an entry is just left out until the check is over.
 */
export async function findEntries<Value>(
  running: RunningIndex<Value>,
  query: CheckedQuery,
  read: ReadEntries<Value> = new Map(),
  before: readonly IndexEntry<Value>[] = []
): Promise<IndexEntries<Value> & Pick<Found, 'changesAt'>> {
  const earlier = new Map(before.map(entry => [entry.id, entry]))
  const corrected = new Set<string>()
  for (;;) {
    const { rows, ...result } = await findRows(running, query, 'each candidate')
    const maybeYield = running.timeSlice()
    const entries = new Map<string, IndexEntry<Value>>()
    const correctedBefore = corrected.size
    await inBatches(rows, async ({ id, row }) => {
      const reading = read.get(id) ?? readEntry(running, id, maybeYield)
      read.set(id, reading)
      const found = await reading
      const value = found?.item.value
      // An offline device has no copy of this entry, so the result lacks it.
      if (found === undefined) result.isWhole = false
      else if (value !== undefined && matches(found.rows, row, query)) {
        const entry = { id, key: keyOfRow(row), value, ...remarksOf(found.item) }
        const known = earlier.get(id)
        entries.set(id, known !== undefined && isSameData(known, entry) ? known : entry)
      } else if (running.isBeingChecked) result.isWhole = false
      else if (!corrected.has(id)) {
        corrected.add(id)
        running.overlay.markStale(id)
        read.delete(id)
      }
    })
    if (corrected.size > correctedBefore) continue
    // A live value passes `read` to its next query. Entries that are not shown are dropped from it,
    // which bounds its size. So are those in the overlay, which that query then reads afresh.
    for (const id of read.keys())
      if (!entries.has(id) || running.overlay.entries.has(id)) read.delete(id)
    return { ...result, entries: rows.flatMap(({ id }) => entries.get(id) ?? []) }
  }
}
