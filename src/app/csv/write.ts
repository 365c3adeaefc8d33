/** Writes CSV, for an app's downloads and for `dynamesh export`. */
import { stringify } from 'csv-stringify/sync'
import { OptionReader } from '../../store/support/option-reader.ts'
import { guarded } from './formulas.ts'

/** Options of `csvOf`. */
export interface CsvOptions {
  /** A comma, a semicolon, a tab or a bar. @default ',' */
  readonly separator?: string | undefined
  /** With `'comma'`, 1.5 is written as `1,5`. @default 'point' */
  readonly decimal?: 'point' | 'comma' | undefined
}

/**
 * Returns rows of cells as CSV for a spreadsheet, with a byte order mark. A text that could run as a
 * formula gets an apostrophe before it. A `Date` is written in ISO 8601, an object as JSON, and `null`
 * as an empty cell. `separator` may be a comma, a semicolon, a tab or a bar. Throws `ERR_OPTIONS`.
 *
 * @example const sheet = csvOf([['Customer', 'Euros'], ['Cara', 90.5]], { separator: ';', decimal: 'comma' })
 */
export function csvOf(rows: readonly (readonly unknown[])[], options?: CsvOptions): string {
  const reader = new OptionReader('csvOf', options, ['separator', 'decimal'])
  if (!/^[,;\t|]$/.test(reader.text('separator', ',', 16)))
    reader.problem('ERR_OPTIONS', 'separator must be a comma, a semicolon, a tab or a bar')
  if (!/^(point|comma)$/.test(reader.text('decimal', 'point', 16)))
    reader.problem('ERR_OPTIONS', "decimal must be 'point' or 'comma'")
  if (!Array.isArray(rows) || !rows.every(row => Array.isArray(row)))
    reader.problem('ERR_OPTIONS', 'the rows must be an array of arrays, with the header first')
  reader.finish()
  return `\uFEFF${csvLines(rows, options ?? {})}`
}

export function csvLines(
  rows: readonly (readonly unknown[])[],
  { separator = ',', decimal }: CsvOptions
): string {
  return stringify([...rows], {
    delimiter: separator,
    record_delimiter: 'windows',
    cast: {
      string: textCell,
      object: value => textCell(JSON.stringify(value)),
      boolean: value => String(value),
      date: value => value.toJSON(),
      number: value => numberText(value, decimal)
    }
  })
}

const textCell = (text: string): { value: string; quoted: boolean } => ({
  value: guarded(text),
  quoted: true
})

/**
 * Formats a number. A spreadsheet could take the point in 1.234 for a thousands separator, and read
 * 1234. So a number with 1 to 999 before the point and exactly three digits after it gets a
 * trailing zero: 1.2340.
 */
function numberText(value: number, decimal: CsvOptions['decimal']): string {
  const text = String(value).replace(/^-?[1-9]\d{0,2}\.\d{3}$/, digits => `${digits}0`)
  return decimal === 'comma' ? text.replace('.', ',') : text
}
