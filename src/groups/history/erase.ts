/**
 * Erases the *records* of entries, or makes them expire earlier. It goes by their keys, which begin
 * with the hash of the entry's id. So it also reaches records that this page cannot decrypt.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Batch } from '../../store/api/batch.ts'
import type { GetResult, RangeResult } from '../../store/api/requests.ts'
import { recordListOf } from '../../store/support/history-lists.ts'
import { entryPrefixOne } from './earlier-releases/format-one.ts'
import { endOf, inGroups, type Reader } from './reader.ts'
import { prefixOf, timePrefixOf } from './record.ts'
import type { RecordSource } from './recorded-list.ts'

const pageMax = { items: 100, bytes: 2 ** 20 } as const
/** An erasure follows an entry back through this many moves. */
const movesMax = 256

interface StoredItem extends Pick<GetResult, 'siblings' | 'context'> {
  readonly key: readonly [list: string, item: string]
}

/** Collects writes, and makes them in batches of bounded size. */
class Writes {
  readonly #list: RecordSource
  readonly #writes: ((batch: Batch) => void)[] = []
  #bytes = 0

  constructor(list: RecordSource) {
    this.#list = list
  }

  async add(write: (batch: Batch) => void, bytes = 0): Promise<void> {
    this.#bytes += bytes
    if (this.#writes.push(write) >= pageMax.items || this.#bytes > pageMax.bytes) await this.flush()
  }

  async flush(): Promise<void> {
    const writes = this.#writes.splice(0)
    this.#bytes = 0
    await this.#list.peer.batch(batch => writes.forEach(write => write(batch)))
  }
}

/** Makes an entry's records expire at this time, unless they do so earlier. */
export async function endRecordsBy(
  list: RecordSource,
  entry: string,
  expiresAt: number
): Promise<void> {
  const writes = new Writes(list)
  for await (const { key, siblings, context } of itemsOf(list, entry, false)) {
    const { value } = siblings.find(each => (each.expiresAt ?? Infinity) > expiresAt) ?? {}
    if (value !== undefined)
      await writes.add(batch => batch.put(key, context, value, { expiresAt }), value.length)
  }
  await writes.flush()
}

/** One call's erasure of the past of some entries. It is complete after `end`. */
export class Erasure {
  readonly #reader: Reader
  readonly #writes: Writes
  /** The manifests of the erased records, each with its list. */
  readonly #manifests = new Map<string, RecordSource>()

  constructor(reader: Reader, list: RecordSource) {
    this.#reader = reader
    this.#writes = new Writes(list)
  }

  /**
   * Erases the records of an entry, also those from before its moves. The oldest place goes first,
   * since only a later record leads to it. So an erasure that was cut off can be repeated.
   */
  async erase(list: RecordSource, entry: string): Promise<void> {
    const places: { list: RecordSource; entry: string; leftMs: number; until?: string }[] = [
      { list, entry, leftMs: Infinity }
    ]
    for (const place of places) {
      const range = { order: 'entry', entry: place.entry, expected: Infinity, since: '0' } as const
      for await (const { body, manifest } of this.#reader.records(place.list, range)) {
        if (manifest !== undefined) this.#manifests.set(manifest, place.list)
        const { at, from, type } = body
        // Another entry has taken the id since, and its past stays.
        if (at > place.leftMs && (type === 'added' || from))
          place.until = timePrefixOf(place.leftMs + 1)
        else if (at < place.leftMs && from !== undefined && places.length < movesMax)
          places.push({ list: list.sourceOf(from.list), entry: from.id, leftMs: at })
      }
    }
    for (const place of places.toReversed())
      for await (const item of itemsOf(place.list, place.entry, true, place.until))
        await this.#delete(item)
  }

  /**
   * Deletes the manifests that have no record left. A record that this device merely lacks may be
   * on its way, so only a tombstone counts.
   */
  async end(): Promise<void> {
    await this.#writes.flush()
    for (const [id, list] of this.#manifests) {
      const manifest = await this.#reader.stored.manifest(list, id)
      if (manifest === undefined || !(await areErased(list, manifest.deletes))) continue
      const orders = (await areErased(list, manifest.others)) ? ['bin', 'time'] : ['bin']
      for (const order of orders as readonly ('bin' | 'time')[]) {
        const copy = await storedItem(list, recordListOf(list.name, order), id)
        if (copy !== undefined) await this.#delete(copy)
      }
    }
    await this.#writes.flush()
  }

  #delete({ key, context }: StoredItem): Promise<void> {
    return this.#writes.add(batch => batch.delete(key, context))
  }
}

async function areErased(list: RecordSource, items: readonly string[]): Promise<boolean> {
  const isErased = async (item: string): Promise<boolean> => {
    const { siblings = [] } = (await list.get(recordListOf(list.name, 'entry'), item)) ?? {}
    return siblings.length > 0 && !siblings.some(({ value }) => value)
  }
  for await (const group of inGroups(items))
    if ((await Promise.all(group.map(isErased))).includes(false)) return false
  return true
}

async function storedItem(
  list: RecordSource,
  recordList: string,
  item: string
): Promise<StoredItem | undefined> {
  const found = await list.get(recordList, item)
  if (found === undefined || found.values.length === 0) return undefined
  return { key: [recordList, item], siblings: found.siblings, context: found.context }
}

/** Yields all that is stored of an entry's records, as far as their ids are below `until`. */
async function* itemsOf(
  list: RecordSource,
  entry: string,
  mustBeWhole: boolean,
  until = endOf('')
): AsyncGenerator<StoredItem> {
  const sources = [
    { recordList: recordListOf(list.name, 'part'), prefix: prefixOf(entry) },
    { recordList: recordListOf(list.name, 'entry'), prefix: prefixOf(entry) },
    { recordList: recordListOf(list.name, 'entry', 1), prefix: entryPrefixOne(entry), isOne: true }
  ]
  for (const { recordList, prefix, isOne } of sources) {
    let from: string | Uint8Array | undefined = prefix
    while (from !== undefined) {
      const bounds = { from, to: prefix + until, limit: pageMax.items, bytesMax: pageMax.bytes }
      const page: RangeResult = await list.range(recordList, bounds)
      if (mustBeWhole && !page.isWhole) throw notWhole()
      for (const { itemText = '', siblings, context } of page.entries) {
        if (isOne) yield* copiesOfFormatOne(list, itemText.slice(prefix.length))
        yield { key: [recordList, itemText], siblings, context }
      }
      from = page.next
    }
  }
}

/** Format 1 has further copies of a record, which only the copy by entry leads to. */
async function* copiesOfFormatOne(list: RecordSource, id: string): AsyncGenerator<StoredItem> {
  for (const order of ['time', 'bin'] as const) {
    const copy = await storedItem(list, recordListOf(list.name, order, 1), id)
    if (copy !== undefined) yield copy
  }
}

export function notWhole(): StoreError {
  return new StoreError(
    'ERR_NOT_KNOWN_YET',
    'This device has only a part of the history, so it cannot erase it. Try again after its first sync.'
  )
}
