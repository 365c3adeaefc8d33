/**
 * Reads a list, or its change feed, page by page for the command line. Only a few values are in
 * memory at a time, so a list of any length can be printed.
 */
import type { Peer } from '../../../store/api/peer.ts'
import type { ChangesOptions, ListChanges } from '../../../store/api/changes.ts'
import type { RangeEntry, RangeOptions, RangeResult } from '../../../store/api/requests.ts'

export type ListItem = Pick<RangeEntry, 'item' | 'siblings' | 'context'>
export type ListPage<Rest> = Rest & { readonly items: readonly ListItem[] }
export type RangePage = ListPage<Pick<RangeResult, 'from' | 'isWhole'>>
export type ChangesPage = ListPage<Omit<ListChanges, 'changes'>>

const pageItems = 64

/**
 * Yields the pages of a range, up to `limit` items, or all of them without a limit. A page's
 * `isWhole` says that no item is missing from it. The caller may take the range for complete only
 * if every page says so.
 */
export async function* rangePages(
  peer: Pick<Peer, 'range'>,
  list: Uint8Array,
  options: RangeOptions
): AsyncIterable<RangePage> {
  const bound = options.reverse === true ? 'to' : 'from'
  let remaining = options.limit ?? Infinity
  let next = options[bound]
  let hadCachedPage = false
  do {
    const page = await peer.range(list, {
      ...options,
      [bound]: next,
      // With the bounds of the whole range, a cached page can tell whether it is complete together
      // with the pages before it.
      firstPage: { from: options.from, to: options.to },
      limit: Math.min(remaining, pageItems)
    })
    // A page with `from: 'kept'` comes from this peer's cache, because no owner has answered. If
    // the owners answer again in the middle of the range, old pages are followed by new ones. The
    // old pages may lack an item that was added after they were cached, so the range no longer
    // counts as whole.
    const isWhole = page.isWhole && (page.from === 'kept' || !hadCachedPage)
    hadCachedPage ||= page.from === 'kept'
    yield { items: page.entries, from: page.from, isWhole }
    remaining -= page.entries.length
    next = page.next
  } while (next !== undefined && remaining > 0)
}

/** Throws at once for a list or a cursor that is not acceptable. */
export function changesPages(
  peer: Pick<Peer, 'changes'>,
  list: Uint8Array,
  options: ChangesOptions
): AsyncIterable<ChangesPage> {
  const pages = peer.changes(list, options)
  return (async function* () {
    for await (const { changes, ...rest } of pages) yield { ...rest, items: changes }
  })()
}
