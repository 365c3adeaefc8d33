/**
 * Parses localised numbers, such as `1,234.5` and `1.234,5`. A text has one *reading* for each
 * decimal separator that fits it, so `1.234` has two. `spellings.ts` chooses between them.
 */
import type { Decimal } from '../choices.ts'
import type { Readings } from './spellings.ts'

const charactersMax = 400

/**
 * Builds the pattern of a number with the decimal separator `mark` and the thousands separator
 * `group`. It captures the sign, the whole part, the fraction and the exponent. The whole part is
 * plain, grouped by thousands, or grouped as in India, by two digits above the thousands:
 * `12,34,567`.
 */
const patternOf = (mark: string, group: string): RegExp =>
  new RegExp(
    String.raw`^([+-]?)(?=[${mark}]?\d)(\d*|[1-9]\d{0,2}(?:[${group} '’]\d{3})+|[1-9]\d?(?:,\d\d)+[${group}](?<=,)\d{3})(?:[${mark}](\d+))?(e[+-]?\d+)?$`,
    'i'
  )
const patterns = [
  ['point', patternOf('.', ',')],
  ['comma', patternOf(',', '.')]
] as const

/** Each reading is in the spelling of JSON. A unit or a currency makes a text no number. */
export function numberReadings(text: string): Readings<Decimal> {
  const readings = new Map<Decimal, string>()
  if (text.length > charactersMax) return readings
  if (/^[1-9]\d*$/.test(text)) return readings.set('point', text).set('comma', text)
  const tidy = text
    .trim()
    .replaceAll(/[\u00A0\u2009\u202F]/g, ' ')
    .replace('\u2212', '-')
  for (const [decimal, pattern] of patterns) {
    const [, sign, whole, fraction, exponent = ''] = pattern.exec(tidy) ?? []
    // Nobody groups the thousands before an exponent.
    if (whole === undefined || (exponent !== '' && /\D/.test(whole))) continue
    const digits = whole.replaceAll(/^0+|\D/g, '') || '0'
    readings.set(
      decimal,
      `${sign === '-' ? '-' : ''}${digits}${fraction === undefined ? '' : `.${fraction}`}${exponent}`
    )
  }
  return readings
}

/**
 * True for a number that has lost digits. A spreadsheet shows a number of 12 digits or more in a
 * rounded form, and also saves it in that form: 4006381234567 becomes 4.00638E+12.
 */
export function lacksDigits(text: string): boolean {
  const [, fraction = '', exponent] = /^-?[1-9](?:[.,](\d+))?E\+(\d{2,3})$/.exec(text.trim()) ?? []
  return Number(exponent) >= 11 && fraction.length < Number(exponent)
}
