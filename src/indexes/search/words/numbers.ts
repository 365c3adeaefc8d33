/**
 * The keys of numbers, amounts, times and dates. Texts and queries are folded.
 *
 * A number keeps its parts in their order, so that 3/5 does not find 5/3. In its key, a space ends
 * each part: 14:30 has the key `14 :30 `. Only the number at the very end of a query lacks its last
 * space, since it is still being typed. So "12" finds 120, and "12 eggs" does not.
 *
 * A text does not say whether 1.250 is above a thousand, so it gets the keys of both readings.
 */
import { matchesOf } from './texts.ts'

/** How much of a text is read at the start of a number. No key is longer. */
const charactersMax = 40

const parts = String.raw`(?:[-/:.,']\d+)*`
/** An amount has one start, so that 50 does not find 1,250.50. Any other number has one in each part. */
const start =
  /(?<!\d[.,'])\d+(?:(?:,\d\d){1,3},\d{3})?(?:[.,']\d{3})*(?:[.,]\d{1,3})?(?![.,']?\d)|\d+/g
const asWritten = new RegExp(String.raw`^\d+${parts}`)
/** Digits in groups, which people separate by any sign: 1,250 and 1 250, or (555) 123-4567. */
const grouped = /^(?:\d{3,}\) ?\d{3,}|\d+(?=[-.,' ]\d{3}))(?:[-/:.,']\d+| \d{3,})*/
const thousands =
  /^(?<whole>[1-9]\d{3,14}|[1-9]\d{0,2}(?:(?:,\d\d)+,\d{3}|([.,' ])\d{3}(?:\2\d{3})*))(?!\d)(?<decimals>[.,]\d+)?/
/** A number with one point is an amount, and 555.123.4567 has two. */
const telephone = /^(?=(?:\D{0,2}\d){7})\d\d+(?:(?:(?:[-/ ]|\) ?)\d\d+)+|(?:\.\d\d+){2,})/
const dateOrTime =
  /^(?:\d{1,4}([-/])\d\d?(?:\1\d+)?|\d{1,4}\.\d\d?\.\d+|\d\d?:\d\d(?::\d\d)?)(?!\d)/

const [year, month, day] = [String.raw`(\d{4})`, '(1[0-2]|0?[1-9])', String.raw`([1-9]\d|0?[1-9])`]
/** The forms of a date that have one reading. 3/5/2027 has two, and is found only in its own order. */
const fullDate =
  `${year}(?:[-/.]| ?[年년] ?)${month}(?:[-/.]| ?[月월] ?)${day}(?: ?[日일])?` +
  String.raw`|${day}\.${month}\.${year}`
const dateOfText = new RegExp(`^(?:${fullDate})`)
const dateOfQuery = new RegExp(String.raw`(?<!\d[-/:.,']?)(?:${fullDate})(?![-/:.,']?\d)`, 'g')
/** The month and the day of 3月5日 are left to `unspaced-runs.ts`. */
const numberOfQuery = new RegExp(
  String.raw`(?<!\d)(?!\d\d?[月日월일])(?:[1-9]\d{0,2}(?: \d{3}(?!\d))+|\d+)${parts}`,
  'g'
)
const groupedQuery = /^(?:[1-9]\d{0,2}[.,' ]\d{3}(?!\d)|\d+-\d{3})/

/** Turns 3/5 into 03/05. */
export const padded = (date: string): string => date.replace(/(?<!\d)\d(?!\d)/g, '0$&')
/** Turns 03/05 into 3/5, and 09:05 into 9:05. */
export const unpadded = (date: string): string => date.replace(/(?<![\d:])0(?=\d(?!\d))/g, '')

/** A slash equals a hyphen, and a comma equals a point. But 3/5, 3.5 and 3:5 differ. */
const keyOf = (number: string): string =>
  `${number.replace(/\D/g, sign => (sign === ':' ? ' :' : '-/'.includes(sign) ? ' -' : ' .'))} `

/** It begins with a comma, which only a grouped query does too. So 1.5 does not find 1500. */
const keyOfGroups = (number: string): string => `,${number.replace(/\D+/g, ' ')} `

function keyOfDate([, ...found]: RegExpExecArray): string {
  const yearFirst = found[0] === undefined ? found.slice(3).reverse() : found.slice(0, 3)
  return keyOf(unpadded(yearFirst.join('-')))
}

export const keysOfNumbers = (text: string): readonly string[] =>
  matchesOf(text, start).flatMap(({ index }) =>
    keysAtStartOf(text.slice(index, index + charactersMax))
  )

function keysAtStartOf(text: string): readonly string[] {
  const keys = [keyOf(asWritten.exec(text)?.[0] ?? '')]
  const [short] = dateOrTime.exec(text) ?? []
  if (short) keys.push(keyOf(padded(short)), keyOf(unpadded(short)))
  const date = dateOfText.exec(text)
  if (date) return [...keys, keyOfDate(date)]
  const [groups] = grouped.exec(text) ?? []
  if (groups) keys.push(keyOfGroups(groups))
  const { whole, decimals = '' } = thousands.exec(text)?.groups ?? {}
  if (whole) {
    const digits = whole.replace(/\D/g, '')
    keys.push(
      keyOf(digits + decimals),
      keyOfGroups(digits.replace(/\B(?=(\d{3})+$)/g, ',') + decimals)
    )
  }
  const [dialled] = telephone.exec(text) ?? []
  if (dialled) keys.push(keyOf(dialled.replace(/\D/g, '')))
  return keys
}

/** Takes the full dates out of a query, since a text may have them in another form. */
export function datesOf(query: string): {
  readonly prefixes: readonly string[]
  readonly rest: string
} {
  const prefixes = matchesOf(query, dateOfQuery).map(date => {
    // 2027-03-1 may go on as the 15th, and 2027-03-01 cannot.
    const isBeingTyped = date.index + date[0].length === query.length && /\D\d$/.test(query)
    return isBeingTyped ? keyOfDate(date).trimEnd() : keyOfDate(date)
  })
  return { prefixes, rest: query.replace(dateOfQuery, '\n') }
}

export const prefixesOfNumbers = (query: string): readonly string[] =>
  matchesOf(query, numberOfQuery).map(({ 0: number, index }) => {
    const key = groupedQuery.test(number) ? keyOfGroups(number) : keyOf(number)
    return index + number.length === query.length ? key.trimEnd() : key
  })
