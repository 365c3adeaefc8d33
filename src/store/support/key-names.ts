/** Keys and lists as an error message names them. */
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { textOf } from './text.ts'

const shownLengthMax = 100

/** For example `the key "cart"`, or `the entry "tea" of the list "tasks"`. */
export function namedKey(key: Uint8Array): string {
  const parts = partsOf(key)
  return parts === undefined
    ? `the key ${quoted(key)}`
    : `the entry ${quoted(parts[1])} of ${namedList(parts[0])}`
}

export function namedList(list: Uint8Array): string {
  return `the list ${quoted(list)}`
}

function quoted(bytes: Uint8Array): string {
  const text = textOf(bytes)
  if (text === undefined) return '(no text)'
  return JSON.stringify(text.length > shownLengthMax ? `${text.slice(0, shownLengthMax)}…` : text)
}
