/**
 * The kinds of characters that a search tells apart, each as the inside of a regular expression's
 * class. They come from a table, because `\p{…}` changes with the runtime's Unicode: ★ is a
 * pictograph in Unicode 16, and is none in 17.
 */
import { characterTable } from './character-table.ts'

type Range = readonly [first: number, last: number]

const rangesByKind: Record<string, Range[]> = {}
let next = 0
for (const [, kind = '', length] of characterTable.matchAll(/([A-Z])(\d*)/g)) {
  const first = next
  next += Number(length || 1)
  ;(rangesByKind[kind] ??= []).push([first, next - 1])
}

const escaped = (code: number): string => `\\u{${code.toString(16)}}`
const classOf = (...kinds: readonly string[]): string =>
  kinds
    .flatMap(kind => rangesByKind[kind] ?? [])
    .map(range => range.map(escaped).join('-'))
    .join('')

/** The letters of the scripts that have spaces between their words. */
export const letters = classOf('L', 'N')
/** The letters of Chinese, Japanese, Korean, Thai, Lao, Khmer and Burmese. */
export const unspacedLetters = classOf('U')
export const marks = classOf('M')
/** The decimal digits of all scripts. */
export const digits = classOf('D')
/** Emoji, currencies and their like. What is still unassigned counts too, as next year's emoji. */
export const symbols = classOf('S', 'X')
/** Soft hyphens, variation selectors, skin tones and their like. */
export const ignorables = classOf('I')
/**
 * The letters and marks that are newer than Unicode 14, and all that is unassigned. Runtimes differ
 * in their case and their normal form. For all other characters, Unicode keeps both stable.
 */
export const unsettled = classOf('N', 'X')

/** Unicode encodes each script's digits in a row from 0 to 9. */
export function valueOfDigit(digit: string): number {
  const code = digit.codePointAt(0) as number
  const [zero] = rangesByKind['D']?.find(([, last]) => code <= last) ?? [code]
  return (code - zero) % 10
}
