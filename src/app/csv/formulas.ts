/**
 * Keeps a spreadsheet from running a user's text as a formula (CSV injection), by putting an
 * apostrophe before it. For example, `=1+1` is exported as `'=1+1`. A text that already has
 * apostrophes before a formula gets one more, so an import can always take one off.
 *
 * The option `escape_formulas` of csv-stringify would not do. An import cannot undo its escaping,
 * and it looks only at a text's first character. A formula can also begin later in the text. Say
 * that we export `a;=1+1` with commas as separators, and a spreadsheet expects semicolons. It
 * ignores the CSV quotes around the text, and begins a new cell at `=1+1`. The same can happen
 * after a line break.
 */
/** The characters that begin a formula, also in their full-width forms. */
const sign = String.raw`[=+\-@＝＋－＠]`
/**
 * Looks ahead for a formula at the start of a cell: after any apostrophes comes a control
 * character, or a sign behind spaces and quotes.
 */
const atStart = String.raw`(?='*(?:[\t\r\n\0]|[\s"]*${sign}))`
/**
 * Matches a bullet point such as `- milk`. It needs no guard: it can call nothing, and notes are
 * full of them.
 */
const bullet = String.raw`[+\-@][\p{L}\p{N} .]*[\p{L}\p{N}.](?:[\r\n]|$)`
/**
 * Looks ahead for a formula inside a cell: after any apostrophes and quotes comes a sign that
 * begins no bullet point.
 */
const inside = `(?='*"*(?!${bullet})${sign})`
const afterSeparator = String.raw`(?<=[,;\t\r\n])`

const startPlace = new RegExp(`^${atStart}`, 'u')
const startGuard = new RegExp(`^'${atStart}`, 'u')
const innerPlaces = new RegExp(afterSeparator + inside, 'gu')
const innerGuards = new RegExp(`${afterSeparator}'${inside}`, 'gu')

/** Adds the apostrophes, for an export. */
export const guarded = (text: string): string =>
  text.replace(innerPlaces, "'").replace(startPlace, "'")

/** Removes the apostrophes that `guarded` has added, for an import. */
export const unguarded = (cell: string): string =>
  cell.includes("'") ? cell.replace(startGuard, '').replace(innerGuards, '') : cell
