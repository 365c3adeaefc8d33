/**
 * `peer.watch` and `peer.watchRange`. Watches of the same data share one copy of it in memory
 * (`mirror.ts`). A caller may modify the bytes that it gets, so each watch clones them.
 */
import { itemKey } from '../../../dynamo/core/ring/two-part-key.ts'
import type { RangeChange, RangeEntry, WatchChange } from '../../api/requests.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import { textOf } from '../../support/text.ts'
import type { ViewItem } from './view-item.ts'
import type { Mirrors } from './mirrors.ts'
import { keySubject, rangeSubject } from './subjects.ts'

export function watchKey(
  mirrors: Mirrors,
  key: Uint8Array,
  signal: AbortSignal | undefined
): AsyncIterable<WatchChange> {
  return mirrors.watch(
    keySubject(key),
    { limit: 1, decode: row => ({ row }) },
    signal,
    ({ rows: [only], from }) =>
      Object.assign(contentsOf(only as ViewItem), { key: key.slice(), from })
  )
}

export function watchRange(
  mirrors: Mirrors,
  range: CheckedRange,
  signal: AbortSignal | undefined
): AsyncIterable<RangeChange> {
  const entryOf = (viewItem: ViewItem): RangeEntry =>
    Object.assign(contentsOf(viewItem), {
      key: itemKey(range.list, viewItem.item),
      item: viewItem.item.slice(),
      itemText: textOf(viewItem.item)
    })
  return mirrors.watch(
    rangeSubject(range),
    { limit: range.limit, decode: viewItem => ({ row: entryOf(viewItem) }) },
    signal,
    ({ rows, next, from, isWhole }) => ({ entries: rows, next, from, isWhole })
  )
}

function contentsOf(
  viewItem: ViewItem
): Pick<RangeEntry, 'values' | 'texts' | 'siblings' | 'context'> {
  const siblings = viewItem.siblings.map(sibling => ({ ...sibling, value: sibling.value?.slice() }))
  return {
    values: siblings.flatMap(({ value }) => (value === undefined ? [] : [value])),
    texts: siblings.filter(({ value }) => value !== undefined).map(({ text }) => text),
    siblings,
    // This is a getter, so that a context's token is made only when somebody asks for it.
    get context() {
      return viewItem.context
    }
  }
}
