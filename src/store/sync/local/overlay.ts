/**
 * What the local view (`local-view.ts`) needs of the outbox: this device's own writes. It shows
 * them on top of the *confirmed* state, which is what the owners have answered or acknowledged.
 */
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { Span } from './spans.ts'

export interface OwnWrites {
  /** The record with the key's own writes on top. It is `confirmed` itself if there are none. */
  onTop(key: Uint8Array, confirmed: WholeRecord): WholeRecord
  has(key: Uint8Array): boolean
  /** The items of a list that have own writes. */
  keys(list: Uint8Array): Iterable<Uint8Array>
}

export interface Overlay extends OwnWrites {
  /** Like `keys`, for a span of a list, and with each key as a string (`toMapKey`). */
  namesIn(span: Span): readonly string[]
  /**
   * Is set while the watches (live queries) are told of a large batch of writes, a few at a time. A
   * watch sends its subscribers no update until this resolves, so that they see the whole batch in
   * one change.
   */
  readonly showing?: Promise<unknown> | undefined
  /**
   * Called when the owners have answered with this record, which is empty if the key is absent. The
   * confirmed state has it already.
   */
  confirmed(key: Uint8Array, record: WholeRecord): void
}
