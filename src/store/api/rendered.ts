/**
 * The types of server-side rendering: rows that a back end has read for a page, as plain JSON. The
 * page passes them to a live query as its option `initial` (`first-value.ts`).
 */
import type { Remarks } from './remarks.ts'

/**
 * One sibling of an entry. In the types of this file, bytes are written as a string with one
 * character for each byte.
 */
export type RenderedWrite = readonly [
  dot: string,
  requestId: string,
  hybridTime: number,
  expiresAt: number | null,
  value: string | null
]

/** What the results of `renderedEntries` and `renderedEntry` share. Its members are internal. */
export interface RenderedRows<Value = unknown> {
  readonly cluster: string
  readonly user: string
  readonly list: string
  /** When the read began, in milliseconds since 1970. */
  readonly readAt: number
  readonly entries: readonly ({ readonly id: string; readonly value: Value } & Remarks<Value>)[]
  /**
   * The stored siblings of each entry. A device uses them to tell whether its own copy is newer,
   * and to merge its unsent edits.
   */
  readonly writes: readonly (readonly [id: string, siblings: readonly RenderedWrite[]])[]
}

/** The result of `renderedEntries`: the first entries of a list, as plain JSON. */
export interface RenderedEntries<Value> extends RenderedRows<Value> {
  readonly from: string | null
  readonly to: string | null
  readonly reverse: boolean
  readonly next: string | null
}

/** The result of `renderedEntry`: one entry, as plain JSON. */
export interface RenderedEntry<Value> extends RenderedRows<Value> {
  readonly id: string
}

export type Rendered<Value = unknown> = RenderedEntries<Value> | RenderedEntry<Value>

export interface InitialOption<Rows> {
  /**
   * What the server has rendered. It is shown at once, and is ignored if it is of another list,
   * range or entry, or of another user than the session's.
   * @default none
   */
  readonly initial?: Rows | null | undefined
}
