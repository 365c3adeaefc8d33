/**
 * The route for a table in the *console*, the web page of `dynamesh browse`. It answers with one
 * page of a list, or of the plain keys, with a column for each field.
 */
import { authorOf } from '../../app/model/ids.ts'
import { concatBytes, toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { itemKey } from '../../dynamo/core/ring/two-part-key.ts'
import { counted } from '../../dynamo/core/text/counted.ts'
import { kindOf, utf8 } from '../../store/support/text.ts'
import { currentKeys, type Current } from '../data/entries/current-items.ts'
import { someKeyOf } from '../data/entries/selection.ts'
import type { Fields } from './fields.ts'
import type { Table } from './questions.ts'
import { hasSecrets, mustHaveNoSecrets } from './secrets.ts'
import { shapeOf } from './shape.ts'
import { formatOf, isInternal, named, type Store } from './store.ts'
import { cellOf, shown } from './values.ts'

type Stored = Pick<Current, 'key' | 'siblings'>
type Page = Pick<Table, 'next' | 'isCurrent'> & { readonly items: readonly Stored[] }

interface DecodedEntry {
  readonly name: ReturnType<typeof named>
  readonly value: unknown
  readonly remark: ReturnType<typeof shown>['remark']
}

const rowsMax = 50
const columnsMax = 24

export async function tableOf(store: Store, query: Fields, signal: AbortSignal): Promise<Table> {
  const list = query.has('list') ? query.text('list') : undefined
  mustHaveNoSecrets(list)
  const { items, ...page } = await (list === undefined
    ? plainKeys(store, query, signal)
    : itemsOf(store, list, query, signal))
  const format = list === undefined ? undefined : formatOf(store, someKeyOf(list))
  const shape = format && shapeOf(format.type)
  const decoded = items.map(({ key, siblings }) => {
    const { values, remark, conflicts } = shown(formatOf(store, key), siblings)
    const ofConflicts = conflicts.length > 0 ? counted(conflicts.length, 'conflict') : undefined
    return { name: named(key), value: values[0], remark: remark ?? ofConflicts }
  })
  const values = decoded.map(({ value }) => value)
  const columns = list === undefined ? [] : fieldNamesOf(shape, values).slice(0, columnsMax)
  return { ...page, ...gridOf(decoded, columns), shape }
}

/** Lays the entries out in rows. Without `columns`, one cell holds an entry's whole value. */
function gridOf(
  decoded: readonly DecodedEntry[],
  columns: readonly string[]
): Pick<Table, 'columns' | 'rows'> {
  // An entry that only its author may write has her name at the end of its id, where a narrow
  // column cuts it off. So the author gets a column of her own.
  const hasAuthors = decoded.some(({ name }) => authorOf(name.id) !== undefined)
  const rows = decoded.map(({ name, value, remark }) => {
    const fields = new Map(kindOf(value) === 'an object' ? Object.entries(value as object) : [])
    const cells =
      columns.length === 0 ? [value] : columns.map((field): unknown => fields.get(field))
    if (hasAuthors) cells.unshift(authorOf(name.id))
    return { ...name, cells: cells.map(cellOf), remark }
  })
  const titles = [
    ...(hasAuthors ? ['(author)'] : []),
    ...(columns.length === 0 ? ['value'] : columns)
  ]
  return { columns: titles, rows }
}

/**
 * The fields that get a column: those of a record type, or else each field that any of the values
 * has. There are none for a map, or if some value is no object.
 */
function fieldNamesOf(shape: Table['shape'], values: readonly unknown[]): readonly string[] {
  if (shape?.kind === 'record') return shape.fields.map(([name]) => name)
  if (shape?.kind === 'map' || values.some(value => kindOf(value) !== 'an object')) return []
  return [...new Set(values.flatMap(value => Object.keys(value as object)))]
}

async function itemsOf(
  { access }: Store,
  name: string,
  query: Fields,
  signal: AbortSignal
): Promise<Page> {
  const list = utf8(name)
  const reverse = query.flag('isReversed')
  const prefix = utf8(query.has('prefix') ? query.text('prefix') : '')
  // The byte 0xff sorts after all that has the prefix, because no UTF-8 text has it.
  const prefixBounds = prefix.length > 0 && {
    from: prefix,
    to: concatBytes(prefix, Uint8Array.of(0xff))
  }
  const cursorBound = query.has('cursor') && { [reverse ? 'to' : 'from']: query.bytes('cursor') }
  // The range asks for one extra row. If that row exists, there is a next page.
  const range = { ...prefixBounds, ...cursorBound, reverse, limit: rowsMax + 1, signal }
  const found: (Stored & { readonly item: Uint8Array })[] = []
  let isCurrent = true
  for await (const { items, from } of access.range(list, range)) {
    found.push(...items.map(({ item, siblings }) => ({ item, key: itemKey(list, item), siblings })))
    isCurrent &&= from === 'owners'
  }
  // The cursor becomes the next page's `from`, which includes its item, or in reverse its `to`,
  // which does not.
  const cursorIndex = reverse ? rowsMax - 1 : rowsMax
  const next = found.length > rowsMax ? found[cursorIndex]?.item : undefined
  return { items: found.slice(0, rowsMax), next: next && toBase64Url(next), isCurrent }
}

async function plainKeys({ access }: Store, query: Fields, signal: AbortSignal): Promise<Page> {
  let next = query.has('cursor') ? query.text('cursor') : undefined
  let names: readonly string[] = []
  let isCurrent = true
  // An app with actions has thousands of internal keys, and they come before most others. So this
  // skips the pages that have nothing to show.
  do {
    const page = await access.lists(next, signal, 'keys')
    names = page.names.filter(name =>
      query.flag('showsInternal') ? !hasSecrets(name) : !isInternal(name)
    )
    isCurrent &&= page.isWhole
    next = page.next
  } while (names.length === 0 && next !== undefined && !signal.aborted)
  const items: Stored[] = []
  for await (const item of currentKeys(access, names.map(utf8), { signal })) items.push(item)
  return { items, next, isCurrent }
}
