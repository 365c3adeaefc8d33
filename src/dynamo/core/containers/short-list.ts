/**
 * Array helpers for the short lists that every request makes. They avoid two costs in V8:
 *
 * - `push`, spread and `filter` reserve space for sixteen more items. Here a result begins as an
 *   array of exactly one item, so `mapped` and `filtered` need `push` only from the second item on.
 * - Once V8 has optimized the built-in `map` and `filter`, they return arrays with another internal
 *   representation. V8 must then recompile the code that uses those arrays.
 */

export const none: readonly never[] = []

/** A copy with one more item. */
export function appended<Item>(list: readonly Item[], item: Item): readonly Item[] {
  return list.length === 0 ? [item] : list.toSpliced(list.length, 0, item)
}

/** Like `map`. */
export function mapped<Item, Result>(
  list: readonly Item[],
  change: (item: Item) => Result
): readonly Result[] {
  if (list.length === 0) return none
  const results = [change(list[0] as Item)]
  for (let at = 1; at < list.length; at++) results.push(change(list[at] as Item))
  return results
}

/** Like `filter`. */
export function filtered<Item>(
  list: readonly Item[],
  isKept: (item: Item) => boolean
): readonly Item[] {
  let kept: Item[] | undefined
  for (const item of list) {
    if (!isKept(item)) continue
    if (kept === undefined) kept = [item]
    else kept.push(item)
  }
  return kept ?? none
}

/** A copy without the item, or the list itself if it lacks it. */
export function without<Item>(list: readonly Item[], item: Item): readonly Item[] {
  const at = list.indexOf(item)
  return at < 0 ? list : list.toSpliced(at, 1)
}
