/**
 * The storage format of a Yjs document's log, which is a list of items. A *record* is one Yjs
 * update: a *save* of new edits, or a *snapshot* that replaces other records.
 *
 * An item is named `generation.writer.number`. A record that is too large for one item is cut into
 * parts, named `generation.writer.number.part.parts`. It counts only when all parts are there.
 *
 * - `generation` is 0 for a save. A snapshot's is one more than the highest that it replaces. The
 *   log is sorted by name, so a snapshot comes after those records. If a compaction deletes them
 *   while a reader pages through the log, the reader still meets the snapshot further on.
 * - `writer` has five characters for the *edition*, a random number that tells this document from
 *   an earlier one under the same key (`editions.ts`). Eight random characters for the writer
 *   follow. In a record that release 0.2.0 has stored, the writer has no edition.
 * - `number` counts that writer's records.
 */
import { concatBytes, toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import type { DocEnvironment } from './environment.ts'

export interface Item {
  readonly name: string
  readonly value: Uint8Array
}

export interface ItemName {
  /** The name of the record, which is the same for all its parts. */
  readonly record: string
  readonly generation: number
  readonly edition: number | undefined
  readonly writer: string
  readonly number: number
  readonly part: number
  readonly parts: number
}

export interface LogRecord {
  /**
   * Identifies this record as it is stored now. No other record has the same text. For a record of
   * one item, the text also changes when the item is written again.
   */
  readonly version: string
  /** `undefined` for an item that something else has put into the log. */
  readonly name: ItemName | undefined
  readonly entries: readonly RangeEntry[]
  readonly bytes: number
}

/**
 * Turns Yjs updates into items with unique names. Each *sync*, which connects one open Yjs document
 * to its stored log, has its own maker, and so its own random `writer`.
 */
export class ItemMaker {
  readonly writer: string
  /** The edition is a new, random one, until the sync adopts that of the stored document. */
  edition: number
  readonly #partBytesMax: number
  #count = 0

  constructor(environment: DocEnvironment) {
    this.writer = toBase64Url(environment.randomBytes(6))
    this.edition = environment.randomBytes(3).reduce((number, byte) => 256 * number + byte)
    this.#partBytesMax = environment.partBytesMax
  }

  itemsOf(update: Uint8Array, generation: number): readonly Item[] {
    // A number that begins with its length sorts as text.
    const sortable = generation === 0 ? '0' : `${String(generation).length}${generation}`
    const edition = this.edition.toString(36).padStart(5, '0')
    const record = `${sortable}.${edition}${this.writer}.${this.#count++}`
    const parts = Math.ceil(update.length / this.#partBytesMax)
    if (parts <= 1) return [{ name: record, value: update }]
    return Array.from({ length: parts }, (_, part) => ({
      name: `${record}.${part}.${parts}`,
      value: update.subarray(part * this.#partBytesMax, (part + 1) * this.#partBytesMax)
    }))
  }
}

/**
 * Parses an item's name. The first capture group is the record's whole name. Within it are the
 * generation, the edition, the writer and the number. The part and the count of parts follow. The
 * name's first digit only gives the length of the generation, and is skipped.
 */
const namePattern =
  /^(\d(\d{0,9})\.(?:([\da-z]{5})(?=[\w-]{8}\.))?([\w-]+)\.(\d+))(?:\.(\d+)\.(\d+))?$/

export function parsedName(name: string | undefined): ItemName | undefined {
  const found = namePattern.exec(name ?? '')
  if (found === null) return undefined
  const [, record = '', generation, edition, writer = '', number, part = '0', parts = '1'] = found
  const parsed = {
    record,
    generation: Number(generation),
    edition: edition === undefined ? undefined : Number.parseInt(edition, 36),
    writer,
    number: Number(number),
    part: Number(part),
    parts: Number(parts)
  }
  return parsed.part < parsed.parts ? parsed : undefined
}

/**
 * Caches each entry as a record by itself, because a watch gives the same entries again after every
 * change.
 */
const asRecords = new WeakMap<RangeEntry, LogRecord>()

/** The records of which all parts are among the entries. */
export function recordsOf(entries: readonly RangeEntry[]): readonly LogRecord[] {
  const records: LogRecord[] = []
  const partsByRecord = new Map<string, LogRecord[]>()
  for (const entry of entries) {
    const single = asRecords.get(entry) ?? recordOf(entry)
    const { name } = single
    if (name === undefined || name.parts === 1) {
      records.push(single)
      continue
    }
    const parts = [...(partsByRecord.get(name.record) ?? []), single]
    partsByRecord.set(name.record, parts)
    if (parts.length === name.parts) records.push(joined(name, parts))
  }
  return records
}

/**
 * Returns a record's updates. The concurrent values (*siblings*) of a whole item are updates of
 * their own. Those of a part come from a retry, and are all the same.
 */
export function updatesOf({ entries }: LogRecord): readonly Uint8Array[] {
  if (entries.length === 1) return entries.flatMap(({ values }) => values)
  return [concatBytes(...entries.flatMap(({ values }) => values.slice(0, 1)))]
}

/**
 * Sorts the largest snapshots first, and then by time. Yjs takes updates in any order, but is much
 * faster if none comes before those that it builds on.
 */
export function inLikelyOrder(records: readonly LogRecord[]): readonly LogRecord[] {
  const snapshotBytes = ({ name, bytes }: LogRecord): number => (name?.generation === 0 ? 0 : bytes)
  return records.toSorted((a, b) => snapshotBytes(b) - snapshotBytes(a) || timeOf(a) - timeOf(b))
}

/** The hybrid time at which a record was last written. */
export function timeOf({ entries }: LogRecord): number {
  return Math.max(0, ...(entries[0]?.siblings.map(({ hybridTime }) => hybridTime) ?? []))
}

function recordOf(entry: RangeEntry): LogRecord {
  const record = {
    version: [entry.itemText, ...entry.siblings.map(({ requestId }) => requestId)].join(' '),
    name: parsedName(entry.itemText),
    entries: [entry],
    bytes: entry.values.reduce((bytes, { length }) => bytes + length, 0)
  }
  asRecords.set(entry, record)
  return record
}

function joined(name: ItemName, parts: readonly LogRecord[]): LogRecord {
  return {
    version: name.record,
    name,
    entries: parts
      .toSorted((a, b) => (a.name?.part ?? 0) - (b.name?.part ?? 0))
      .flatMap(({ entries }) => entries),
    bytes: parts.reduce((sum, { bytes }) => sum + bytes, 0)
  }
}
