/**
 * The in-memory index of the offline cache (`cached-copies.ts`), and its eviction policy, which is
 * LRU with pinning. The cache holds *copies*: the last known record of a key, or the fact that the
 * key was absent. A *name* is a key as a string.
 *
 * The cache has two more kinds of rows for a list. A *span mark* says that an interval of the list
 * is cached without a gap, and is indexed like a copy. A *cursor* is the position up to which the
 * list's change feed has been applied. Each cursor has a span mark of its own, the *cursor mark*.
 *
 * Copies are evicted in three steps:
 *
 * 1. *Cold* copies: deletes, and this device's acknowledged writes that nobody has read.
 * 2. The least recently used. This step skips and *pins* a copy whose key is watched, or whose list
 *    is watched, is kept offline, or has a cursor. The name of that key or list is the copy's
 *    *need*.
 * 3. The pinned copies, beginning with the largest list. But the items of an *offline list*, one
 *    that the app has named in `keepOffline`, are never evicted.
 *
 * A list with a cursor is pinned because the age of its items says nothing. Ada may follow the list
 * every day, but its feed never touches an unchanged item, so that item looks unused. Such a list
 * ages by its cursor mark instead, which the cursor does not pin. When step 2 reaches that mark,
 * the cache evicts the whole list.
 */
import { fromMapKey, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { listNameOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { cursorMarkKey, markedListName } from './cache-row-writing.ts'
import { markedSpans, spanMarksName } from './cache-rows.ts'
import { namesWithin } from './span-sets.ts'
import type { Span } from './spans.ts'

/** One cached copy. Its record is only on the disk. */
export interface IndexedCopy {
  /** Its key, as a name. */
  readonly name: string
  readonly bytes: number
  readonly usedMs: number
  /** Hash of the record, to detect changes. */
  readonly hash: string
  readonly content: 'value' | 'delete' | 'absence'
}

type Names = Pick<ReadonlySet<string>, 'has'>

/** The names of the keys and lists whose copies are needed more than others. */
export interface Needs {
  readonly watchedKeys: Names
  readonly watchedLists: Names
  readonly offlineLists: Names
}

interface IndexedList {
  readonly names: Set<string>
  /** The bytes of the items that have a value. */
  bytes: number
  /** For a list of span marks: their spans, from the first use until the marks change. */
  spans: readonly Span[] | undefined
  /**
   * The names as an array, from the first range read until one is removed. New names are appended,
   * and the next read sorts them in. So a page of a long list need not look at all its items.
   */
  ordered: { readonly names: string[]; isSorted: boolean } | undefined
}

const noNames: ReadonlySet<string> = new Set()

export class CacheIndex {
  bytes = 0
  needs: Needs = { watchedKeys: noNames, watchedLists: noNames, offlineLists: noNames }
  readonly #listsWithCursor: Names
  readonly #copies = new Map<string, IndexedCopy>()
  /**
   * The cached items of each list, by its name. The span marks of a list count as a list of their
   * own.
   */
  readonly #lists = new Map<string, IndexedList>()
  /** Each copy is in one of these three, oldest first. */
  readonly #cold = new Set<string>()
  readonly #lru = new Set<string>()
  /**
   * Copies that eviction has skipped because they were needed, by the name of the key or list that
   * pins them. Otherwise each eviction would look at all of them again.
   */
  readonly #pinned = new Map<string, Set<string>>()

  constructor(listsWithCursor: Names) {
    this.#listsWithCursor = listsWithCursor
  }

  get size(): number {
    return this.#copies.size
  }

  all(): Iterable<IndexedCopy> {
    return this.#copies.values()
  }

  get(name: string): IndexedCopy | undefined {
    return this.#copies.get(name)
  }

  /** The names of a list's items, except those that were absent. */
  items(listName: string): ReadonlySet<string> {
    return this.#lists.get(listName)?.names ?? noNames
  }

  /** Those of {@link items} that lie in a span, in ascending order. */
  itemsIn(listName: string, span: Span): readonly string[] {
    const list = this.#lists.get(listName)
    if (list === undefined) return []
    const ordered = (list.ordered ??= { names: [...list.names], isSorted: false })
    if (!ordered.isSorted) ordered.names.sort()
    ordered.isSorted = true
    return namesWithin(ordered.names, span)
  }

  /** The complete spans of a list. Each new item of a download asks for them. */
  spans(listName: string): readonly Span[] {
    const marks = this.#lists.get(spanMarksName(listName))
    return marks === undefined ? [] : (marks.spans ??= markedSpans(listName, marks.names))
  }

  /** The bytes of a list's cached items that have a value. */
  bytesOf(listName: string): number {
    return this.#lists.get(listName)?.bytes ?? 0
  }

  /** True for a copy that has a value which somebody has read. */
  isRead(name: string): boolean {
    return this.#copies.get(name)?.content === 'value' && !this.#cold.has(name)
  }

  /** Adds a copy as the most recently used one. */
  set(copy: IndexedCopy, isUnread = false): void {
    const { name } = copy
    const listName = listedUnder(copy)
    let list = listName === undefined ? undefined : this.#lists.get(listName)
    // The list has this name afterwards, so its order outlasts the removal of the former copy.
    const ordered = list?.ordered
    if (ordered !== undefined && list?.names.has(name) === false) {
      ordered.isSorted &&= name > (ordered.names.at(-1) as string)
      ordered.names.push(name)
    }
    this.delete(name)
    this.#copies.set(name, copy)
    this.bytes += copy.bytes
    if (isUnread || copy.content === 'delete') this.#cold.add(name)
    else this.#lru.add(name)
    if (listName === undefined) return
    list ??= { names: new Set(), bytes: 0, spans: undefined, ordered }
    if (list.names.size === 0) this.#lists.set(listName, list)
    list.names.add(name)
    list.ordered = ordered
    list.spans = undefined
    if (copy.content === 'value') list.bytes += copy.bytes
  }

  /**
   * Runs `add`, which loads the copies of earlier runs from the disk. The cache is in use before
   * that load ends, so the copies that the index has already are the more recently used ones. They
   * are moved to the recent end again afterwards.
   */
  async addOlder(add: () => Promise<void>): Promise<void> {
    const newer = [...this.#lru]
    await add()
    const recent = newer.filter(name => this.#lru.delete(name))
    for (const name of recent) this.#lru.add(name)
  }

  delete(name: string): void {
    const copy = this.#copies.get(name)
    if (copy === undefined) return
    this.#copies.delete(name)
    this.bytes -= copy.bytes
    const wasPinned = !this.#cold.delete(name) && !this.#lru.delete(name)
    if (wasPinned) for (const need of [name, listThatNeeds(copy) ?? name]) this.#unpin(need, name)
    const listName = listedUnder(copy) ?? ''
    const list = this.#lists.get(listName)
    if (list === undefined) return
    list.names.delete(name)
    list.ordered = undefined
    list.spans = undefined
    if (copy.content === 'value') list.bytes -= copy.bytes
    if (list.names.size === 0) this.#lists.delete(listName)
  }

  /** Call when a key or list may be needed less than before. Its copies count as just used. */
  release(need: string): void {
    for (const name of this.#pinned.get(need) ?? []) this.#lru.add(name)
    this.#pinned.delete(need)
  }

  /**
   * The copies in the order of eviction. The caller deletes each before it takes the next.
   * `isInCompleteSpan` says whether a list would cease to be whole without an item.
   */
  *victims(isInCompleteSpan: (key: Uint8Array) => boolean): Generator<IndexedCopy, void> {
    // 1. The cold copies. A cold copy that is needed joins the others, as the most recently used.
    for (const name of this.#cold) {
      const copy = this.#copies.get(name) as IndexedCopy
      if (!this.#isColdCopyNeeded(copy, isInCompleteSpan)) yield copy
      else if (this.#cold.delete(name)) this.#lru.add(name)
    }
    // 2. The least recently used copies. A copy that is needed is set aside as pinned.
    for (const name of this.#lru) {
      const copy = this.#copies.get(name) as IndexedCopy
      const need = this.#pinnedBy(name, copy)
      if (need === undefined) yield copy
      else if (this.#lru.delete(name))
        this.#pinned.set(need, (this.#pinned.get(need) ?? new Set<string>()).add(name))
    }
    // 3. The pinned copies, except for those of offline lists.
    const { offlineLists } = this.needs
    const largestFirst = [...this.#pinned]
      .filter(([need]) => !offlineLists.has(need))
      .sort(([a], [b]) => this.bytesOf(b) - this.bytesOf(a))
    for (const [, names] of largestFirst)
      for (const name of names) {
        const copy = this.#copies.get(name)
        if (copy !== undefined && !offlineLists.has(listThatNeeds(copy) ?? '')) yield copy
      }
  }

  #isColdCopyNeeded(copy: IndexedCopy, isInCompleteSpan: (key: Uint8Array) => boolean): boolean {
    const { name, content } = copy
    if (this.needs.watchedKeys.has(name)) return true
    if (content !== 'value') return false
    return this.#pinnedBy(name, copy) !== undefined || isInCompleteSpan(fromMapKey(name))
  }

  /** The name of the key or list that pins a copy. */
  #pinnedBy(name: string, copy: IndexedCopy): string | undefined {
    const { watchedKeys, watchedLists, offlineLists } = this.needs
    const list = listThatNeeds(copy)
    if (list !== undefined) {
      if (offlineLists.has(list) || watchedLists.has(list)) return list
      if (this.#listsWithCursor.has(list) && !isCursorMark(name)) return list
    }
    return watchedKeys.has(name) ? name : undefined
  }

  #unpin(need: string, name: string): void {
    const names = this.#pinned.get(need)
    if (names?.delete(name) === true && names.size === 0) this.#pinned.delete(need)
  }
}

/** The name of the list that a copy is found under, as an item or as a span mark. */
function listedUnder({ name, content }: IndexedCopy): string | undefined {
  return content !== 'absence' || markedListName(name) !== undefined ? listNameOf(name) : undefined
}

/** The name of the list that needs a copy, as an item with a value or as a span mark. */
function listThatNeeds({ name, content }: IndexedCopy): string | undefined {
  return content === 'value' ? listNameOf(name) : markedListName(name)
}

function isCursorMark(name: string): boolean {
  const list = markedListName(name)
  return list !== undefined && name === toMapKey(cursorMarkKey(fromMapKey(list)))
}
