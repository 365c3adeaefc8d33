/**
 * Two routes of the *console*, the web page of `dynamesh browse`. `listsOf` names all lists of the
 * cluster, and `find` searches all lists for an id. An answer's `gap` is a sentence that says why
 * the answer may be incomplete.
 *
 * An *internal* list is one that dynamesh keeps for itself, such as for sessions and teams. A list
 * that `hasSecrets`, such as one with password hashes, is never searched.
 */
import { keyBytesMax } from '../../dynamo/core/limits.ts'
import { itemKey } from '../../dynamo/core/ring/two-part-key.ts'
import { utf8 } from '../../store/support/text.ts'
import { currentKeys } from '../data/entries/current-items.ts'
import { valuesOf } from '../data/entries/entry-format.ts'
import { accountAmong } from './accounts.ts'
import type { Found, Overview, Readings, Row } from './questions.ts'
import { hasSecrets } from './secrets.ts'
import { formatOf, isInternal, named, type Store } from './store.ts'
import { cellOf, shown } from './values.ts'

const listsMax = 50_000
const foundMax = 100

export async function listsOf(
  { access, model }: Store,
  signal: AbortSignal
): Promise<Pick<Overview, 'lists' | 'internalLists' | 'gap'>> {
  const all = new Set<string>()
  let after: string | undefined
  let gap: string | undefined
  do {
    const { names, next, isWhole } = await access.lists(after, signal)
    for (const name of names) all.add(name)
    if (!isWhole) gap = 'Some lists may be missing, because their servers do not answer.'
    after = next
  } while (after !== undefined && all.size < listsMax)
  if (after !== undefined) gap = `Only ${listsMax} lists are known here. Open another by its name.`
  // A collection of the model is listed even while it is empty, so that its first entry can be
  // added.
  const usedCollections = new Set([...all].map(name => name.split(':')[0]))
  for (const name of model?.patterns ?? [])
    if (!name.includes('*') && !usedCollections.has(name)) all.add(name)
  const names = [...all].sort()
  return {
    lists: names.filter(name => !isInternal(name)),
    internalLists: names.filter(isInternal),
    gap
  }
}

/**
 * Finds the plain key of this name, the item of this name in each list, and the user with this id
 * or email address.
 */
export async function find(
  store: Store,
  { id, showsInternal }: Readings['find'][0],
  signal: AbortSignal
): Promise<Omit<Found, 'teams'>> {
  const { lists, internalLists, gap } = await listsOf(store, signal)
  const account = await accountAmong(store, internalLists, id)
  const item = utf8(id)
  const rows: Row[] = []
  const includesPlainKey = showsInternal ? !hasSecrets(id) : !isInternal(id)
  const keys = [...lists, ...(showsInternal ? internalLists : [])]
    .filter(list => !hasSecrets(list))
    .map(list => itemKey(utf8(list), item))
    .concat(includesPlainKey ? [item] : [])
    .filter(key => item.length > 0 && key.length <= keyBytesMax)
  for await (const { key, siblings } of currentKeys(store.access, keys, { signal })) {
    if (valuesOf(siblings).length === 0) continue
    if (rows.length === foundMax) return { rows, account, gap: `These are the first ${foundMax}.` }
    const { values, remark } = shown(formatOf(store, key), siblings)
    rows.push({ ...named(key), cells: [cellOf(values[0])], remark })
  }
  return { rows, account, gap }
}
