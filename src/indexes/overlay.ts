/**
 * The in-memory layer of an index, which lets a user read her own writes.
 *
 * The stored rows of an index come from the list's change *feed*. Ada renames an entry offline, so
 * the feed does not bring that edit, but her search must find the new name. The entry therefore
 * goes through three steps:
 * 1. `markStale`: her write marks it, and the next query reads it by `peer.get` (`queries.ts`).
 * 2. `setShown`: the rows of what was read are kept here, and hide the entry's stored rows.
 * 3. `setReported`: the feed brings the same writes, and the entry leaves the overlay.
 *
 * Writes are compared by their *dots*, which are their ids. An entry stays here if its rows cannot
 * be stored, because it has an error or an expiry will change them (`mustBeReread`). A *row* is one
 * index key together with its entry's id.
 */
import { RecentMap } from '../dynamo/core/containers/recent-map.ts'
import { hasSameItems, mustBeReread, type EntryRows } from './entry-rows.ts'

/**
 * How many reports are remembered. A *report* is what the feed has brought of one entry. The feed
 * may report Ada's write before her call ends and marks the entry. `markStale` then finds her write
 * in the remembered report, and knows that the stored rows have it already.
 */
const reportsMax = 10_000

export class Overlay {
  /** The entries whose rows here hide their stored rows, by id. */
  readonly entries = new Map<string, EntryRows>()
  /**
   * The entries that must be read before the next query, each with the dot of the write that marked
   * it. Each mark is a new object, so a reader can tell whether an entry was marked again during
   * its read.
   */
  readonly stale = new Map<string, { readonly dot?: string | undefined }>()
  /** For each entry, the dots that the feed has last brought, and so the stored rows have. */
  #reportedDots = new RecentMap<string, readonly string[]>(reportsMax)
  #sortedRows: readonly string[] | undefined

  has(id: string): boolean {
    return this.entries.has(id) || this.stale.has(id)
  }

  /**
   * Marks an entry to be read again. `dot` names this tab's write. No mark is needed if the feed
   * has brought that write already, and the entry is not in the overlay. Queries then use its
   * stored rows, which have the write.
   */
  markStale(id: string, dot?: string): void {
    const isReported = dot !== undefined && this.#reportedDots.get(id)?.includes(dot) === true
    if (!isReported || this.has(id)) this.stale.set(id, { dot })
  }

  /** Takes what the device shows of an entry. It is kept only if the stored rows differ. */
  setShown({ id, rows, dots, error, changesAt }: EntryRows): void {
    const entry = { id, rows, dots, error, changesAt }
    const reported = this.#reportedDots.get(id)
    const isStored = reported !== undefined && hasSameItems(reported, dots) && !mustBeReread(entry)
    if (isStored) this.entries.delete(id)
    else this.entries.set(id, entry)
    this.#sortedRows = undefined
  }

  /** Takes what the feed has brought of an entry, which the stored rows have now. */
  setReported(entry: EntryRows): void {
    const { id, dots } = entry
    this.#reportedDots.set(id, dots)
    const shown = this.entries.get(id)
    if (!this.#hasFeedCaughtUp(entry)) {
      // The device may show a merge of this report and its own edit, so the entry is read again.
      // The mark keeps its dot, but is a new object, so that a read under way notices it.
      this.stale.set(id, { ...this.stale.get(id) })
      return
    }
    this.stale.delete(id)
    if (shown !== undefined || mustBeReread(entry)) this.setShown(entry)
  }

  /** The stored rows were replaced, so the reports say nothing about them any more. */
  forgetReports(): void {
    this.#reportedDots = new RecentMap(reportsMax)
    for (const id of this.entries.keys()) this.markStale(id)
  }

  /** True if the feed's report has all writes for which the entry is in the overlay. */
  #hasFeedCaughtUp({ id, dots }: EntryRows): boolean {
    const mark = this.stale.get(id)
    if (mark !== undefined) return mark.dot !== undefined && dots.includes(mark.dot)
    const shown = this.entries.get(id)
    return shown === undefined || hasSameItems(shown.dots, dots)
  }

  sortedRows(): readonly string[] {
    return (this.#sortedRows ??= [...this.entries.values()].flatMap(({ rows }) => rows).sort())
  }
}
