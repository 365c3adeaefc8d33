/**
 * Reads the verified *records* of a list's history, newest first (`record.ts`). It merges those of
 * both formats, and skips *junk*: an item that is malformed, forged, or copied from another list.
 */
import type { RangeEntry, RangeResult } from '../../store/api/requests.ts'
import { recordListOf } from '../../store/support/history-lists.ts'
import type { GroupSigning } from '../people/cards/signing.ts'
import { entryPrefixOne } from './earlier-releases/format-one.ts'
import { idInItem, positionOf, prefixOf, timePrefixOf, type Verified } from './record.ts'
import type { RecordSource } from './recorded-list.ts'
import { StoredRecords } from './stored-records.ts'

const pageItemsMax = 100
const pageBytesMax = 500_000
/** Each read waits for the disk, so this many are made at a time. */
export const fetchesAtOnceMax = 16
/**
 * A read ends after this many items of junk, so that a member cannot keep the others' pages busy.
 */
const junkItemsMax = 2000

/** Which records are read: all of a list (`'time'`), its deletes (`'bin'`), or one entry's. */
export type RecordRange = (
  | { readonly order: 'time' | 'bin' }
  | { readonly order: 'entry'; readonly entry: string }
) & {
  /** How many records the caller expects to take, which sizes the first page of the read. */
  readonly expected: number
  /** The read ends at this id, or at the beginning of an id. @default that of `keepMs` ago */
  readonly since?: string
}

type Range = RecordRange & { readonly since: string }
/** `undefined` stands for an item of junk. */
type Found = AsyncGenerator<Verified | undefined>

/** Ids are hexadecimal, so this bound comes after all that begin with the prefix. */
export const endOf = (prefix: string): string => `${prefix}g`

/** Yields the items in groups, whose reads the caller makes at once. */
export async function* inGroups<Item>(
  items: AsyncIterable<Item> | Iterable<Item>,
  size: number = fetchesAtOnceMax
): AsyncGenerator<readonly Item[]> {
  const group: Item[] = []
  for await (const item of items) if (group.push(item) === size) yield group.splice(0)
  if (group.length > 0) yield group
}

export class Reader {
  readonly stored: StoredRecords

  constructor(signing: GroupSigning) {
    this.stored = new StoredRecords(signing)
  }

  records(list: RecordSource, given: RecordRange): AsyncGenerator<Verified> {
    // Records older than `keepMs` have expired. Ben could keep a copy of an expired record of
    // Ada's, and store it again. Her signature would still be valid, so the read leaves such old
    // records out by the time in their ids.
    const range = { since: timePrefixOf(list.nowMs - list.keepMs), ...given }
    const present = range.order === 'entry' ? this.#ofEntry(list, range) : this.#byTime(list, range)
    return merged(withoutJunk(present, range), withoutJunk(this.#ofFormatOne(list, range), range))
  }

  /** Reads one record of an entry. */
  async record(list: RecordSource, entry: string, id: string): Promise<Verified | undefined> {
    const keyOfOne = [recordListOf(list.name, 'entry', 1), entryPrefixOne(entry) + id] as const
    const record =
      (await this.stored.record(list, prefixOf(entry) + id)) ??
      (await this.stored.recordOne(list, keyOfOne, id))
    return record?.body.entry === entry ? record : undefined
  }

  async *#ofEntry(list: RecordSource, range: Range & { readonly entry: string }): Found {
    const recordList = recordListOf(list.name, 'entry')
    for await (const page of pagesOf(list, recordList, prefixOf(range.entry), range))
      yield* await Promise.all(
        page.map(({ itemText = '', siblings }) => this.stored.record(list, itemText, siblings))
      )
  }

  /**
   * A manifest sorts by its newest record, and its older ones may lie among those of other people.
   * So a record waits until the manifests that are left have no newer one.
   */
  async *#byTime(list: RecordSource, range: Range): Found {
    let waiting: readonly string[] = []
    for await (const page of pagesOf(list, recordListOf(list.name, range.order), '', range)) {
      // A copy in the bin is encrypted for that list, so the one in the list by time is verified.
      const manifests = await Promise.all(
        page.map(({ itemText = '', siblings }) =>
          this.stored.manifest(list, itemText, range.order === 'time' ? siblings : undefined)
        )
      )
      const listed = manifests.flatMap(manifest =>
        range.order === 'bin'
          ? (manifest?.deletes ?? [])
          : [...(manifest?.deletes ?? []), ...(manifest?.others ?? [])]
      )
      const all = [...new Set([...waiting, ...listed])].filter(item => idInItem(item) > range.since)
      const oldest = positionOf(page.at(-1)?.itemText ?? '')
      waiting = all.filter(item => idInItem(item) < oldest)
      const due = all.filter(item => idInItem(item) >= oldest)
      let found = 0
      for await (const record of this.#fetched(list, due, range.expected)) {
        found++
        yield record
      }
      // A record may be missing since it was erased. So the manifests count as junk, and not it.
      for (let junk = found; junk < page.length; junk++) yield undefined
    }
    yield* this.#fetched(list, waiting, range.expected)
  }

  async *#fetched(list: RecordSource, items: readonly string[], expected: number): Found {
    const sorted = items.toSorted((a, b) => (idInItem(a) < idInItem(b) ? 1 : -1))
    for (let count = Math.min(expected, fetchesAtOnceMax); sorted.length > 0;) {
      const fetches = sorted.splice(0, count).map(item => this.stored.record(list, item))
      yield* (await Promise.all(fetches)).filter(record => record !== undefined)
      count = fetchesAtOnceMax
    }
  }

  async *#ofFormatOne(list: RecordSource, range: Range): Found {
    const recordList = recordListOf(list.name, range.order, 1)
    const prefix = range.order === 'entry' ? entryPrefixOne(range.entry) : ''
    for await (const page of pagesOf(list, recordList, prefix, range))
      yield* await Promise.all(
        page.map(({ itemText = '', siblings }) =>
          this.stored.recordOne(
            list,
            [recordList, itemText],
            itemText.slice(prefix.length),
            siblings
          )
        )
      )
  }
}

async function* pagesOf(
  list: RecordSource,
  recordList: string,
  prefix: string,
  { since, expected }: Range
): AsyncGenerator<readonly RangeEntry[]> {
  let to: string | Uint8Array | undefined = endOf(prefix)
  for (let limit = Math.min(expected, pageItemsMax); to !== undefined; limit = pageItemsMax) {
    const options = { from: prefix + since, to, limit, reverse: true, bytesMax: pageBytesMax }
    const page: RangeResult = await list.range(recordList, options)
    if (page.entries.length > 0) yield page.entries
    to = page.next
  }
}

async function* withoutJunk(found: Found, range: Range): AsyncGenerator<Verified> {
  const belongs = ({ body }: Verified): boolean =>
    range.order === 'entry'
      ? body.entry === range.entry
      : range.order === 'time' || body.type === 'deleted'
  let junk = 0
  for await (const record of found)
    if (record !== undefined && belongs(record)) yield record
    else if (++junk === junkItemsMax) return
}

async function* merged(
  ...sources: readonly [AsyncGenerator<Verified>, AsyncGenerator<Verified>]
): AsyncGenerator<Verified> {
  const next = async (index: 0 | 1): Promise<Verified | undefined> => {
    const step = await sources[index].next()
    return step.done === true ? undefined : step.value
  }
  const heads = await Promise.all([next(0), next(1)])
  for (;;) {
    const index = (heads[0]?.id ?? '') >= (heads[1]?.id ?? '') ? 0 : 1
    const newest = heads[index]
    if (newest === undefined) return
    yield newest
    heads[index] = await next(index)
  }
}
