/**
 * Type coercion for `dynamesh import`. It turns a cell of a table, or a JSON value of the wrong
 * type, into the value that a field of the app's model needs, such as the text `"12"` into the
 * number 12. A value that cannot be converted is passed on unchanged, so that the model refuses it
 * with its own error message.
 *
 * The importer learns a field's type by trying values on it (`field.ts`):
 * - `field.takes(value)` is true if the value passes the field's validation.
 * - `field.expects(value)` is true if the value also has the type that the app means. A field
 *   `register(0)` takes anything, even the text `"12"`. But its default shows that the app means a
 *   number, so it does not expect that text.
 * - `field.fallback` is the field's default value, and `field.empty` is what an empty cell gives.
 *
 * `fromCell` and `fromJson` both lead to `#read`, which chooses the type. `#number`, `#date`,
 * `#json` and `flagOf` (a *flag* is a boolean) then parse the text, and refuse a text that can be
 * read in two ways.
 */
import type { StoreError } from '../../../dynamo/core/errors.ts'
import { parseJson } from '../../data/entries/json-value.ts'
import { shellQuoted } from '../../shell/invocation/invocation-text.ts'
import type { ImportChoices, Kind } from '../choices.ts'
import { bad, quoted } from '../faults.ts'
import { instantsMs, writtenDate, type WrittenDate } from './dates.ts'
import type { Field } from './field.ts'
import { digitsOf, isPlainObject, LongNumber, textOf } from './foreign.ts'
import { lacksDigits, numberReadings } from './numbers.ts'
import { Spellings } from './spellings.ts'

export interface Target {
  readonly column: string
  readonly field: Field
  /** What `--type` says. */
  readonly kind?: Kind | undefined
  /**
   * True for a row that another program has written, as opposed to a record of `dynamesh export`.
   * Its types may differ from the model's, so a value is converted unless the field `expects` it.
   */
  readonly isForeign?: boolean
}

interface Cell extends Target {
  readonly text: string
  /** True for a number of JSON, whose point is a decimal point. */
  readonly isNumber?: boolean
}

type Choices = Partial<
  Pick<ImportChoices, 'decimal' | 'dates' | 'timeZone' | 'rounds' | 'fillsDefaults'>
>

/** A spreadsheet writes its booleans in the language of its user. */
const trueWords = /^(true|t|yes|y|1|x|checked|wahr|ja|vrai|oui|verdadero|sí|vero|waar|verdadeiro)$/i
const falseWords = /^(false|f|no|n|0|unchecked|falsch|nein|faux|non|falso|onwaar)$/i
/**
 * The smallest number that counts as milliseconds since 1970. A smaller one is more likely a count
 * of seconds or days.
 */
const timeMsMin = 1e10
/** The most columns that the warning about `datesAsText` names. */
const namedColumnsMax = 10

const jsonStart = /^[[{]/
/** A date with its year last, such as 31.1.2027 or 1/31/2027. */
const localDate = /^\d\d?[./-]\d\d?[./-]\d{4}$/
/** A text that begins with a plus or a leading zero, such as a phone number, is no number. */
const phoneNumberStart = /^(\+|0\d)/
/** The dumps of databases write a missing value as `NULL` or `\N`. */
const nullWords = /^(null|\\N)$/i

export class ValueReader {
  /** Decides an ambiguous cell, such as `01/02/2027`, by the other cells of its column. */
  readonly spellings: Spellings = new Spellings()
  /** Columns whose dates have stayed as they were typed, because their field takes any text. */
  readonly datesAsText: Set<string> = new Set()
  readonly #choices: Choices

  constructor(choices: Choices) {
    this.#choices = choices
  }

  /**
   * Converts a value of a JSON file for its field. Returns `input` itself if there is nothing to
   * convert.
   */
  fromJson(input: unknown, target: Target): unknown {
    const { column, field, kind } = target
    const fits = (): boolean =>
      target.isForeign === true ? field.expects(input) : field.takes(input)
    if (input === null) return fits() ? null : this.#missing({ ...target, text: 'null' })
    const isLong = input instanceof LongNumber
    if (kind === undefined && !isLong && fits()) return input
    const digits = digitsOf(input)
    const text = digits ?? textOf(input)
    if (text === undefined) return this.#convertParts(input, target)
    const cell = { column, field, kind, text, isNumber: digits !== undefined }
    // A number with more digits than a double holds is passed on as it is if the field wants a
    // number. Otherwise its digits are read like a cell, so that a text field gets them all.
    return isLong && kind === undefined && field.expects(Number(text)) ? input : this.#read(cell)
  }

  /** Converts the text of a table's cell. It refuses a number that a spreadsheet has cut short. */
  fromCell(text: string, { column, field, kind }: Target): unknown {
    const cell = { column, field, kind, text }
    const value = this.#read(cell)
    // A spreadsheet saves 4006381234567 as 4.00638E+12, and `lacksDigits` finds such a text. But a
    // number beyond the safe integers, such as 6.02E+23, is accepted: a number field could not hold
    // all its digits anyway.
    const isHuge = typeof value === 'number' && !Number.isSafeInteger(value)
    if (!lacksDigits(text) || isHuge || this.#choices.rounds === true) return value
    throw misread(
      cell,
      'is how a spreadsheet cuts a long number short; format that column as text, leave it out with --skip, or take it as it is with --round'
    )
  }

  /**
   * Converts the fields of an object, or the items of an array if its field takes them as texts.
   */
  #convertParts(input: unknown, { column, field }: Target): unknown {
    if (Array.isArray(input)) {
      const texts = input.map((part: unknown) => textOf(part) ?? part)
      return field.takes(texts) ? texts : input
    }
    if (!isPlainObject(input)) return input
    const parts = Object.entries(input).map(
      ([name, part]) =>
        [
          name,
          this.fromJson(part, { column: `${column}.${name}`, field: field.part(name) })
        ] as const
    )
    return Object.fromEntries(parts.filter(([, part]) => part !== undefined))
  }

  /**
   * Chooses how to read a cell: by the kind that `--type` names, or else by `defaultType`, the type of
   * the field's default value, or else by what the field accepts.
   */
  #read(cell: Cell): unknown {
    const { text, field, kind } = cell
    const defaultType = typeof field.fallback
    const isText =
      kind === 'text' || (kind === undefined && defaultType === 'string' && field.takes(text))
    if (text !== '' && isText) return this.#text(cell)
    // An empty cell is how a table says "no text", "no tick" or "none counted". But a temperature
    // that was not measured is not 0.
    const isMeasure = defaultType === 'number' && field.type?.needsDots === false
    if (text.trim() === '') return isMeasure ? this.#missing(cell) : field.empty
    if (kind === 'date') return this.#date(cell)
    if (kind === 'json') return this.#json(cell)
    if (kind === 'number') return this.#number(cell)
    if (kind === 'flag') return flagOf(cell)
    const readings = defaultType === 'number' ? numberReadings(text) : undefined
    if (readings?.size) return this.#number(cell, readings)
    if (defaultType === 'boolean' && isFlag(text)) return flagOf(cell)
    return field.expects(text) ? this.#textUnlessAmbiguous(cell) : this.#converted(cell)
  }

  /**
   * Handles a cell that says "no value", where the field cannot say that. A codec's entry just
   * leaves the field out. A data type would store its default, which nobody has entered.
   */
  #missing(cell: Cell): unknown {
    const { field } = cell
    if (field.type === undefined || this.#choices.fillsDefaults === true) return field.empty
    throw misread(
      cell,
      `is no value that its field can have; fill it in, or store the default ${JSON.stringify(field.fallback)} with --fill-defaults`
    )
  }

  /** Takes the text as it is, and notes its column in `datesAsText` if it looks like a date. */
  #text({ text, column, kind }: Cell): string {
    const isDate = kind === undefined && localDate.test(text)
    if (isDate && this.datesAsText.size < namedColumnsMax) this.datesAsText.add(column)
    return text
  }

  /**
   * Reads a cell for a field that takes its text, but may also take the number, flag or JSON that
   * the text spells. An ambiguous cell is refused.
   */
  #textUnlessAmbiguous(cell: Cell): unknown {
    const { text, field, column } = cell
    const parsed = jsonStart.test(text) ? parseJson(text) : undefined
    if (parsed !== undefined && 'value' in parsed && field.takes(parsed.value)) return parsed.value
    const [digits] = phoneNumberStart.test(text) ? [] : numberReadings(text).values()
    const isNumber = digits !== undefined && field.takes(Number(digits))
    const mayBeFlag = (): boolean => /^(true|false)$/i.test(text) && field.takes(true)
    if (!isNumber && !mayBeFlag()) return this.#text(cell)
    const other = isNumber ? 'number' : 'flag'
    throw misread(
      cell,
      `is ambiguous; the model takes a text or a ${other} there, so say which with ${typeFlag(column, 'text')} or ${typeFlag(column, other)}`
    )
  }

  /** Converts a cell whose text the field does not take as it is. */
  #converted(cell: Cell): unknown {
    const { field, column } = cell
    const text = cell.text.trim()
    const defaultType = typeof field.fallback
    if (nullWords.test(text)) return field.expects(null) ? null : this.#missing(cell)
    if (Array.isArray(field.fallback) && !text.startsWith('[')) return wordsOf(cell)
    if (defaultType !== 'string' && jsonStart.test(text)) return this.#json(cell)
    const date = writtenDate(text)
    // A field that takes `Date.now()` accepts numbers, even if its default is no number.
    const isForNumbers = defaultType === 'number' || field.takes(Date.now())
    // A spreadsheet may have turned a price like 1.5 into a date. So a field for numbers gets a
    // date only if the date has a time zone's offset, which no such accident has.
    if (date !== undefined && isForNumbers && date.offset === undefined)
      throw misread(
        cell,
        `is a date, where the model has a number; ${typeFlag(column, 'date')} stores it as milliseconds since 1970`
      )
    if (date !== undefined) return this.#date(cell)
    if (defaultType === 'number') return this.#number(cell)
    if (defaultType === 'boolean' || (isFlag(text) && field.takes(true))) return flagOf(cell)
    if (defaultType === 'object' && field.fallback !== null) return this.#json(cell)
    return this.#wordOrNumber(cell)
  }

  /**
   * Tries the text in other letter cases, so that `Billed ` matches the `billed` of an enum, and
   * then as a date or a number.
   */
  #wordOrNumber(cell: Cell): unknown {
    const { field } = cell
    const text = cell.text.trim()
    const defaultType = typeof field.fallback
    const lower = text.toLowerCase()
    const word = [
      text,
      lower,
      text.toUpperCase(),
      lower.replace(/^./, first => first.toUpperCase())
    ].find(variant => field.takes(variant))
    if (word !== undefined) return word
    if (takesOnlyDates(field)) return this.#date(cell)
    return defaultType !== 'string' && numberReadings(text).size > 0
      ? this.#number(cell)
      : cell.text
  }

  /**
   * Reads a number. `readings` has the number that the text means with a decimal point, and the one
   * that it means with a decimal comma, as far as the text allows each. `1,234` has both readings:
   * 1234 and 1.234.
   */
  #number(cell: Cell, readings = numberReadings(cell.text)): number {
    const { column, isNumber = false } = cell
    const decimal = isNumber ? 'point' : this.#choices.decimal
    if (readings.size === 0)
      throw misread(cell, 'is no number; write it like -1234.5, without a unit')
    const digits = decimal ? readings.get(decimal) : this.spellings.choose(column, readings)
    if (digits === undefined)
      throw misread(
        cell,
        decimal
          ? `is no number with a decimal ${decimal}`
          : `is ambiguous: ${[...readings.values()].join(' or ')}; say which with --decimal point or --decimal comma`
      )
    return this.#fittedNumber(cell, digits)
  }

  /** Makes a number that the field can hold. Rounding is refused without `--round`. */
  #fittedNumber(cell: Cell, digits: string): number {
    const { field } = cell
    // Adding 0 makes 0 of -0, which JSON lacks.
    const value = Number(digits) + 0
    if (!Number.isFinite(value)) throw misread(cell, 'is too large for a number')
    // A half is rounded away from zero. `Math.round` alone would make -2 of -2.5.
    const whole = Math.sign(value) * Math.round(Math.abs(value)) + 0
    const needsInteger = whole !== value && !field.takes(value) && takesOnlyWhole(field, whole)
    const rounded = needsInteger ? whole : value
    if (this.#choices.rounds === true) return rounded
    // `parseJson` refuses a number with more digits than a double holds.
    if (!needsInteger && 'value' in parseJson(digits)) return value
    throw misread(cell, `would be rounded to ${rounded}; allow that with --round`)
  }

  #date(cell: Cell): string | number {
    const { text, column, field } = cell
    const { dates } = this.#choices
    const date = writtenDate(text)
    const wantsNumber = typeof field.fallback === 'number'
    const isMilliseconds = text === '0' || Math.abs(Number(text)) >= timeMsMin
    if (wantsNumber && isMilliseconds) return this.#number(cell)
    if (date === undefined)
      throw misread(cell, 'is no date; write it like 2027-01-31, with all digits of the year')
    const day = dates ? date.days.get(dates) : this.spellings.choose(column, date.days)
    if (day === undefined)
      throw misread(
        cell,
        dates
          ? `is no date in the order ${dates}`
          : `is ambiguous: ${[...date.days.values()].join(' or ')}; say which with --dates day-first or --dates month-first`
      )
    if (date.time === undefined && !wantsNumber && field.takes(day)) return day
    return this.#instant(cell, day, date)
  }

  /** Reads a date with its time of day, and returns it in a form that the field takes. */
  #instant(cell: Cell, day: string, date: WrittenDate): string | number {
    const { field } = cell
    const { timeZone } = this.#choices
    const local = `${day}T${date.time ?? '00:00'}`
    if (date.time !== undefined && (date.offset ?? timeZone) === undefined)
      throw misread(cell, 'is ambiguous without a time zone; name one, like --time-zone UTC')
    // When the clocks change, a local time stands for no instant, or for two.
    const [timeMs, otherMs] =
      date.offset === undefined && timeZone !== undefined
        ? instantsMs(local, timeZone)
        : [Date.parse(local + (date.offset ?? 'Z'))]
    if (timeMs === undefined || otherMs !== undefined)
      throw misread(cell, 'is ambiguous, because the clocks change then; add an offset like +01:00')
    const instant = new Date(timeMs).toISOString()
    // The field gets the first form that it takes. A database without a type for days exports each
    // day with the time of midnight, so such a value may also become the plain day.
    const forms = [instant, timeMs, ...(date.time === '00:00:00.000' ? [day] : [])]
    return typeof field.fallback === 'number'
      ? timeMs
      : (forms.find(form => field.takes(form)) ?? instant)
  }

  #json(cell: Cell): unknown {
    const parsed = parseJson(cell.text)
    if ('value' in parsed)
      return cell.field.takes(parsed.value) ? parsed.value : this.#convertParts(parsed.value, cell)
    throw misread(cell, `is no JSON: ${parsed.why}`)
  }
}

const misread = ({ column, text }: Cell, why: string): StoreError =>
  bad(`${quoted(text)} in the column ${quoted(column)} ${why}`)

const typeFlag = (column: string, kind: Kind): string =>
  `--type ${shellQuoted(`${column}=${kind}`)}`

/**
 * True if the field takes only integers. That it refuses one fraction is no proof: a price of -0.3
 * or 1.234 may break its schema too, and must not become 0 or 1.
 */
const takesOnlyWhole = (field: Field, whole: number): boolean =>
  field.takes(whole) && !field.takes(whole + 0.5) && !field.takes(whole - 0.5)

/**
 * True if the field takes only dates. That it takes a date is no proof, because a schema for names
 * or phone numbers takes one too. But such a schema also takes the date with all digits replaced by
 * letters, or with all other characters replaced by digits.
 */
function takesOnlyDates(field: Field): boolean {
  const now = new Date().toISOString()
  const takesAsDate = (date: string): boolean =>
    field.takes(date) &&
    !field.takes(date.replaceAll(/\d/g, 'x')) &&
    !field.takes(date.replaceAll(/\D/g, '0'))
  return !field.takes(Date.now()) && [now, now.slice(0, 10)].some(takesAsDate)
}

const isFlag = (text: string): boolean =>
  trueWords.test(text.trim()) || falseWords.test(text.trim())

function flagOf(cell: Cell): boolean {
  if (isFlag(cell.text)) return trueWords.test(cell.text.trim())
  throw misread(cell, 'is no flag; write true or false')
}

/**
 * Splits a list such as `red, green`, or `{red,green}` from Postgres. It refuses a list with an
 * item such as `7`, which could be meant as a text or as a number.
 */
function wordsOf(cell: Cell): readonly string[] {
  const words = cell.text
    .trim()
    .replace(/^\{(.*)\}$/s, '$1')
    .split(',')
    .map(word => word.trim())
    .filter(word => word !== '')
  if (words.every(word => !/[";|{}\n]/.test(word) && Number.isNaN(Number(word)))) return words
  throw misread(cell, 'is ambiguous as a list; write it as JSON, like ["red","7"]')
}
