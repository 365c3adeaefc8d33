/** The public types of a word search. */
import type { Live } from '../../store/support/live.ts'
import type {
  IndexEntries,
  IndexKeyPart,
  IndexProgress,
  IndexReadOptions,
  LiveIndexCount,
  LiveIndexEntries
} from '../types.ts'

/** What is searched in an entry: a text, or several. A missing text has no words. */
export type SearchTexts = string | null | undefined | readonly (string | null | undefined)[]

export interface SearchOptions<Value> {
  /** Gives this search an index of its own. No search needs it. @default '' */
  readonly name?: string | undefined
  /** Another number builds the index again. A changed function does not need that. @default 1 */
  readonly version?: number | undefined
  /**
   * Sorts the results, as by `entry => entry.at`. A search then walks the entries in this order,
   * and skips those that do not match. For a rare word it may walk all of them, so it is slower in
   * a long list. An entry for which it throws or gives `NaN` sorts as `null`, and is also listed
   * in `unreadable`.
   * @default by the word that was found, and then by id
   */
  readonly orderBy?: ((value: Value) => IndexKeyPart) | undefined
}

export interface SearchQuery {
  /** Maximum number of results. @default all */
  readonly limit?: number | undefined
  /** Turns the order of the results around. @default false */
  readonly reverse?: boolean | undefined
}

/**
 * Finds entries by the beginnings of their words. Every word of the query must match, so "oat mi"
 * finds "Oat milk". In a script without spaces, a word of the query may match anywhere in a text. A
 * query without words finds nothing.
 */
export interface Search<Value> {
  /**
   * Reads the entries that are found. It waits until the index has been built for the whole list.
   *
   * @example const { entries } = await notes.entries('fev', { limit: 20 })
   */
  entries(text: string, query?: SearchQuery & IndexReadOptions): Promise<IndexEntries<Value>>
  /**
   * Counts the entries that are found.
   *
   * @example const found = await notes.count('fev')
   */
  count(text: string, options?: IndexReadOptions): Promise<number>
  /**
   * Returns what `entries` reads as a live value. During a build it has the entries so far.
   *
   * @example notes.live('fev', { limit: 20 }).subscribe(({ entries }) => render(entries))
   */
  live(text: string, query?: SearchQuery): Live<LiveIndexEntries<Value>>
  /**
   * Returns what `count` reads as a live value.
   *
   * @example notes.liveCount('fev').subscribe(({ count }) => render(count))
   */
  liveCount(text: string): Live<LiveIndexCount>
  /**
   * Returns a live value that says how far a build has got.
   *
   * @example notes.progress().subscribe(({ isWhole, entries }) => render(isWhole || entries))
   */
  progress(): Live<IndexProgress>
}
