/**
 * Finds the deleted entries that the bin does not show, because the record of their delete or its
 * manifest is damaged. Their earlier records are readable, so emptying the bin must erase them too.
 */
import { recordListOf } from '../../store/support/history-lists.ts'
import { isDeleted } from './bin.ts'
import { isErased, type NamelessEntry } from './erase.ts'
import { inGroups, type Reader } from './reader.ts'
import { entryDigits, idDigits } from './record.ts'
import type { RecordSource } from './recorded-list.ts'
import type { TimeSlice } from '../../store/engine/runtime/time-slice.ts'
import { claimsOf, itemsIn, type StoredItem } from './stored-items.ts'

/** What the records under one entry's hash tell. */
interface Past {
  entry?: string
  /** The ids of the last record that may be a delete, and of the last that would end one. */
  deleted: string
  ended: string
  /** The id of the last unreadable record that a manifest lists as a delete. */
  listed?: string
  readonly unreadable: Pick<StoredItem, 'key' | 'context'>[]
}

/**
 * Yields the ids of those entries, or their records if none of them tells the id. It reads all
 * records of the list, but only if the bin has something that does not verify.
 */
export async function* hiddenDeletes(
  reader: Reader,
  list: RecordSource,
  slice: TimeSlice
): AsyncGenerator<string | NamelessEntry> {
  const pasts = new Map<string, Past>()
  const note = (item: string, kind: 'deleted' | 'ended' | undefined): Past => {
    const [prefix, id] = [item.slice(0, entryDigits), item.slice(-idDigits)]
    const past = pasts.get(prefix) ?? { deleted: '', ended: '', unreadable: [] }
    pasts.set(prefix, past)
    if (kind !== undefined && id > past[kind]) past[kind] = id
    return past
  }
  let hasUnknownDeletes = false
  for await (const item of damageInBin(reader, list, slice)) {
    const past = item === undefined ? undefined : note(item, 'deleted')
    if (past === undefined) hasUnknownDeletes = true
    else past.listed = past.deleted
  }
  if (!hasUnknownDeletes && pasts.size === 0) return
  for await (const { item, claim } of claimsOf(list)) {
    await slice.pauseIfOver()
    const { entry, type = 'deleted' } = claim?.body ?? {}
    const past = note(
      item.key[1],
      type === 'deleted' ? type : type === 'edited' ? undefined : 'ended'
    )
    if (entry === undefined) past.unreadable.push({ key: item.key, context: item.context })
    else past.entry = entry
  }
  for (const [prefix, { entry, deleted, ended, listed, unreadable }] of pasts) {
    const isInBin = listed === deleted
    if (entry !== undefined) {
      if (deleted > ended && (await isDeleted(list, entry))) yield entry
    } else if (unreadable.length > 0 && (isInBin || hasUnknownDeletes))
      yield { prefix, records: unreadable, isInBin }
  }
}

/** Yields the item of each delete that does not verify, or `undefined` where that is unknown. */
async function* damageInBin(
  { stored }: Reader,
  list: RecordSource,
  slice: TimeSlice
): AsyncGenerator<string | undefined> {
  for await (const { key, siblings } of itemsIn(list, recordListOf(list.name, 'bin', 1)))
    if ((await stored.recordOne(list, key, key[1], siblings)) === undefined) yield undefined
  const isIntact = async (item: string): Promise<boolean> =>
    (await isErased(list, item)) || (await stored.record(list, item)) !== undefined
  for await (const { key } of itemsIn(list, recordListOf(list.name, 'bin'))) {
    const manifest = await stored.manifest(list, key[1])
    if (manifest === undefined) yield undefined
    for await (const group of inGroups(manifest?.deletes ?? [])) {
      await slice.pauseIfOver()
      const areIntact = await Promise.all(group.map(isIntact))
      yield* group.filter((_item, at) => !areIntact[at])
    }
  }
}
