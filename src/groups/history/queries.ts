/**
 * The three queries of a list's history. A history has a signed *record* for each change of an
 * entry, and each query scans those records, newest first (`reader.ts`).
 * - `readLines` gives the changes. A *line* is a verified record, as a page gets it.
 * - `readBin` gives the *bin*: the last delete of each entry that is still deleted.
 * - `readUnconfirmed` names the fields of an entry whose present value nobody has signed. Any
 *   member can change an entry without leaving a record, and this is how a page can show that.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { SignedLine } from '../api/history.ts'
import { entryKey } from '../../store/peer/collections/collection-reads.ts'
import { fieldsOf, type Difference } from '../../store/support/difference.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { lineOf } from './line.ts'
import { scanOf, type Reader, type Scan, type Verified } from './reader.ts'
import type { RecordedList } from './recorded-list.ts'
import type { Recorder } from './recorder.ts'

/**
 * `readBin` gives up after it has skipped this many records that add nothing to its result, and
 * `readUnconfirmed` after it has read this many.
 */
const passedRecordsMax = 10_000
/**
 * `wasUndone` reads at most this many records of an entry. In doubt, the entry stays in the bin.
 */
const undoRecordsMax = 200

/** The history of one peer. */
export interface PeerHistory {
  readonly reader: Reader
  readonly recorder: Recorder
}

/** A result, and what it was computed from, so that `live-answer.ts` can watch that. */
export interface Answer<Result> {
  readonly result: Result
  readonly scan: Scan
  /** The ids of the entries whose next change may change the result. */
  readonly entries: readonly string[]
}

export async function readLines(
  { reader }: PeerHistory,
  list: RecordedList,
  { entry, limit }: { readonly entry: string | undefined; readonly limit: number }
): Promise<Answer<readonly SignedLine[]>> {
  const range = { order: entry === undefined ? 'time' : 'entry', entry } as const
  const scan = scanOf(list, range)
  const result: SignedLine[] = []
  for await (const { id, body } of reader.records(list, range, scan, limit))
    if (result.push(lineOf(list, id, body)) === limit) break
  return { result, scan, entries: [] }
}

export async function readBin(
  { reader }: PeerHistory,
  list: RecordedList,
  limit: number
): Promise<Answer<readonly SignedLine[]>> {
  const range = { order: 'bin' } as const
  const scan = scanOf(list, range)
  const result: SignedLine[] = []
  const seen = new Set<string>()
  // The record of a delete can arrive before the delete itself. Such an entry still exists, and is
  // watched, so that it appears in the bin when it goes.
  const existing: string[] = []
  for await (const { id, body } of reader.records(list, range, scan, limit)) {
    if (scan.items - result.length > passedRecordsMax) break
    if (seen.has(body.entry)) continue
    seen.add(body.entry)
    if (!(await isDeleted(list, body.entry))) {
      if (existing.length < limit) existing.push(body.entry)
      continue
    }
    if (await wasUndone(reader, list, { id, body })) continue
    if (result.push(lineOf(list, id, body)) === limit) break
  }
  return { result, scan, entries: [...result.map(({ entry }) => entry), ...existing] }
}

/**
 * True if the entry came back after this delete, although it is absent now. Ada deletes "milk", Ben
 * restores it, and then moves it to another list. A move leaves no record, so Ada's delete is still
 * the last one. But the bin must not offer it, or a restore would double the milk.
 *
 * Records are ordered by their writers' clocks, so an add that sorts after the delete does not
 * prove a restore. If Cy first added the milk with a clock that was ahead, that original add sorts
 * after Ada's delete too. So the entry's adds must also outnumber its deletes.
 */
async function wasUndone(reader: Reader, list: RecordedList, deleted: Verified): Promise<boolean> {
  const range = { order: 'entry', entry: deleted.body.entry } as const
  const scan = scanOf(list, range)
  let addsMinusDeletes = 0
  let isAddedLater = false
  // The last argument only sizes the first page of the read.
  for await (const { id, body } of reader.records(list, range, scan, 1)) {
    if (body.type === 'added' && id > deleted.id) isAddedLater = true
    // The records come newest first. If the read reaches the delete without having met an add, the
    // entry has not come back. Otherwise it goes on, to count all adds and deletes.
    if ((id <= deleted.id && !isAddedLater) || scan.items > undoRecordsMax) return false
    addsMinusDeletes += Number(body.type === 'added') - Number(body.type === 'deleted')
  }
  return addsMinusDeletes > 0
}

async function isDeleted(list: RecordedList, entry: string): Promise<boolean> {
  try {
    return (await list.peer.get(entryKey(list.name, entry), { r: 1 })).values.length === 0
  } catch (error) {
    // A record may name an id that no key can hold.
    if (isStoreError(error) && error.code.startsWith('ERR_KEY_')) return false
    throw error
  }
}

/** What the records that were read so far say of one field's present value. */
interface Tally {
  readonly present: unknown
  /** True until a record of this field has been read. */
  isNewest: boolean
  /** How often the records have set the present value, minus how often they have replaced it. */
  balance: number
}

/**
 * Names the fields whose present value no record confirms. A field is confirmed in two cases:
 * 1. Its newest record sets the present value.
 * 2. Its records set that value more often than they replace it. Ada and Ben rename an entry at
 *    once, and Ada's title wins although Ben's record has the later time. Her title was set once
 *    and never replaced.
 *
 * If Ben puts an old price back without a record, that price was set once and replaced once, so it
 * is unconfirmed.
 */
export async function readUnconfirmed(
  { reader, recorder }: PeerHistory,
  list: RecordedList,
  entry: string
): Promise<Answer<readonly string[]>> {
  const range = { order: 'entry', entry } as const
  const scan = scanOf(list, range)
  // This page's own changes count although their records are not stored yet. A change may begin or
  // end during the read of the entry, so they are collected before and after it.
  const ownBeforeRead = recorder.unrecorded(list, entry)
  const { value } = await list.plain.get(entry, { r: 1 })
  const own = [...ownBeforeRead, ...recorder.unrecorded(list, entry)]
  const inDoubt = new Map<string, Tally>(
    [...fieldsOrWhole(value)]
      .filter(([field, present]) => !own.some(({ after }) => hasField(after, field, present)))
      .map(([field, present]) => [field, { present, isNewest: true, balance: 0 }])
  )
  if (inDoubt.size > 0)
    for await (const { id, body } of reader.records(list, range, scan, 10)) {
      tallyChange(inDoubt, lineOf(list, id, body))
      if (inDoubt.size === 0 || scan.items >= passedRecordsMax) break
    }
  const result = [...inDoubt].filter(([, { balance }]) => balance <= 0).map(([field]) => field)
  return { result, scan, entries: [entry] }
}

/** Counts the next older change, and removes from `inDoubt` the fields that it confirms. */
function tallyChange(inDoubt: Map<string, Tally>, { before, after, fields }: Difference): void {
  for (const [field, tally] of inDoubt) {
    // A change without `fields` has whole values, so it concerns every field.
    const isChanged = field === '' || fields.length === 0 || fields.includes(field)
    if (!isChanged) continue
    const isSet = hasField(after, field, tally.present)
    if (isSet && tally.isNewest) inDoubt.delete(field)
    tally.isNewest = false
    tally.balance += Number(isSet) - Number(hasField(before, field, tally.present))
  }
}

/** The fields of a value. A value without fields has the one name `''`. */
function fieldsOrWhole(value: unknown): ReadonlyMap<string, unknown> {
  return fieldsOf(value) ?? new Map([['', value]])
}

function hasField(value: unknown, field: string, present: unknown): boolean {
  return isSameValue(fieldsOrWhole(value).get(field), present)
}
