/**
 * Erases the *records* of entries, or makes them expire earlier. It goes by their keys, which begin
 * with the hash of the entry's id. So it also reaches records that this page cannot decrypt.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Batch } from '../../store/api/batch.ts'
import { recordListOf } from '../../store/support/history-lists.ts'
import { entryPrefixOne } from './earlier-releases/format-one.ts'
import { inGroups, type Reader } from './reader.ts'
import { prefixOf, timePrefixOf } from './record.ts'
import type { RecordSource } from './recorded-list.ts'
import { claimsOf, itemsIn, pageMax, type ItemRange, type StoredItem } from './stored-items.ts'

/** An erasure follows an entry back through this many moves. */
const movesMax = 256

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
  for await (const { key, siblings, context } of itemsOf(list, entry, { mayBePartial: true })) {
    const { value } = siblings.find(each => (each.expiresAt ?? Infinity) > expiresAt) ?? {}
    if (value !== undefined)
      await writes.add(batch => batch.put(key, context, value, { expiresAt }), value.length)
  }
  await writes.flush()
}

/** One call's erasure of the past of some entries. It is stored after `commit`. */
export class Erasure {
  readonly #reader: Reader
  readonly #writes: Writes
  /** The manifests of the erased records, each with its list. */
  readonly #manifests = new Map<string, RecordSource>()
  /** The first entry with a record that could not be read. */
  #damaged: string | undefined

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
      for await (const { claim } of claimsOf(place.list, place.entry)) {
        if (claim === undefined) {
          this.#damaged ??= entry
          continue
        }
        const { body, manifest } = claim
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
      for await (const item of itemsOf(place.list, place.entry, { until: place.until }))
        await this.#delete(item)
  }

  /**
   * Deletes the manifests that have no record left. A record that this device merely lacks may be
   * on its way, so only a tombstone counts.
   */
  async commit(): Promise<void> {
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
    this.#manifests.clear()
    await this.#writes.flush()
  }

  /** Throws if a record was unreadable, since it may have been the only way to an earlier place. */
  mustBeComplete(): void {
    if (this.#damaged === undefined) return
    throw new StoreError(
      'ERR_RECORD_CORRUPT',
      `A record of ${JSON.stringify(this.#damaged)} was damaged, or could not be decrypted. All ` +
        'that was found is erased. If the entry was ever moved, erase it under its earlier ids too.'
    )
  }

  #delete({ key, context }: StoredItem): Promise<void> {
    return this.#writes.add(batch => batch.delete(key, context))
  }
}

export async function isErased(list: RecordSource, item: string): Promise<boolean> {
  const { siblings = [] } = (await list.get(recordListOf(list.name, 'entry'), item)) ?? {}
  return siblings.length > 0 && !siblings.some(({ value }) => value)
}

async function areErased(list: RecordSource, items: readonly string[]): Promise<boolean> {
  for await (const group of inGroups(items))
    if ((await Promise.all(group.map(item => isErased(list, item)))).includes(false)) return false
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

/** Yields all that is stored of an entry's records. */
async function* itemsOf(
  list: RecordSource,
  entry: string,
  range: Omit<ItemRange, 'prefix'>
): AsyncGenerator<StoredItem> {
  for (const order of ['part', 'entry'] as const)
    yield* itemsIn(list, recordListOf(list.name, order), { ...range, prefix: prefixOf(entry) })
  const prefix = entryPrefixOne(entry)
  for await (const item of itemsIn(list, recordListOf(list.name, 'entry', 1), {
    ...range,
    prefix
  })) {
    yield* copiesOfFormatOne(list, item.key[1].slice(prefix.length))
    yield item
  }
}

/** Format 1 has further copies of a record, which only the copy by entry leads to. */
async function* copiesOfFormatOne(list: RecordSource, id: string): AsyncGenerator<StoredItem> {
  for (const order of ['time', 'bin'] as const) {
    const copy = await storedItem(list, recordListOf(list.name, order, 1), id)
    if (copy !== undefined) yield copy
  }
}
