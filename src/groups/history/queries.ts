/**
 * The three queries of a list's history. A history has a signed *record* for each change of an
 * entry, and each query scans those records, newest first (`reader.ts`).
 * - `readLines` gives the changes. A *line* is a verified record, as a page gets it.
 * - `readBinLines` gives the *bin*: the last delete of each entry that is deleted now (`bin.ts`).
 * - `readUnconfirmed` names the fields of an entry whose present value nobody has signed. Any
 *   member can change an entry without leaving a record, and this is how a page can show that.
 */
import type { SignedLine } from '../api/history.ts'
import { fieldsOf, type Difference } from '../../store/support/difference.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { readBin } from './bin.ts'
import { lineOf } from './line.ts'
import type { Reader, RecordRange } from './reader.ts'
import type { RecordedList } from './recorded-list.ts'
import type { Recorder } from './recorder.ts'
import { Chains } from './splices.ts'

/** `readUnconfirmed` gives up after it has read this many records. */
const talliedRecordsMax = 10_000

/** A result, and what it was computed from, so that `live-answer.ts` can watch that. */
export interface Answer<Result> {
  readonly result: Result
  /** The ids of the entries whose next change may change the result. */
  readonly entries: readonly string[]
}

async function* linesOf(
  reader: Reader,
  list: RecordedList,
  range: RecordRange
): AsyncGenerator<SignedLine> {
  const chains = new Chains(reader, list)
  const slice = list.newTimeSlice()
  for await (const record of reader.records(list, range)) {
    await slice.pauseIfOver()
    yield lineOf(list, record, await chains.whole(record))
  }
}

export async function readLines(
  reader: Reader,
  list: RecordedList,
  { entry, limit: expected }: { readonly entry: string | undefined; readonly limit: number }
): Promise<Answer<readonly SignedLine[]>> {
  const range: RecordRange =
    entry === undefined ? { order: 'time', expected } : { order: 'entry', entry, expected }
  const result: SignedLine[] = []
  for await (const line of linesOf(reader, list, range)) if (result.push(line) === expected) break
  return { result, entries: [] }
}

export async function readBinLines(
  reader: Reader,
  list: RecordedList,
  limit: number
): Promise<Answer<readonly SignedLine[]>> {
  const { deletes, existing } = await readBin(reader, list, limit)
  const slice = list.newTimeSlice()
  const result: SignedLine[] = []
  for (const record of deletes) {
    await slice.pauseIfOver()
    result.push(lineOf(list, record, record.body))
  }
  return { result, entries: [...result.map(({ entry }) => entry), ...existing] }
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
  reader: Reader,
  recorder: Recorder,
  list: RecordedList,
  entry: string
): Promise<Answer<readonly string[]>> {
  const fieldsNow = async (): Promise<ReadonlyMap<string, unknown>> =>
    fieldsOrWhole((await list.plain.get(entry, { r: 1 })).value)
  const fields = await fieldsNow()
  // After this, each change of this device that the read has seen has its record, or is being typed.
  await recorder.record()
  const typed = recorder.typing(entry)?.after
  const inDoubt = new Map<string, Tally>(
    [...fields]
      .filter(([field, present]) => !hasField(typed, field, present))
      .map(([field, present]) => [field, { present, isNewest: true, balance: 0 }])
  )
  let tallied = 0
  if (inDoubt.size > 0)
    for await (const line of linesOf(reader, list, { order: 'entry', entry, expected: 10 })) {
      tallyChange(inDoubt, line)
      if (inDoubt.size === 0 || ++tallied === talliedRecordsMax) break
    }
  // One record tells a whole burst of typing, so it may never have a value that has changed since.
  const latest = inDoubt.size > 0 ? await fieldsNow() : fields
  const result = [...inDoubt].flatMap(([field, { present, balance }]) =>
    balance <= 0 && isSameValue(latest.get(field), present) ? [field] : []
  )
  return { result, entries: [entry] }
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
