/**
 * Decodes a key's concurrent values (*siblings*) for the *console*, the web page of `dynamesh
 * browse`: by the app's model, which declares the types of its collections, where possible, and
 * otherwise untyped.
 */
import { counted } from '../../dynamo/core/text/counted.ts'
import type { Conflict } from '../../store/api/conflicts.ts'
import { allConflicts } from '../../store/api/losing-values.ts'
import type { ReadableValue } from '../../store/peer/operations/readable-values.ts'
import { faultsIn } from '../../app/runtime/json-faults.ts'
import { isSameData } from '../../store/support/same-data.ts'
import type { EntryFormat, Siblings } from '../data/entries/entry-format.ts'
import { conflictsAmong, readableIn } from '../shell/report/item-lines.ts'
import type { Cell } from './questions.ts'

export interface Shown {
  /** One value, unless there are siblings that nobody here can merge. */
  readonly values: readonly unknown[]
  /** True if the only value is the whole entry as its app reads it, so that it can be edited. */
  readonly isTyped: boolean
  readonly remark: string | undefined
  readonly conflicts: readonly Conflict[]
}

const cellLengthMax = 200
const remarkLengthMax = 500

export function shown(format: EntryFormat | undefined, siblings: Siblings): Shown {
  const { value, error, newerVersion, conflicts, issues } = format?.read(siblings) ?? {}
  let remark: string | undefined
  if (error) remark = `The model cannot read this. ${error.message}`
  else if (newerVersion !== undefined)
    remark = `This is of version ${newerVersion}, so it may have fields that the model lacks.`
  else if (issues !== undefined)
    remark = `This breaks the schema. ${issues
      .map(({ path, message }) => [...path, message].join(': '))
      .join('. ')
      .slice(0, remarkLengthMax)}`
  if (value === undefined || error !== undefined) return untyped(siblings, remark)
  // A collection without a data type has a codec, whose values need not be JSON.
  if (format?.type === undefined && !survivesJson(value, siblings))
    return untyped(siblings, 'JSON cannot hold this value as it is, so it is only shown.')
  return { values: [value], isTyped: true, remark, conflicts: allConflicts(conflicts) }
}

function untyped(siblings: Siblings, remark: string | undefined): Shown {
  const values = readableIn(siblings).map(plainOf)
  const concurrent = values.length > 1 ? `${values.length} concurrent values` : undefined
  const conflicts = allConflicts(conflictsAmong(siblings))
  return { values, isTyped: false, remark: remark ?? concurrent, conflicts }
}

function plainOf({ kind, value }: ReadableValue): unknown {
  if (kind === 'encrypted') return '(encrypted)'
  return kind === 'bytes' ? `(${counted(value.length, 'byte')})` : value
}

/**
 * True if editing the value as JSON loses nothing. There are two ways to lose something. A
 * collection's codec may decode to a value that JSON lacks, such as a `Date`. Or the stored text
 * may have a number that JavaScript rounds, such as a 64-bit id from a program in another language.
 */
function survivesJson(value: unknown, siblings: Siblings): boolean {
  // `faultsIn` finds the numbers in a JSON text that parsing would change.
  for (const { text = '' } of siblings)
    for (const { kind } of faultsIn(text)) if (kind === 'number') return false
  try {
    return isSameData(JSON.parse(JSON.stringify(value)), value)
  } catch {
    return false
  }
}

export function cellOf(value: unknown): Cell {
  if (value === undefined || value === null) return { kind: 'none', text: '' }
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  const kinds: Readonly<Record<string, Cell['kind']>> = {
    string: 'text',
    number: 'number',
    boolean: 'flag'
  }
  return {
    kind: kinds[typeof value] ?? 'json',
    text: text.length > cellLengthMax ? `${text.slice(0, cellLengthMax).toWellFormed()}…` : text
  }
}
