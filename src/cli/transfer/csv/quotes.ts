/**
 * The rule for quotes in imported CSV. It is as strict as RFC 4180, because a stray quote at the
 * start of a cell makes the parser read the following rows as part of that cell. The one exception
 * is a *bare* quote, in a cell that does not begin with a quote, as in `5" pipe`. Such a quote
 * opens nothing, so it is taken as text.
 */
import { CsvError, type Options } from 'csv-parse'

interface RawRow {
  readonly record: readonly string[]
  readonly raw: string
}

/**
 * Returns options for `csv-parse` that allow bare quotes, and pass each row to `take`. The option
 * `relax_quotes` allows them, but it also lets text follow a closing quote, as in `"a"b`. So the
 * raw text of each row with a quote is checked against a stricter regular expression.
 */
export function withBareQuotes(
  options: Options,
  take: (cells: readonly string[]) => void
): Options {
  const separator = `\\u${String(options.delimiter).charCodeAt(0).toString(16).padStart(4, '0')}`
  // A regular expression for white space other than the separator. It includes U+FFFD: where the
  // parser has trimmed a space of several bytes, `raw` has only its first byte, which decodes to
  // that character.
  const space = `(?:[^\\S${separator}]|\\uFFFD)*`
  const padding = options.trim === true ? space : ''
  // A cell is either quoted as a whole, or is bare text. Bare text must not begin with a quote, not
  // even after spaces or an `=`. So the cells ` "a,b"` (unless spaces are trimmed) and `="007"` are
  // refused, because their quotes are hardly meant as text.
  const cell = `(?:${padding}"[^"]*(?:""[^"]*)*"${padding}|(?!${space}=?")[^${separator}\\r\\n]*)`
  const row = new RegExp(`^${cell}(?:${separator}${cell})*[\\r\\n]*$`)
  return {
    ...options,
    relax_quotes: true,
    raw: true,
    on_record: (given: unknown) => {
      const { record, raw } = given as RawRow
      if (record.some(text => text.includes('"')) && !row.test(raw))
        throw new CsvError('CSV_INVALID_CLOSING_QUOTE', 'A quote is out of place.')
      take(record)
      // `take` has the row, so the parser is told to leave it out of its own output.
      return null
    }
  }
}
