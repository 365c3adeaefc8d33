/**
 * Finds the header row of a CSV file, which may lie below a title, and with it the separator.
 *
 * Neither is known in advance. So each of the first lines is parsed with each separator, and every
 * result is a *candidate*. The best candidate has the most cells that are names of the model's
 * fields.
 */
import { parse, type Options } from 'csv-parse/sync'
import { columnsMax } from '../limits.ts'
import { separators } from '../choices.ts'
import { badFile, quoted } from '../faults.ts'
import { unguarded } from '../../../app/csv/formulas.ts'
import { withBareQuotes } from './quotes.ts'

export interface Header {
  /** The names of the columns. A column without a name has an empty one. */
  readonly names: readonly string[]
  readonly line: number
  /** The number of characters before the header. */
  readonly offset: number
  /**
   * True if the header begins with a quote. The file is then taken for the exact output of a
   * program, so the import keeps the spaces around its ids, which it would otherwise trim.
   */
  readonly isQuoted: boolean
  readonly options: Options
}

interface Candidate extends Header {
  /** How many of the row's cells are names that the model or a flag expects. */
  readonly expected: number
  /** How many of its different cells begin with a letter or an underscore. */
  readonly words: number
}

/**
 * Matches the start of a file of `dynamesh export`, whose header is always its first line. For such
 * a file no later line is considered, because a line inside one of its multi-line texts may look
 * even more like a header.
 */
const exportStart = /^"(_?id|_list)"[,;\t|]"[\p{L}_]/u
const linesMax = 100
const charactersMax = 1024 * 1024

/**
 * The header is the row with the most expected names. A tie goes to the row with the most *words*,
 * which are cells that begin with a letter or an underscore, and then to the first row. Returns
 * `undefined` for a file without cells.
 */
export async function findHeader(
  chunks: AsyncIterable<string>,
  separator: string | undefined,
  isExpected: (cell: string) => boolean
): Promise<Header | undefined> {
  let start = ''
  for await (const chunk of chunks) {
    start += chunk
    if (start.length > charactersMax) break
  }
  const candidates = candidatesIn(start, separator, isExpected)
  const [best] = candidates.toSorted((a, b) => b.expected - a.expected || b.words - a.words)
  if (best === undefined) {
    const hasCells = /[^\s,;|]/.test(start)
    if (hasCells) throw badFile('the file has no header; name the columns in its first row', 1)
    return undefined
  }
  mustBeCertain(best, candidates)
  mustBeUsable(best)
  return best
}

/**
 * Parses each of the first lines with each separator, and returns the rows that have an expected
 * name or a word.
 */
function candidatesIn(
  start: string,
  separator: string | undefined,
  isExpected: (cell: string) => boolean
): readonly Candidate[] {
  const lastLine = exportStart.test(start) ? 1 : linesMax
  const candidates: Candidate[] = []
  let line = 0
  // Each match is one line with its line break.
  for (const { index: offset, 0: text } of start.matchAll(/[^\r\n]*(?:\r\n?|\n|$)/g)) {
    line++
    if (line > lastLine) break
    // A quoted cell may span lines, so the parser gets all the text from this line on.
    const rest = Buffer.from(start.slice(offset))
    for (const delimiter of separator ?? Object.values(separators)) {
      const options = optionsOf(delimiter, text)
      // `unguarded` removes the apostrophe that an export puts before a text like a formula.
      const names = firstRowOf(rest, options).map(cell => unguarded(cell).trim())
      const words = [...new Set(names)].filter(name => /^[\p{L}_]/u.test(name)).length
      const expected = new Set(names.filter(isExpected)).size
      const isQuoted = text.startsWith('"')
      if (expected + words > 0)
        candidates.push({ names, line, offset, isQuoted, options, expected, words })
    }
  }
  return candidates
}

/**
 * Refuses a guess if an earlier row could be the header too. For example, the header `Name,2026`
 * has fewer words than the row `Ada,yes` below it. Without this check, Ada's row would be taken for
 * the header, and would not be imported.
 */
function mustBeCertain(best: Candidate, candidates: readonly Candidate[]): void {
  const widthOf = ({ names }: Header): number => names.filter(name => name !== '').length
  const rival = candidates.find(
    other =>
      other.line < best.line &&
      other.options.delimiter === best.options.delimiter &&
      other.expected === best.expected &&
      widthOf(other) >= widthOf(best)
  )
  if (rival !== undefined)
    throw badFile(
      `the header may be here or in line ${best.line}; delete what is above it, and give each column its own name that begins with a letter`,
      rival.line
    )
}

function optionsOf(delimiter: string, line: string): Options {
  const [, ...later] = line.trimEnd().split(delimiter)
  return {
    delimiter,
    record_delimiter: ['\r\n', '\n', '\r'],
    relax_column_count: true,
    // By RFC 4180 spaces belong to a cell, but `id, title` shows that this file pads its cells.
    trim: later.length > 0 && later.every(cell => cell.startsWith(' '))
  }
}

function firstRowOf(bytes: Buffer, options: Options): readonly string[] {
  try {
    let first: readonly string[] = []
    parse(
      bytes,
      withBareQuotes({ ...options, to: 1 }, cells => (first = cells))
    )
    return first.slice(0, columnsMax + 1)
  } catch {
    // A title need not be CSV, and quotes are out of place with the wrong separator.
    return []
  }
}

function mustBeUsable({ names, line }: Header): void {
  if (names.length > columnsMax) throw badFile(`the header has over ${columnsMax} columns`, line)
  const twice = names.find((name, index) => name !== '' && names.indexOf(name) < index)
  if (twice !== undefined)
    throw badFile(`two columns are called ${quoted(twice)}; give one another name`, line)
}
