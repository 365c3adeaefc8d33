/**
 * Erases the *records* of entries, or makes them expire earlier. It goes by their keys, which begin
 * with the hash of the entry's id. So it also reaches records that this page cannot decrypt.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Batch } from '../../store/api/batch.ts'
import { recordListOf } from '../../store/support/history-lists.ts'
import { entryPrefixOne } from './earlier-releases/format-one.ts'
import { endOf, inGroups, type Reader } from './reader.ts'
import { idDigits, prefixOf, timePrefixOf } from './record.ts'
import type { RecordSource } from './recorded-list.ts'
import { claimsOf, itemsIn, type StoredItem } from './stored-items.ts'

/** The store takes a batch in within one task, which must stay short. */
const batchMax = { items: 32, bytes: 2 ** 20 } as const
/** An erasure follows an entry back through this many moves. */
const movesMax = 256

const erasedDamage = (entry: string): string =>
  `A record of ${entry} was damaged, or could not be decrypted. All that was found is erased. If ` +
  'the entry was ever moved, erase it under its earlier ids too.'
const leftDamage =
  'Some records are damaged, or could not be decrypted, and nothing tells whether their entries ' +
  'are in the bin. They were left, and the rest of the bin is erased. If you know the ids of ' +
  'those entries, call erase(id).'

/** Where an entry has been. */
interface Place {
  readonly list: RecordSource
  readonly entry: string
  readonly leftMs: number
  readonly records: Pick<StoredItem, 'key' | 'context'>[]
  /** The records from this id on are those of another entry. */
  until?: string
}

/** An entry of which no record can be read, so that only the hash of its id is known. */
export interface NamelessEntry extends Pick<Place, 'records'> {
  readonly prefix: string
  /** True if a manifest lists its last record as a delete. Otherwise the entry may exist. */
  readonly isInBin: boolean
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
    if (this.#writes.push(write) >= batchMax.items || this.#bytes > batchMax.bytes)
      await this.flush()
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
  for await (const { key, siblings, context } of itemsOf(list, entry)) {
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
  /** The items of those records, which need no read to be known as erased. */
  readonly #erased = new Set<string>()
  /** What the caller is told of the records that could not be read. */
  #damage: string | undefined

  constructor(reader: Reader, list: RecordSource) {
    this.#reader = reader
    this.#writes = new Writes(list)
  }

  /**
   * Erases the records of an entry, also those from before its moves. The oldest place goes first,
   * since only a later record leads to it. So an erasure that was cut off can be repeated.
   */
  async erase(list: RecordSource, entry: string): Promise<void> {
    const places: Place[] = [{ list, entry, leftMs: Infinity, records: [] }]
    for (const place of places) {
      for await (const { item, claim } of claimsOf(place.list, place.entry)) {
        place.records.push({ key: item.key, context: item.context })
        if (claim === undefined) {
          this.#damage ??= erasedDamage(JSON.stringify(entry))
          continue
        }
        const { body, manifest } = claim
        if (manifest !== undefined) this.#manifests.set(manifest, place.list)
        const { at, from, type } = body
        // Another entry has taken the id since, and its past stays.
        if (at > place.leftMs && (type === 'added' || from))
          place.until = timePrefixOf(place.leftMs + 1)
        else if (at < place.leftMs && from !== undefined && places.length < movesMax)
          places.push({ list: list.sourceOf(from.list), entry: from.id, leftMs: at, records: [] })
      }
    }
    for (const place of places.toReversed()) await this.#eraseAt(prefixOf(place.entry), place)
  }

  /** A page that merely lacks a key must not erase the past of entries that exist. */
  async eraseNameless(list: RecordSource, entry: NamelessEntry): Promise<void> {
    if (!entry.isInBin) return void (this.#damage = leftDamage)
    this.#damage ??= erasedDamage('an entry in the bin')
    await this.#eraseAt(entry.prefix, { list, records: entry.records })
  }

  async #eraseAt(
    prefix: string,
    { list, records, until = endOf('') }: Pick<Place, 'list' | 'records' | 'until'>
  ): Promise<void> {
    for await (const part of itemsIn(list, recordListOf(list.name, 'part'), { prefix }))
      if (part.key[1] < prefix + until) await this.#delete(part)
    for (const record of records) {
      const [recordList, item] = record.key
      const id = item.slice(-idDigits)
      if (id >= until) continue
      if (recordList === recordListOf(list.name, 'entry', 1))
        for await (const copy of copiesOfFormatOne(list, id)) await this.#delete(copy)
      await this.#delete(record)
      this.#erased.add(item)
    }
  }

  /**
   * Deletes the manifests that have no record left. A record that this device merely lacks may be
   * on its way, so only a tombstone counts.
   */
  async commit(): Promise<void> {
    await this.#writes.flush()
    for (const [id, list] of this.#manifests) {
      const manifest = await this.#reader.stored.manifest(list, id)
      if (manifest === undefined || !(await this.#areErased(list, manifest.deletes))) continue
      const orders = (await this.#areErased(list, manifest.others)) ? ['bin', 'time'] : ['bin']
      for (const order of orders as readonly ('bin' | 'time')[]) {
        const copy = await storedItem(list, recordListOf(list.name, order), id)
        if (copy !== undefined) await this.#delete(copy)
      }
    }
    this.#manifests.clear()
    this.#erased.clear()
    await this.#writes.flush()
  }

  /** Throws if a record was unreadable, since it may have been the only way to an earlier place. */
  mustBeComplete(): void {
    if (this.#damage !== undefined) throw new StoreError('ERR_RECORD_CORRUPT', this.#damage)
  }

  async #areErased(list: RecordSource, items: readonly string[]): Promise<boolean> {
    for await (const group of inGroups(items.filter(item => !this.#erased.has(item))))
      if ((await Promise.all(group.map(item => isErased(list, item)))).includes(false)) return false
    return true
  }

  #delete({ key, context }: Pick<StoredItem, 'key' | 'context'>): Promise<void> {
    return this.#writes.add(batch => batch.delete(key, context))
  }
}

export async function isErased(list: RecordSource, item: string): Promise<boolean> {
  const { siblings = [] } = (await list.get(recordListOf(list.name, 'entry'), item)) ?? {}
  return siblings.length > 0 && !siblings.some(({ value }) => value)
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
async function* itemsOf(list: RecordSource, entry: string): AsyncGenerator<StoredItem> {
  const itemsBy = (recordList: string, prefix: string): AsyncGenerator<StoredItem> =>
    itemsIn(list, recordList, { prefix, mayBePartial: true })
  for (const order of ['part', 'entry'] as const)
    yield* itemsBy(recordListOf(list.name, order), prefixOf(entry))
  for await (const item of itemsBy(recordListOf(list.name, 'entry', 1), entryPrefixOne(entry))) {
    yield* copiesOfFormatOne(list, item.key[1].slice(-idDigits))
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
