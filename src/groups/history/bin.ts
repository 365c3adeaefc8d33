/**
 * The *bin* has the last delete of each entry that is deleted now.
 *
 * That an entry is absent does not say so. Ada deletes "milk", and Ben restores it and moves it to
 * another list. The bin must not offer her delete, or a restore would double the milk. So the record
 * of a restore, of a move and of a new entry under an old id names the deletes that it *ends*.
 */
import { fetchesAtOnceMax, inGroups, type Reader } from './reader.ts'
import type { Verified } from './record.ts'
import type { RecordedList, RecordSource } from './recorded-list.ts'

/** A read of the bin gives up after this many deletes that add nothing to its result. */
const passedDeletesMax = 20_000
/** No more of an entry's records are searched. In doubt, the entry stays in the bin. */
const searchedRecordsMax = 200

export interface Bin {
  readonly deletes: readonly Verified[]
  /** Entries that have a delete and exist. A record can arrive before its delete does. */
  readonly existing: readonly string[]
}

export async function readBin(
  reader: Reader,
  kept: RecordedList,
  limit: number,
  list: RecordSource = kept.skippingEmptyLists()
): Promise<Bin> {
  const deletes: Verified[] = []
  const existing: string[] = []
  const decided = new Set<string>()
  let passed = 0
  const stateOf = async (record: Verified): Promise<'exists' | 'in the bin' | undefined> => {
    if (decided.has(record.body.entry)) return undefined
    if (!(await isDeleted(list, record.body.entry))) return 'exists'
    return (await isEnded(reader, list, record)) ? undefined : 'in the bin'
  }
  const slice = kept.newTimeSlice()
  const records = reader.records(list, { order: 'bin', expected: limit })
  for await (const group of inGroups(records, Math.min(limit, fetchesAtOnceMax))) {
    await slice.pauseIfOver()
    const states = await Promise.all(group.map(stateOf))
    for (const [at, record] of group.entries()) {
      const { entry } = record.body
      if (++passed - deletes.length > passedDeletesMax) return { deletes, existing }
      if (states[at] === undefined || decided.has(entry)) continue
      decided.add(entry)
      if (states[at] === 'exists') {
        if (existing.length < limit) existing.push(entry)
      } else if (deletes.push(record) === limit) return { deletes, existing }
    }
  }
  return { deletes, existing }
}

/** The ids of an entry's deletes that no record has ended yet. */
export async function unendedDeletes(
  reader: Reader,
  list: RecordSource,
  entry: string
): Promise<readonly string[]> {
  const records = await newestRecords(reader, list, entry)
  const ended = new Set(records.flatMap(({ body }) => body.ends ?? []))
  return records.flatMap(({ id, body }) => (body.type === 'deleted' && !ended.has(id) ? [id] : []))
}

async function isEnded(reader: Reader, list: RecordSource, deleted: Verified): Promise<boolean> {
  const { entry } = deleted.body
  const later = await newestRecords(reader, list, entry, `${deleted.id}0`)
  if (later.some(({ body }) => body.ends?.includes(deleted.id))) return true
  // Release 0.10.0 calls a restore an add, and names no delete. A later time does not prove one: the
  // clock of who first added the entry may have been ahead. So the adds must outnumber the deletes.
  if (!later.some(({ body, manifest }) => body.type === 'added' && !manifest)) return false
  const all = await newestRecords(reader, list, entry)
  const countOf = (type: string): number => all.filter(({ body }) => body.type === type).length
  return all.length < searchedRecordsMax && countOf('added') > countOf('deleted')
}

async function newestRecords(
  reader: Reader,
  list: RecordSource,
  entry: string,
  since?: string
): Promise<readonly Verified[]> {
  const range = { order: 'entry', entry, expected: Infinity, ...(since && { since }) } as const
  const records: Verified[] = []
  for await (const record of reader.records(list, range))
    if (records.push(record) === searchedRecordsMax) break
  return records
}

export async function isDeleted(list: RecordSource, entry: string): Promise<boolean> {
  const found = await list.get(list.name, entry)
  // A move through a collection without a history leaves no record, but marks its tombstone.
  return found?.siblings.every(({ value, isMove }) => value === undefined && !isMove) ?? false
}
