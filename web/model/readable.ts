/**
 * Stored values as text for people. A collection stores an entry with its history, which nobody
 * wants to read.
 */
import { readableValues, type Conflict, type ReadableValue, type SiblingInfo } from 'dynamesh'
import { byteCount } from './plain-text.ts'

/**
 * The siblings of a collection's entry, merged, as JSON with one field to a line. It is `undefined`
 * for any other value.
 */
export function entryText(siblings: readonly Pick<SiblingInfo, 'value'>[]): string | undefined {
  const [first] = readableValues(
    siblings.flatMap(({ value }) => (value === undefined ? [] : [value]))
  )
  return first?.kind === 'entry' ? JSON.stringify(first.value, undefined, 2) : undefined
}

/** The losing values of a collection's entry. */
export function conflictsIn(siblings: readonly SiblingInfo[]): readonly Conflict[] {
  const [first] = readableValues(siblings)
  if (first?.kind !== 'entry' || first.conflicts === undefined) return []
  return Object.values(first.conflicts).flatMap(ofField => ofField ?? [])
}

/** All values of a key in one line. */
export function valuesLine(values: readonly Uint8Array[]): string {
  return readableValues(values).map(lineOf).join(' | ')
}

function lineOf(readable: ReadableValue): string {
  if (readable.kind === 'text') return readable.value
  if (readable.kind === 'bytes') return byteCount(readable.value.length)
  if (readable.kind === 'encrypted') return `encrypted with the key ${readable.keyId}`
  return JSON.stringify(readable.value)
}
