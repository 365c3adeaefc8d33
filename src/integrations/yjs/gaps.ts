/**
 * Finds gaps in the *log* of a Yjs document, which is the list of its stored updates (*records*). A
 * Yjs edit names the edits that it builds on, and is not shown without them. A log can lose those,
 * as after `deleteDoc`, and the edit is then *stranded*.
 */
import { applyUpdate, ContentString, decodeUpdate, Doc, getState, Item } from 'yjs'
import { StoreError } from '../../dynamo/core/errors.ts'
import { updatesOf, type LogRecord } from './log-items.ts'
import type { Span } from './updates.ts'

/**
 * In Yjs, each writer is a *client*, which numbers its edits by a counter, its *clock*. A *span* is
 * a range of one client's numbers, from `from` up to but not including `to`. This returns, for each
 * client, the clock up to which the spans cover its edits without a gap. The spans 0 to 5 and 8 to
 * 9 give 5.
 */
export function clocksOf(spans: readonly Span[]): ReadonlyMap<number, number> {
  const clocks = new Map<number, number>()
  for (const { client, from, to } of spans.toSorted((a, b) => a.from - b.from)) {
    const clock = clocks.get(client) ?? 0
    if (from <= clock) clocks.set(client, Math.max(clock, to))
  }
  return clocks
}

/**
 * Returns an error that lists the stranded edits among this device's `own` records, or `undefined`
 * if there are none. To find them, it applies all `updates` to a scratch document. Yjs holds back
 * an edit whose predecessors are missing, so that edit lies beyond the document's clock for its
 * client.
 */
export function strandedError(
  own: readonly LogRecord[],
  updates: readonly Uint8Array[]
): StoreError | undefined {
  const doc = new Doc()
  doc.transact(() => {
    for (const update of updates) applyUpdate(doc, update)
  })
  const stranded = own
    .map(record => ({
      record,
      structs: updatesOf(record)
        .flatMap(update => decodeUpdate(update).structs)
        .filter(struct => struct instanceof Item)
        .filter(({ id, length }) => id.clock + length > getState(doc.store, id.client))
    }))
    .filter(({ structs }) => structs.length > 0)
  doc.destroy()
  if (stranded.length === 0) return undefined
  const text = stranded
    .flatMap(({ structs }) => structs)
    .map(({ content }) => (content instanceof ContentString ? content.str : ''))
    .join('')
  const keys = stranded.flatMap(({ record }) => record.entries.map(({ key }) => key))
  const message =
    'Edits of this device cannot be shown, because the document that they were made to has ' +
    'been deleted. Offer details.text to the user, and then delete details.keys.'
  return new StoreError('ERR_DELETED', message, { details: { text, keys } })
}
