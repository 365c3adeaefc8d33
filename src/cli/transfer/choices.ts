/**
 * The flags of `dynamesh import` and `export` that say how a file is read or written, where the
 * file and the model do not tell.
 */
import { usageError } from '../shell/invocation/arguments.ts'
import type { Flags, Invocation } from '../shell/invocation/command.ts'

export const separators = { comma: ',', semicolon: ';', tab: '\t', bar: '|' } as const
const kinds = ['text', 'number', 'flag', 'date', 'json'] as const

export type Kind = (typeof kinds)[number]
export type Decimal = 'point' | 'comma'
export type DateOrder = 'day-first' | 'month-first'

export interface FileChoices {
  readonly format: 'csv' | 'json' | undefined
  readonly separator: string | undefined
  readonly decimal: Decimal | undefined
}

export interface ImportChoices extends FileChoices {
  readonly id: string | undefined
  readonly makesIds: boolean
  readonly renamed: ReadonlyMap<string, string>
  readonly skipped: readonly string[]
  readonly skipsUnknown: boolean
  readonly kinds: ReadonlyMap<string, Kind>
  readonly rounds: boolean
  readonly fillsDefaults: boolean
  readonly dates: DateOrder | undefined
  readonly timeZone: Intl.DateTimeFormat | undefined
  readonly encoding: string | undefined
}

export const exportFlags: Flags = {
  format: { kind: 'text', value: 'NAME', help: 'csv or json. Default: json.' },
  separator: {
    kind: 'text',
    value: 'NAME',
    help: 'Of CSV: comma, semicolon, tab or bar. Default: comma, and tab for .tsv.'
  },
  decimal: { kind: 'text', value: 'MARK', help: 'Of CSV: point or comma. Default: point.' }
}

export const importFlags: Flags = {
  id: { kind: 'text', value: 'COLUMN', help: 'The column that has the ids. Default: id or _id.' },
  'new-ids': {
    kind: 'switch',
    help: 'The rows have no ids. Make each from the place and the content of its row.'
  },
  rename: {
    kind: 'list',
    value: 'COLUMN=FIELD',
    help: 'Put a column into a field of another name; may be repeated.'
  },
  skip: { kind: 'list', value: 'COLUMN', help: 'Leave a column out; may be repeated.' },
  'skip-unknown': { kind: 'switch', help: 'Leave out all columns that the model lacks.' },
  type: {
    kind: 'list',
    value: 'COLUMN=TYPE',
    help: 'Read a column as text, number, flag, date or json; may be repeated.'
  },
  round: {
    kind: 'switch',
    help: 'Round a number that has too many digits, or a fraction in a field of integers. Take a number that a spreadsheet has rounded.'
  },
  'fill-defaults': {
    kind: 'switch',
    help: "Store the field's default for a null, and for a number() whose cell is empty or that a new entry lacks."
  },
  decimal: { kind: 'text', value: 'MARK', help: 'point or comma, for a number like 1.234.' },
  dates: {
    kind: 'text',
    value: 'ORDER',
    help: 'day-first or month-first, for a date like 01/02/2027.'
  },
  'time-zone': {
    kind: 'text',
    value: 'ZONE',
    help: 'For times that name none, such as UTC or Europe/Berlin.'
  },
  format: { kind: 'text', value: 'NAME', help: 'csv or json. Default: what the file has.' },
  separator: {
    kind: 'text',
    value: 'NAME',
    help: 'comma, semicolon, tab or bar. Default: what the header has.'
  },
  encoding: {
    kind: 'text',
    value: 'NAME',
    help: 'Such as windows-1252 or utf-16le. Default: utf-8.'
  }
}

export function fileChoicesOf(invocation: Invocation): FileChoices {
  // The flag takes the character itself, such as `;`, or its name, such as `semicolon`.
  const typed = invocation.text('separator')
  const names = Object.keys(separators) as (keyof typeof separators)[]
  const separator =
    names.find(name => separators[name] === typed) ?? chosen(invocation, 'separator', names)
  return {
    format: chosen(invocation, 'format', ['csv', 'json']),
    separator: separator && separators[separator],
    decimal: chosen(invocation, 'decimal', ['point', 'comma'])
  }
}

export function importChoicesOf(invocation: Invocation): ImportChoices {
  if (invocation.has('id') && invocation.has('new-ids'))
    throw usageError('--id and --new-ids both say where the ids come from; give one of them.')
  return {
    ...fileChoicesOf(invocation),
    id: invocation.text('id'),
    makesIds: invocation.switch('new-ids'),
    renamed: new Map(pairsOf(invocation, 'rename')),
    skipped: invocation.list('skip'),
    skipsUnknown: invocation.switch('skip-unknown'),
    kinds: new Map(
      pairsOf(invocation, 'type').map(([column, kind]) => [column, oneOf('type', kind, kinds)])
    ),
    rounds: invocation.switch('round'),
    fillsDefaults: invocation.switch('fill-defaults'),
    dates: chosen(invocation, 'dates', ['day-first', 'month-first']),
    timeZone: known(
      invocation,
      'time-zone',
      'Europe/Berlin',
      timeZone => new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' })
    ),
    encoding: known(invocation, 'encoding', 'windows-1252', name => new TextDecoder(name).encoding)
  }
}

function chosen<Name extends string>(
  invocation: Invocation,
  flag: string,
  names: readonly Name[]
): Name | undefined {
  const typed = invocation.text(flag)
  return typed === undefined ? undefined : oneOf(flag, typed, names)
}

function oneOf<Name extends string>(flag: string, typed: string, names: readonly Name[]): Name {
  const found = names.find(name => name === typed.toLowerCase())
  if (found !== undefined) return found
  throw usageError(`--${flag} takes one of ${names.join(', ')}, and '${typed}' is none of them.`)
}

function pairsOf(invocation: Invocation, flag: string): readonly (readonly [string, string])[] {
  return invocation.list(flag).map(typed => {
    const [, column, value] = /^(.+)=([^=]+)$/s.exec(typed) ?? []
    if (column !== undefined && value !== undefined) return [column, value]
    throw usageError(`--${flag} takes ${importFlags[flag]?.value}, and '${typed}' is not that.`)
  })
}

/**
 * Reads a flag whose value only the runtime can check, such as a time zone. `find` throws for a
 * name that it does not know.
 */
function known<Value>(
  invocation: Invocation,
  flag: string,
  example: string,
  find: (name: string) => Value
): Value | undefined {
  const typed = invocation.text(flag)
  try {
    return typed === undefined ? undefined : find(typed)
  } catch {
    throw usageError(`--${flag} takes a name like ${example}, and '${typed}' is not known.`)
  }
}
