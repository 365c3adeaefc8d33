/** Lists of a few items that are made for every request. `push`, spread and `filter` would reserve room for sixteen more each time. */

export const none: readonly never[] = []

/** A copy with one more item. */
export function appended<Item>(list: readonly Item[], item: Item): readonly Item[] {
  return list.length === 0 ? [item] : list.toSpliced(list.length, 0, item)
}

/** A copy without the item, or the list itself if it lacks it. */
export function without<Item>(list: readonly Item[], item: Item): readonly Item[] {
  const at = list.indexOf(item)
  return at < 0 ? list : list.toSpliced(at, 1)
}
