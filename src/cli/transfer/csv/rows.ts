/**
 * Parses and validates the rows below the header of a CSV file, for `dynamesh import`.
 *
 * `header.isQuoted` is true if the header begins with a quote. The file is then taken for the exact
 * output of a program, and not for a spreadsheet that a person has edited. So spaces in its ids are
 * kept, and its last row is not suspected of being a total.
 */
import { CsvError, parse } from 'csv-parse'
import { counted } from '../../../dynamo/core/text/counted.ts'
import { recordCharactersMax } from '../limits.ts'
import { ownColumns, type Columns } from '../columns.ts'
import { bad, badFile, listed, quoted } from '../faults.ts'
import { lineBreaksIn } from '../decoded-chunks.ts'
import { unguarded } from '../../../app/csv/formulas.ts'
import type { Header } from './header.ts'
import { withBareQuotes } from './quotes.ts'

interface Row {
  readonly cells: readonly string[]
  /** Where it begins. */
  readonly line: number
}

/** Matches the label of a spreadsheet's row of totals, in several languages. */
const totalLabel = /^(grand total|totals?|totale|totaal|sum|summe|gesamt):?$/i
/** Matches a number such as `4.00638E+12`. */
const scientificNotation = /^\d([.,]\d+)?E\+\d\d$/
const isFilled = (cell: string): boolean => cell.trim() !== ''

/**
 * Yields the rows that are not empty. Throws `ERR_VALUE_MALFORMED` for a fault of the whole file,
 * such as an unclosed quote, after which no further row can be found.
 */
export async function* csvRows(chunks: AsyncIterable<string>, header: Header): AsyncIterable<Row> {
  let count = 0
  let last = undefined as Row | undefined
  for await (const rows of parsedRows(chunks, header))
    for (const row of rows) {
      if (row.line === header.line || !row.cells.some(isFilled)) continue
      if (last !== undefined) mustHaveSameWidth(last, row, header)
      count++
      last = row
      yield row
    }
  // Only a spreadsheet with at least two rows above its last one is suspected of ending in a total.
  if (last !== undefined && count > 2 && !header.isQuoted) mustNotBeTotal(last)
}

/** A spreadsheet may end in a row of totals, which must not become an entry. */
function mustNotBeTotal(last: Row): void {
  const firstCell = last.cells.find(isFilled)?.trim() ?? ''
  if (totalLabel.test(firstCell))
    throw badFile(
      'the last row seems to be a total; delete it, or move it up if it is an entry',
      last.line
    )
}

/**
 * Compares the widths of two neighbouring rows. Some programs end each row with a separator, so an
 * empty cell beyond the header is fine if all rows have it. If only one row has it, that row
 * probably has an unquoted separator in a cell, and its later cells have shifted by a column.
 */
function mustHaveSameWidth(one: Row, other: Row, { names }: Header): void {
  const { cells, line } = one.cells.length > other.cells.length ? one : other
  if (one.cells.length === other.cells.length || cells.length <= names.length) return
  // `cellsByColumn` refuses a filled cell beyond the header.
  if (!cells.slice(names.length).some(isFilled))
    throw badFile(wrongWidthMessage(cells, names.length), line)
}

const wrongWidthMessage = (cells: readonly string[], width: number): string =>
  `the row has ${counted(cells.length, 'cell', 'cells')}, and the header has ${width}; give each column a cell, and put a cell that has the separator in quotes`

/** Feeds the file from its header on to the parser, and yields the rows that each chunk ends. */
async function* parsedRows(
  chunks: AsyncIterable<string>,
  header: Header
): AsyncIterable<readonly Row[]> {
  const rows: Row[] = []
  let line = header.line
  let charactersToSkip = header.offset
  let unfinishedRowCharacters = 0
  const parser = parse(
    // The rows come by a callback, because a stream that fails drops the good rows that it has
    // buffered. Lines are counted here, because the parser counts CRLF in a cell as two.
    withBareQuotes(header.options, cells => {
      rows.push({ cells, line })
      line += 1 + lineBreaksIn(cells.join())
      unfinishedRowCharacters = 0
    })
  )
  // An `error` event without a listener would crash the process. The error itself is handled below,
  // where the callbacks of `write` and `end` get it.
  parser.on('error', () => undefined)
  let fault: unknown
  for await (const chunk of chunks) {
    const text = chunk.slice(charactersToSkip)
    charactersToSkip -= chunk.length - text.length
    unfinishedRowCharacters += text.length
    if (unfinishedRowCharacters > recordCharactersMax)
      throw badFile('this row does not end; is a closing quote missing?', line)
    fault = await new Promise(resolve => parser.write(text, resolve))
    if (fault instanceof Error) break
    yield rows.splice(0)
  }
  fault ??= await new Promise(resolve => parser.end((error?: Error) => resolve(error)))
  yield rows
  if (fault instanceof CsvError)
    throw badFile(
      'a quote is not closed, or is out of place; put such a cell in quotes and double its own, like "5"" pipe"',
      line
    )
  if (fault instanceof Error) throw fault
}

/** An export has both `_id` and `id` if the entries have a field `id`. */
export function idColumnOf({ names, line }: Header, columns: Columns): string {
  const id = columns.idAmong(names, [ownColumns.id, 'id'])
  if (id !== undefined) return id
  throw badFile(
    `the column of the ids is not among ${listed(names)}; name it with --id COLUMN, or let --new-ids make them`,
    line
  )
}

/** Throws for a row that does not fit the header, because its cells may have shifted. */
export function cellsByColumn(
  cells: readonly string[],
  { names, isQuoted }: Header,
  id: string | undefined
): Map<string, string> {
  const width = names.findLastIndex(isFilled) + 1
  if (cells.length < width || cells.slice(names.length).some(isFilled))
    throw bad(wrongWidthMessage(cells, width))
  if (names.every((name, index) => name === cells[index]?.trim()))
    throw bad('the header is here again; delete this row')
  const row = new Map<string, string>()
  for (const [index, name] of names.entries()) {
    const cell = cells[index] ?? ''
    if (name === id) mustBeId(cell, id, isQuoted)
    // `unguarded` removes the apostrophe that an export puts before a text that looks like a
    // formula.
    if (name !== '') row.set(name, unguarded(name === id && !isQuoted ? cell.trim() : cell))
    else if (isFilled(cell)) row.set(`column ${index + 1}`, unguarded(cell))
  }
  return row
}

function mustBeId(cell: string, column: string, isQuoted: boolean): void {
  // An id that has only spaces counts as missing, except in a quoted file.
  const isMissing = isQuoted ? cell === '' : !isFilled(cell)
  if (isMissing) throw bad(`the row has no id in the column ${quoted(column)}`)
  if (scientificNotation.test(cell))
    throw bad(`a spreadsheet has cut the id ${cell} short; format that column as text`)
}
