/**
 * Items in an order that people choose, by fractional indexing. An item's column and position are a
 * single last-write-wins value in its own entry, and a move writes nothing else. So no mix of
 * concurrent moves can double an item or lose one.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Collection, Entry } from '../../store/api/collections.ts'
import type { DataType } from '../../store/api/data-types.ts'
import type { PutResult, UpdateOptions } from '../../store/api/requests.ts'
import { lastWriteWins, register } from '../../store/crdt/data-types.ts'
import { isSameData } from '../../store/support/same-data.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { kindOf } from '../../store/support/text.ts'
import { positionBetween, rankOf } from './positions.ts'

/** Where an item stands. {@link placeFor} makes one. */
export type Place = {
  /** Any text. The empty one stands for the column that was given to {@link place}. */
  readonly column: string
  /**
   * Sorts the items of a column, by code unit and in every locale. It is empty if the item was
   * never placed.
   */
  readonly position: string
}

/**
 * An entry of a collection whose value has the field `place`, or a row that has the fields `id` and
 * `place`.
 */
export type Placed =
  | Entry<{ readonly place: Place }>
  | { readonly id: string; readonly place: Place }

/**
 * Where an item is to go. Give at most one of `before`, `after` and `index`. Without any, it goes
 * to the end of the column.
 */
export interface Destination {
  /**
   * The column. Without `before`, `after` or `index`, the item goes to its end.
   * @default that of the item `before` or `after`, or else the one that the item is in, or else the
   * one given to `place()`
   */
  readonly column?: string | undefined
  /**
   * The id of the item that is to follow it. If that is not in the column any more, the item goes
   * to the end.
   */
  readonly before?: string | undefined
  /**
   * The id of the item that it is to follow. If that is not in the column any more, the item goes
   * to the end.
   */
  readonly after?: string | undefined
  /**
   * How many other items of the column are to come before it. A new item needs `column` for an
   * index above 0.
   */
  readonly index?: number | undefined
}

const placeSchema: StandardSchemaV1<Place> = {
  '~standard': {
    version: 1,
    vendor: 'dynamesh',
    validate: value =>
      isPlace(value)
        ? { value }
        : { issues: [{ message: 'a place has the texts column and position' }] }
  }
}

/**
 * The data type of the field `place`. Of concurrent moves, the later one wins with both its column
 * and its position. An entry is in `column` if its place is missing or damaged, or names no column.
 * A list without columns calls `place()` without an argument, and never names a column.
 *
 * @example record({ title: text(), place: place('open') })
 */
export function place(column = ''): DataType<Place> {
  const stored = lastWriteWins(
    register<Place>({ column: checkedText('the column', column), position: '' }, placeSchema)
  )
  const completed = (given: Place): Place =>
    isPlace(given) && given.column === '' ? { ...given, column } : given
  return {
    needsDots: stored.needsDots,
    read: (node, hidden) => completed(stored.read(node, hidden)),
    write: (node, given, edit) => {
      // An edit of another field hands back the place as it was read. That must not count as a
      // move.
      const current = stored.read(node)
      return stored.write(node, isSameData(completed(current), given) ? current : given, edit)
    }
  }
}

/**
 * The items of one column in their order. Without `column` it gives all items, column by column.
 * Every device finds the same order.
 *
 * @example const open = inOrder(entries, 'open')
 */
export function inOrder<Item extends Placed>(items: readonly Item[], column?: string): Item[] {
  return ranked(items, column).map(({ item }) => item)
}

/**
 * The items of each of these columns in their order. Items of other columns are added to the first,
 * so that an item is not lost from sight when somebody removes its column.
 *
 * @example for (const [column, cards] of inColumns(entries, ['open', 'doing', 'done'])) console.log(column, cards.length)
 */
export function inColumns<Item extends Placed, Column extends string>(
  items: readonly Item[],
  columns: readonly Column[]
): Map<Column, Item[]> {
  const sorted = new Map<string, Item[]>(
    checkedTexts('the columns', columns).map(column => [column, []])
  )
  const strays: Item[] = []
  for (const { item, column } of ranked(items, undefined)) (sorted.get(column) ?? strays).push(item)
  return new Map(
    [...sorted].map(([column, ofColumn], index) => [
      column as Column,
      index === 0 ? ofColumn.concat(strays) : ofColumn
    ])
  )
}

/**
 * Returns the place that puts the item `id` at `destination`. The item may be new, or among
 * `items`. If it is at the destination already, the result is its present place.
 *
 * Pass all items of the list, also those that a filter hides. They may be entries, or rows of
 * TanStack DB. If two users insert at one spot, all their items are there, in a random order, and
 * another item can go between them. Each user's own items keep their order, but the two runs may be
 * interleaved.
 *
 * @throws StoreError `ERR_OPTIONS`
 * @example const atTheTop = placeFor(entries, 'tea', { column: 'open', index: 0 })
 */
export function placeFor(items: readonly Placed[], id: string, destination?: Destination): Place {
  return placesFor(items, [id], destination)[0] as Place
}

/**
 * Places for several items that are to follow each other, as for an import or for a selection that
 * is dragged.
 *
 * @throws StoreError `ERR_OPTIONS`
 * @example const [first, second] = placesFor(entries, ['tea', 'milk'], { after: 'bread' })
 */
export function placesFor(
  items: readonly Placed[],
  ids: readonly string[],
  destination?: Destination
): Place[] {
  const moved = new Set(checkedTexts('the ids', ids))
  const { column: givenColumn, before, after, index } = checkedDestination(destination)
  const placeById = (id: string | undefined): Place | undefined => {
    const item = checkedItems(items).find(each => each.id === id)
    return item && placeOf(item)
  }
  // The *anchor* is the item before or after which the moved ones go. Without it they go last.
  const anchorId = before ?? after
  const column = givenColumn ?? (placeById(anchorId) ?? placeById(ids[0]))?.column ?? ''
  const isDefaultColumn = column === '' && givenColumn === undefined
  const all = isDefaultColumn ? rankedForDefault(items, index) : ranked(items, column)
  const others = all.filter(({ item }) => !moved.has(item.id))
  const anchorAt = all.findIndex(({ item }) => item.id === anchorId)
  const insertAt = after === undefined ? anchorAt : anchorAt + 1
  const ahead = anchorAt === -1 ? all : all.slice(0, insertAt)
  const othersAhead = ahead.filter(({ item }) => !moved.has(item.id)).length
  // The moved items go between `others[gap - 1]` and `others[gap]`.
  const gap = Math.min(index ?? othersAhead, others.length)

  // Items that stand there already keep their places, so that nothing needs to be written.
  const atGap = all.slice(gap, gap + ids.length).map(({ item }) => item)
  const areThere = ids.every((id, at) => atGap[at]?.id === id && placeOf(atGap[at]).position !== '')
  if (areThere) return atGap.map(placeOf)

  let lower = others[gap - 1]?.rank
  return ids.map(id => {
    const position = positionBetween(lower, others[gap]?.rank)
    lower = rankOf(position, id)
    return { column, position }
  })
}

/**
 * Moves the entry `id` with one `update`. `items` is what the user sees of the collection. It
 * writes nothing, and resolves with `undefined`, if the entry is there already or is known to be
 * deleted. `options` are those of the update.
 *
 * For a drop, name both the column and the neighbour, because somebody may have moved or deleted
 * the neighbour during the drag. If that happens concurrently, the entry stays where it was
 * dropped. A move wins over a concurrent delete of its entry.
 *
 * @example await move(cards, entries, 'tea', { column: 'done', before: 'milk' })
 */
export async function move<Value extends { readonly place: Place }>(
  collection: Pick<Collection<Value>, 'update'>,
  items: readonly Placed[],
  id: string,
  destination: Destination,
  options?: UpdateOptions
): Promise<PutResult | undefined> {
  const to = placeFor(items, id, destination)
  const isThere = ({ column, position }: Place): boolean =>
    column === to.column && position === to.position
  return collection.update(
    id,
    value =>
      value === undefined || isThere(placeOf({ id, value })) ? undefined : { ...value, place: to },
    options
  )
}

interface Ranked<Item> {
  readonly item: Item
  readonly column: string
  readonly rank: string
}

/**
 * Caches each item's sort key (`rankOf`). A list is sorted on every render, and most of its items
 * are the same objects as before.
 */
const ranks = new WeakMap<
  Placed,
  { readonly id: string; readonly position: string; readonly rank: string }
>()

function ranked<Item extends Placed>(
  items: readonly Item[],
  only: string | undefined
): Ranked<Item>[] {
  const found: Ranked<Item>[] = []
  for (const item of checkedItems(items)) {
    const { column, position } = placeOf(item)
    if (only !== undefined && column !== only) continue
    let known = ranks.get(item)
    if (known?.position !== position || known.id !== item.id) {
      known = { id: item.id, position, rank: rankOf(position, item.id) }
      ranks.set(item, known)
    }
    found.push({ item, column, rank: known.rank })
  }
  return found.sort((a, b) => compare(a.column, b.column) || compare(a.rank, b.rank))
}

/**
 * The neighbours of a new item for which the caller has named no column. Such an item goes to the
 * default column, which the app has given to `place()`, so only the data type knows its name, and
 * this function does not. So if all items are in named columns, they all count as neighbours: a
 * position before or behind them all is at the top or the end of any column.
 */
function rankedForDefault(items: readonly Placed[], index: number | undefined): Ranked<Placed>[] {
  const unnamed = ranked(items, '')
  if (unnamed.length > 0 || items.length === 0) return unnamed
  if (index !== undefined && index > 0)
    throw new StoreError(
      'ERR_OPTIONS',
      'These items are in columns, so the index of a new item needs its column: { column, index }.'
    )
  return ranked(items, undefined).sort((a, b) => compare(a.rank, b.rank))
}

function compare(a: string, b: string): number {
  if (a === b) return 0
  return a < b ? -1 : 1
}

/**
 * Reads an item's place, and treats a missing or malformed one as never placed. The data type
 * `place()` always gives a valid place, but a collection with a codec, such as plain JSON, may hold
 * anything in that field.
 */
function placeOf(item: Placed): Place {
  const given: unknown = 'place' in item ? item.place : Reflect.get(Object(item.value), 'place')
  if (isPlace(given)) return given
  const column: unknown = Reflect.get(Object(given), 'column')
  return { column: typeof column === 'string' ? column : '', position: '' }
}

function isPlace(value: unknown): value is Place {
  const { column, position } = Object(value) as Partial<Place>
  return typeof column === 'string' && typeof position === 'string'
}

function checkedItems<Item extends Placed>(items: readonly Item[]): readonly Item[] {
  if (
    kindOf(items) === 'an array' &&
    items.every(item => typeof (item as Partial<Placed> | undefined)?.id === 'string')
  )
    return items
  throw new StoreError(
    'ERR_OPTIONS',
    'The items must be an array of entries or rows, each with its id. ' +
      'Pass the entries of a collection.'
  )
}

function checkedTexts(what: string, texts: readonly string[]): readonly string[] {
  if (kindOf(texts) !== 'an array')
    throw new StoreError('ERR_OPTIONS', `${what} must be an array, got ${kindOf(texts)}.`)
  return texts.map(text => checkedText(`each of ${what}`, text))
}

function checkedText(what: string, text: unknown): string {
  if (typeof text === 'string') return text
  throw new StoreError('ERR_OPTIONS', `${what} must be a string, got ${kindOf(text)}.`)
}

function checkedDestination(destination: unknown): Destination {
  const reader = new OptionReader('the destination', destination, [
    'column',
    'before',
    'after',
    'index'
  ])
  const index = reader.integer('index', undefined, 0, Number.MAX_SAFE_INTEGER)
  if (reader.names.filter(name => name !== 'column').length > 1)
    reader.problem('ERR_OPTIONS', 'give only one of before, after and index')
  reader.finish()
  const text = (name: string): string | undefined =>
    reader.get(name) === undefined ? undefined : checkedText(name, reader.get(name))
  return { column: text('column'), before: text('before'), after: text('after'), index }
}
