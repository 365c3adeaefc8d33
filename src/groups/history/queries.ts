/** The three questions that a page asks of a history: its lines, its bin, and unconfirmed fields. */
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { SignedLine } from '../api/history.ts'
import { entryKey } from '../../store/peer/collections/collection-reads.ts'
import { fieldsOf, type Difference } from '../../store/support/difference.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { lineOf } from './line.ts'
import { scanOf, type Reader, type Scan, type Verified } from './reader.ts'
import type { RecordedList } from './recorded-list.ts'
import type { Recorder } from './recorder.ts'

/** A query passes over at most this many records that add nothing to its result. */
const passedRecordsMax = 10_000
/** An entry with more records than this stays in the bin, so that each line of the bin is cheap. */
const undoRecordsMax = 200

/** The history of one peer. */
export interface PeerHistory {
  readonly reader: Reader
  readonly recorder: Recorder
}

/** A result, and what it depends on. */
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
  /** A record can arrive before its delete, so the newest entries that still exist are watched. */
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
 * True if the entry came back after this delete. It has then gone without a record, as in a move, and
 * a restore would double it. An add by a clock that is ahead also sorts after a delete, so the adds
 * must outnumber the deletes too.
 */
async function wasUndone(reader: Reader, list: RecordedList, deleted: Verified): Promise<boolean> {
  const range = { order: 'entry', entry: deleted.body.entry } as const
  const scan = scanOf(list, range)
  let balance = 0
  let isAddedLater = false
  for await (const { id, body } of reader.records(list, range, scan, 1)) {
    if (body.type === 'added' && id > deleted.id) isAddedLater = true
    if ((id <= deleted.id && !isAddedLater) || scan.items > undoRecordsMax) return false
    balance += Number(body.type === 'added') - Number(body.type === 'deleted')
  }
  return balance > 0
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

/**
 * A field is confirmed if its newest record states its value. Clocks differ, and a concurrent edit
 * may win with an older record. So it is also confirmed if the records have set that value more often
 * than they have replaced it. An old value that somebody has put back without a record is neither.
 */
export async function readUnconfirmed(
  { reader, recorder }: PeerHistory,
  list: RecordedList,
  entry: string
): Promise<Answer<readonly string[]>> {
  const range = { order: 'entry', entry } as const
  const scan = scanOf(list, range)
  const earlier = recorder.unrecorded(list, entry)
  const { value } = await list.plain.get(entry, { r: 1 })
  const own = [...earlier, ...recorder.unrecorded(list, entry)]
  const open = new Map(
    [...statedBy(value)]
      .filter(([field, present]) => !own.some(({ after }) => states(after, field, present)))
      .map(([field, present]) => [field, { present, isNewest: true, balance: 0 }])
  )
  const weigh = ({ before, after, fields }: Difference): void => {
    for (const [field, tally] of open) {
      // A line without fields has whole values.
      if (field !== '' && fields.length > 0 && !fields.includes(field)) continue
      const isSet = states(after, field, tally.present)
      if (isSet && tally.isNewest) open.delete(field)
      tally.isNewest = false
      tally.balance += Number(isSet) - Number(states(before, field, tally.present))
    }
  }
  if (open.size > 0)
    for await (const { id, body } of reader.records(list, range, scan, 10)) {
      weigh(lineOf(list, id, body))
      if (open.size === 0 || scan.items >= passedRecordsMax) break
    }
  const result = [...open].filter(([, { balance }]) => balance <= 0).map(([field]) => field)
  return { result, scan, entries: [entry] }
}

/** The fields of a value. A value without fields has the one name `''`. */
function statedBy(value: unknown): ReadonlyMap<string, unknown> {
  return fieldsOf(value) ?? new Map([['', value]])
}

function states(value: unknown, field: string, present: unknown): boolean {
  return isSameValue(statedBy(value).get(field), present)
}
