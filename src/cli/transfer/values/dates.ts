/**
 * Parses dates and times as people, spreadsheets and databases write them, for an import. A date
 * such as `01/02/2027` has two *readings*, day first and month first.
 */
import type { DateOrder } from '../choices.ts'
import type { Readings } from './spellings.ts'

export interface WrittenDate {
  /**
   * The day under each order, like `2027-01-31`. A date that begins with its year, or has a month's
   * name, has the same day under both. An order that gives no real day is left out, as month first
   * is for `31/01/2027`.
   */
  readonly days: Readings<DateOrder>
  /** Like `14:30:00.000`. */
  readonly time: string | undefined
  /** Like `+01:00`. */
  readonly offset: string | undefined
}

type Day = readonly [year: string, month: string, day: string]

const charactersMax = 64
const dayMs = 86_400_000
const months =
  'january february march april may june july august september october november december'.split(' ')
/**
 * The end of a date, as in `T14:30:05.250+01:00` or `, 2:30 pm`. The capture groups are the hours,
 * the minutes, and optional seconds, fraction, am or pm, and zone.
 */
const timePattern =
  /(?:T|,?\s+)(\d\d?):([0-5]\d)(?::([0-5]\d)(?:\.(\d+))?)?\s*([ap]m)?\s*(Z|UTC|GMT|[+-][01]\d(?::?[0-5]\d)?)?$/i

/**
 * Parses a date with an optional time. Returns `undefined` for a text that is no date, for a day
 * that no calendar has, and for a year of two digits.
 */
export function writtenDate(input: string): WrittenDate | undefined {
  if (input.length > charactersMax || !/\d{4}/.test(input)) return undefined
  const text = input.trim()
  const found = timePattern.exec(text)
  const days = daysOf(text.slice(0, found?.index))
  if (days.size === 0) return undefined
  if (found === null) return { days, time: undefined, offset: undefined }
  const [, hours, minutes, seconds = '00', fraction = '', amPm, zone] = found
  if (Number(hours) > (amPm === undefined ? 23 : 12)) return undefined
  const hour =
    amPm === undefined ? Number(hours) : (Number(hours) % 12) + (/p/i.test(amPm) ? 12 : 0)
  const [, offsetHours = '+00', offsetMinutes = '00'] =
    /^([+-]\d\d):?(\d\d)?/.exec(zone ?? '') ?? []
  return {
    days,
    time: `${String(hour).padStart(2, '0')}:${minutes}:${seconds}.${fraction.padEnd(3, '0').slice(0, 3)}`,
    offset: zone && `${offsetHours}:${offsetMinutes}`
  }
}

/** Reads `2027-01-31`, `Jan 31, 2027`, `31 Jan 2027`, or the ambiguous `01/02/2027`. */
function daysOf(text: string): Readings<DateOrder> {
  const [first = '', second = '', third = '', ...more] = text.split(/[-/.,]\s*|\s+/)
  const monthNumber = (word: string): string =>
    String(months.findIndex(month => month.startsWith(word.toLowerCase())) + 1)
  let unambiguous: Day | undefined
  if (/^\d{4}$/.test(first)) unambiguous = [first, second, third]
  else if (/^[a-z]{3}/i.test(first)) unambiguous = [third, monthNumber(first), second]
  else if (/^[a-z]{3}/i.test(second)) unambiguous = [third, monthNumber(second), first]
  const readings: readonly (readonly [DateOrder, string])[] = [
    ['day-first', isoOf(unambiguous ?? [third, second, first])],
    ['month-first', isoOf(unambiguous ?? [third, first, second])]
  ]
  return new Map(readings.filter(([, day]) => more.length === 0 && isInCalendar(day)))
}

const isoOf = (day: Day): string => day.map(part => part.padStart(2, '0')).join('-')

/** True for a day that exists. `Date` would turn the 30th of February into a day of March. */
const isInCalendar = (day: string): boolean =>
  /^\d{4}-\d\d-\d\d$/.test(day) && new Date(day).getUTCDate() === Number(day.slice(-2))

/**
 * Returns the instants at which the clocks of a time zone show `local`, such as `2027-01-31T14:30`.
 * There is usually one. A time that is skipped when summer time begins has none, and a time that is
 * repeated when it ends has two. `zone` must print the offset, as in `GMT+01:00`.
 */
export function instantsMs(local: string, zone: Intl.DateTimeFormat): readonly number[] {
  const offsetMsAt = (timeMs: number): number => {
    const [, sign, hours = 0, minutes = 0, seconds = 0] =
      /GMT([+-])(\d+):(\d+)(?::(\d+))?/.exec(zone.format(timeMs)) ?? []
    return (
      (sign === '-' ? -1000 : 1000) *
      (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds))
    )
  }
  const shownMs = Date.parse(`${local}Z`)
  // The candidates are the zone's offsets a day earlier and a day later. Each turns `local` into an
  // instant, and is right if the zone really has that offset at that instant.
  return [...new Set([shownMs - dayMs, shownMs + dayMs].map(offsetMsAt))]
    .filter(offsetMs => offsetMsAt(shownMs - offsetMs) === offsetMs)
    .map(offsetMs => shownMs - offsetMs)
}
