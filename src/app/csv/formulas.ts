/**
 * Keeps a spreadsheet from running a user's text as a formula (CSV injection), by an apostrophe
 * before it. A text that has apostrophes there gets one more, so an import can take one off.
 *
 * The option `escape_formulas` of csv-stringify cannot be undone, and looks only at the first
 * character. But a spreadsheet that expects another separator ignores the quotes, and begins a cell
 * in the middle of `a;=1+1`, or after a line break.
 */
/** The characters that begin a formula, also in their full-width forms. */
const sign = String.raw`[=+\-@＝＋－＠]`
/** After any apostrophes: a control character, or a sign behind spaces and quotes. */
const atStart = String.raw`(?='*(?:[\t\r\n\0]|[\s"]*${sign}))`
/** A line like `- milk` can call nothing, and notes are full of them. */
const bullet = String.raw`[+\-@][\p{L}\p{N} .]*[\p{L}\p{N}.](?:[\r\n]|$)`
/** After any apostrophes and quotes: a sign that begins no bullet point. */
const inside = `(?='*"*(?!${bullet})${sign})`
const afterSeparator = String.raw`(?<=[,;\t\r\n])`

const startPlace = new RegExp(`^${atStart}`, 'u')
const startGuard = new RegExp(`^'${atStart}`, 'u')
const innerPlaces = new RegExp(afterSeparator + inside, 'gu')
const innerGuards = new RegExp(`${afterSeparator}'${inside}`, 'gu')

export const guarded = (text: string): string =>
  text.replace(innerPlaces, "'").replace(startPlace, "'")

export const unguarded = (cell: string): string =>
  cell.includes("'") ? cell.replace(startGuard, '').replace(innerGuards, '') : cell
