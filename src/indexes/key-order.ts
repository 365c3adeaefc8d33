/**
 * An order-preserving encoding of index keys. A key such as `['dose', 7]` becomes a text that sorts
 * as the key does. So an index is just a sorted set of texts, and a query is a range of them.
 *
 * Each part of a key is a tag for its type, and then its value. A *row* is an encoded key, a NUL,
 * the encoded id of its entry, and the entry's expiry if it has one. `README.md` has the format.
 */
import { StoreError } from '../dynamo/core/errors.ts'
import { kindOf } from '../store/support/text.ts'
import type { IndexKey, IndexKeyPart } from './types.ts'

/** The texts from `from` up to, but without, `to`. */
export interface Span {
  readonly from: string
  readonly to: string
}

/** The first character of each kind of part. */
const tags = { null: 'a', false: 'b', true: 'c', number: 'd', string: 'e' } as const
/** It sorts after the first character of every part. */
const afterTags = 'f'
/**
 * Ends a string part. It sorts below every character inside such a part, so "ab" comes before
 * "abc".
 */
const textEnd = '\x01'
const escape = '\x02'
/** Ends the key in a row. It sorts below all tags, so a key comes before those that extend it. */
const idMark = '\0'

const float = new DataView(new ArrayBuffer(8))

/**
 * Writes the eight bytes of a double so that they sort like its value. A positive number gets its
 * sign bit flipped, and a negative number all of its bits.
 */
function encodeNumber(number: number): string {
  // Adding zero turns -0 into 0.
  float.setFloat64(0, number + 0)
  let text: string = tags.number
  for (let at = 0; at < 8; at++)
    text += String.fromCharCode(float.getUint8(at) ^ (number < 0 ? 0xff : at === 0 ? 0x80 : 0))
  return text
}

function decodeNumber(row: string, start: number): number {
  const isNegative = row.charCodeAt(start) < 0x80
  for (let at = 0; at < 8; at++)
    float.setUint8(at, row.charCodeAt(start + at) ^ (isNegative ? 0xff : at === 0 ? 0x80 : 0))
  return float.getFloat64(0)
}

/**
 * Encodes a string part without the closing `textEnd`. The result is a prefix of the encoding of
 * every string that begins with `text`, which `startsWith` relies on. The characters 0 to 2 serve
 * as `idMark`, `textEnd` and `escape`, so they are escaped.
 */
function unterminatedText(text: string): string {
  return tags.string + text.replaceAll(/[\0-\x02]/g, low => escape + String(low.charCodeAt(0)))
}

function encodePart(part: unknown): string {
  if (typeof part === 'string') return unterminatedText(part) + textEnd
  if (typeof part === 'number' && !Number.isNaN(part)) return encodeNumber(part)
  if (typeof part === 'boolean') return part ? tags.true : tags.false
  if (part === null) return tags.null
  throw new StoreError(
    'ERR_KEY_TYPE',
    `A part of an index key is a text, a number, a boolean or null, got ${Number.isNaN(part) ? 'NaN' : kindOf(part)}.`
  )
}

export function encodeKey(key: unknown): string {
  if (!Array.isArray(key))
    throw new StoreError(
      'ERR_KEY_TYPE',
      `An index key is an array of parts, such as ['dose', 7], got ${kindOf(key)}.`
    )
  let text = ''
  for (const part of key) text += encodePart(part)
  return text
}

/** The rows that say why an entry lacks some keys. They sort after those of all keys. */
export const faultSpan: Span = { from: afterTags, to: after(afterTags) }

/** Begins a row of `faultSpan`, where other rows have their key. */
export const encodeFault = ({ code, message }: StoreError): string =>
  afterTags + encodeKey([code, message])

export function faultOfRow(row: string): StoreError {
  const [code, message] = keyOfRow(row.slice(afterTags.length))
  return new StoreError(code as StoreError['code'], String(message))
}

/** What follows the key in each row of an entry. */
export function rowEndOf(id: string, expiresAt: number): string {
  return idMark + encodePart(id) + (expiresAt === Infinity ? '' : String(expiresAt))
}

/** Where the part that begins at `start` ends. */
export function endOfPart(row: string, start: number): number {
  if (row[start] === tags.string) return row.indexOf(textEnd, start) + 1
  return start + (row[start] === tags.number ? 9 : 1)
}

export function entryOfRow(row: string): { readonly id: string; readonly expiresAt: number } {
  let at = 0
  while (row[at] !== idMark) at = endOfPart(row, at)
  const expiry = row.slice(endOfPart(row, at + 1))
  return { id: partAt(row, at + 1) as string, expiresAt: expiry === '' ? Infinity : Number(expiry) }
}

export function keyOfRow(row: string): IndexKey {
  const key: IndexKeyPart[] = []
  for (let at = 0; row[at] !== idMark; at = endOfPart(row, at)) key.push(partAt(row, at))
  return key
}

function partAt(row: string, at: number): IndexKeyPart {
  if (row[at] === tags.number) return decodeNumber(row, at + 1)
  if (row[at] !== tags.string) return row[at] === tags.null ? null : row[at] === tags.true
  const text = row.slice(at + 1, endOfPart(row, at) - 1)
  if (!text.includes(escape)) return text
  return text.replaceAll(/\x02(\d)/g, (_, code: string) => String.fromCharCode(Number(code)))
}

/** The lowest text that is higher than all texts which begin with `start`. */
function after(start: string): string {
  const kept = start.replace(/\uffff+$/, '')
  return kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1)
}

/** The span of the rows that a query matches: those with its prefix, within `from` and `to`. */
export function spanOf(range: {
  readonly prefix?: unknown
  readonly startsWith?: string | undefined
  readonly from?: unknown
  readonly to?: unknown
}): Span {
  const prefix = encodeKey(range.prefix ?? [])
  const start =
    range.startsWith === undefined ? prefix : prefix + unterminatedText(range.startsWith)
  const end = range.startsWith === undefined ? prefix + afterTags : after(start)
  const from = encodeKey(range.from ?? [])
  const to = range.to === undefined ? end : encodeKey(range.to)
  return { from: from > start ? from : start, to: to < end ? to : end }
}
