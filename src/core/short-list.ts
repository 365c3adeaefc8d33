/** Lists of a few items that are made for every request. `push`, spread and `filter` would reserve room for sixteen more each time. */

export const none: readonly never[] = []

/** A copy with one more item. */
export function appended<Item>(list: readonly Item[], item: Item): readonly Item[] {
  const longer = new Array<Item>(list.length + 1)
  for (let index = 0; index < list.length; index++) longer[index] = list[index] as Item
  longer[list.length] = item
  return longer
}

/** A copy without the item, or the list itself if it lacks it. */
export function without<Item>(list: readonly Item[], item: Item): readonly Item[] {
  const at = list.indexOf(item)
  if (at < 0) return list
  const shorter = new Array<Item>(list.length - 1)
  for (let index = 0; index < shorter.length; index++) shorter[index] = list[index < at ? index : index + 1] as Item
  return shorter
}
