/**
 * Streams the file of `dynamesh import` as *records*, each of which is one key with its value. It
 * detects JSON or CSV, and `row-reader.ts` converts each row. An import reads the file several
 * times, and never holds it in memory.
 */
import { stat } from 'node:fs/promises'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import { bytesOf } from '../shell/terminal/backup-file.ts'
import type { BadRecords } from './bad-records.ts'
import type { ImportChoices } from './choices.ts'
import { findHeader, type Header } from './csv/header.ts'
import { cellsByColumn, csvRows, idColumnOf } from './csv/rows.ts'
import { decodedChunks } from './decoded-chunks.ts'
import { recordTexts, type RecordText } from './record-texts.ts'
import { badFile, listed } from './faults.ts'
import type { ImportedRecord, RecordRules } from './records.ts'
import { RowReader } from './row-reader.ts'

export interface LocatedRecord {
  readonly record: ImportedRecord
  readonly place: RecordText
}

interface Source {
  readonly path: string
  /** The file as the operator has named it. */
  readonly name: string
  readonly rules: RecordRules
  readonly choices: ImportChoices
  readonly signal: AbortSignal
}

/** A record's place in the file, and a function that converts it and throws if it is bad. */
type LazyRecord = readonly [place: RecordText, read: () => ImportedRecord]

/** The format is detected from this many bytes at the start of the file. */
const startBytes = 1024
const tableExtension = /\.(csv|tsv)(\.gz)?$/i
const jsonExtension = /\.(nd)?jsonl?(\.gz)?$/i
const jsonLinesExtension = /\.(jsonl|ndjson)(\.gz)?$/i
/** After any brackets, the text begins with `{"`, or has nothing else. */
const surelyJsonStart = /^[\s[\]]*(\{\s*"|$)/
/** The text is empty, or begins with `[` or `{`. */
const likelyJsonStart = /^[\s,\p{Cc}]*([[{]|$)/u

export class ImportFile {
  readonly #source: Source
  readonly #reader: RowReader
  #header: Header | undefined

  constructor(source: Source) {
    this.#source = source
    this.#reader = new RowReader(source.rules, source.choices)
  }

  /** What was assumed, or left out, in the records that have been read. */
  get warnings(): readonly string[] {
    const { unknown, values } = this.#reader
    const line = this.#header?.line ?? 1
    return [
      line > 1 && `the header is in line ${line}, and what is above it is left out`,
      unknown.size > 0 && `these columns are left out: ${listed([...unknown])}`,
      values.datesAsText.size > 0 &&
        `the dates in ${listed([...values.datesAsText])} stay as they are typed, since the model takes any text; --type COLUMN=date writes them like 2027-01-31`
    ].filter(warning => warning !== false)
  }

  /** Yields the good records, and adds the others to `problems`. */
  async *records(problems: BadRecords): AsyncIterable<LocatedRecord> {
    const { values, columns } = this.#reader
    let hasRecords = false
    try {
      for await (const [place, read] of this.#lazyRecords()) {
        if (problems.isFull) return
        // A number such as 1.234, or a date such as 01/02/2027, can be read in two ways. Reading
        // the first such value fails, and asks for a *survey* of the whole file, in which other
        // values of the column may show which way is right. So a record that has failed is read
        // once more, and only a second failure is reported.
        let record = tryRead(read)
        if (values.spellings.survey === 'wanted') await this.#survey()
        record ??= problems.attempt(place, read)
        hasRecords = true
        if (record !== undefined) yield { record, place }
      }
    } catch (error) {
      if (!isStoreError(error) || error.code !== 'ERR_VALUE_MALFORMED') throw error
      problems.add({ line: Number(error.details['line']), column: 1 }, error.message)
    }
    // `unmet` has the columns that a flag names and no row has. That is probably a typo, and a
    // mistyped --skip would import the very column that was to stay out.
    if (hasRecords && problems.isEmpty && columns.unmet.size > 0)
      throw usageError(
        `A flag names ${listed([...columns.unmet])}, but ${this.#source.name} has no such column for a field. Nothing was written.`
      )
  }

  /**
   * Throws if the file has nothing but white space, which is what a failed export leaves. A table
   * without rows still has its header, and an array its brackets. Only JSON lines can be empty, as
   * `dynamesh export` writes them for an empty list, but the name or --format must say so.
   */
  async mustNotBeEmpty(): Promise<void> {
    const { name, path, choices } = this.#source
    const isLines = choices.format ? choices.format === 'json' : jsonLinesExtension.test(name)
    // gzip writes a header even for no bytes.
    const lacksGzipHeader = /\.gz$/i.test(name) && (await stat(path)).size === 0
    if (isLines && !lacksGzipHeader) return
    for await (const text of this.#text()) if (/\S/.test(text)) return
    const advice = lacksGzipHeader ? '' : ' For JSON lines that may be empty, add --format json.'
    throw usageError(`${name} is empty, so its export may have failed.${advice}`)
  }

  /**
   * Reads the whole file once more, to learn how each column writes its numbers and dates
   * (`values/spellings.ts`).
   */
  async #survey(): Promise<void> {
    const { spellings } = this.#reader.values
    spellings.survey = 'running'
    for await (const [, read] of this.#lazyRecords()) tryRead(read)
    spellings.survey = 'done'
  }

  async *#lazyRecords(): AsyncIterable<LazyRecord> {
    const { choices, rules } = this.#source
    const reader = this.#reader
    let count = 0
    if ((await this.#format()) === 'json') {
      for await (const place of recordTexts(this.#text())) {
        const number = ++count
        yield [place, () => reader.fromJson(place.text, number)]
      }
      return
    }
    this.#header ??= await findHeader(this.#text(), choices.separator, cell =>
      reader.columns.isExpected(cell, rules.fieldOf(rules.list ?? ''))
    )
    const header = this.#header
    if (header === undefined) return
    const id = choices.makesIds ? undefined : idColumnOf(header, reader.columns)
    for await (const { cells, line } of csvRows(this.#text(), header)) {
      const number = ++count
      yield [
        { text: cells.join(), line, column: 1 },
        () => reader.fromCells(cellsByColumn(cells, header, id), id, number)
      ]
    }
  }

  async #format(): Promise<'csv' | 'json'> {
    const { name, choices } = this.#source
    if (choices.format !== undefined) return choices.format
    let bytes = Buffer.alloc(0)
    for await (const chunk of this.#bytes()) {
      bytes = Buffer.concat([bytes, chunk])
      if (bytes.length >= startBytes) break
    }
    // The magic numbers of ZIP, which `.xlsx` uses, and of the older `.xls`.
    if (/^(504b0304|d0cf11e0)/.test(bytes.toString('hex', 0, 4)))
      throw badFile('this is a workbook or a ZIP archive; save the sheet as CSV, or unpack it', 1)
    const start = new TextDecoder(choices.encoding).decode(bytes)
    // A file that is named like a table counts as JSON only if its start leaves no doubt. For any
    // other name, a likely start is enough.
    const isJson = tableExtension.test(name)
      ? surelyJsonStart.test(start)
      : jsonExtension.test(name) || likelyJsonStart.test(start)
    return isJson ? 'json' : 'csv'
  }

  #text(): AsyncIterable<string> {
    return decodedChunks(this.#bytes(), this.#source.choices.encoding)
  }

  async *#bytes(): AsyncIterable<Uint8Array> {
    for await (const chunk of bytesOf(this.#source.path)) {
      if (this.#source.signal.aborted) throw new StoreError('ERR_ABORTED', 'Interrupted.')
      yield chunk
    }
  }
}

function tryRead(read: () => ImportedRecord): ImportedRecord | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
