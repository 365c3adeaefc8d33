/**
 * Describes a change of an entry by the fields that differ, for the histories of an app and of a
 * group. If Ada ticks `{ title: 'milk', done: false }`, the difference has the one field `done`,
 * with `{ done: false }` before and `{ done: true }` after. This file also tells typing from other
 * edits, so that a history can merge keystrokes into one change.
 */
import { isSameValue } from './same-value.ts'

/** An absent entry has the value `undefined`. */
interface Values {
  readonly before?: unknown
  readonly after?: unknown
}

export interface Difference extends Values {
  readonly fields: readonly string[]
}

export function typeOfChange({ before, after }: Values): 'added' | 'edited' | 'deleted' {
  if (before === undefined) return 'added'
  return after === undefined ? 'deleted' : 'edited'
}

/**
 * Returns the fields that differ. If one of the values is no plain object, such as a string or an
 * array, it returns no fields and both whole values.
 */
export function differenceOf({ before, after }: Values): Difference {
  const oldFields = fieldsOf(before)
  const newFields = fieldsOf(after)
  if (oldFields === undefined || newFields === undefined) return { fields: [], before, after }
  const fields = [...new Set([...oldFields.keys(), ...newFields.keys()])].filter(
    field => !isSameValue(oldFields.get(field), newFields.get(field))
  )
  const pick = (all: ReadonlyMap<string, unknown>): unknown =>
    Object.fromEntries(fields.map(field => [field, all.get(field)]))
  return {
    fields,
    before: before === undefined ? undefined : pick(oldFields),
    after: after === undefined ? undefined : pick(newFields)
  }
}

/**
 * Returns a value's fields, or `undefined` if it is no plain object. An absent entry counts as an
 * empty object.
 */
export function fieldsOf(value: unknown = {}): ReadonlyMap<string, unknown> | undefined {
  const isRecord = typeof value === 'object' && value !== null && !(Symbol.iterator in value)
  return isRecord && !(value instanceof Date) ? new Map(Object.entries(value)) : undefined
}

/** True if the change inserts or deletes text at one place of one field, as a keystroke does. */
export function isKeystroke(change: Difference): boolean {
  const [field, second] = change.fields
  if (second !== undefined) return false
  const [before, after] = [change.before, change.after].map((value): unknown =>
    field === undefined ? value : Reflect.get(Object(value), field)
  )
  return typeof before === 'string' && typeof after === 'string' && isTyping(before, after)
}

/** True if the longer text is the shorter one with something inserted at one place. */
function isTyping(before: string, after: string): boolean {
  const [short, long] = before.length < after.length ? [before, after] : [after, before]
  let start = 0
  while (start < short.length && short[start] === long[start]) start++
  // Emptying a field in one step is not typing, as when Ada takes Ben's name off a job. Only
  // deleting its single remaining character is.
  const isEmptiedAtOnce = after === '' && before.length !== 1
  return long.endsWith(short.slice(start)) && !isEmptiedAtOnce
}
