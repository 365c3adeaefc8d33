/**
 * Formats the items of a list, as lines for people and as JSON for programs. An item that is an
 * entry of a collection is shown as its decoded value, and not as the stored bytes.
 */
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { toBase64Url, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { counted } from '../../../dynamo/core/text/counted.ts'
import type { Conflicts } from '../../../store/api/conflicts.ts'
import type { SiblingInfo } from '../../../store/api/requests.ts'
import {
  readableValues,
  type ReadableValue
} from '../../../store/peer/operations/readable-values.ts'
import type { ListItem } from '../../../platforms/nodejs/control/list-pages.ts'
import { keyText, printable } from '../../../store/support/escape.ts'
import { conflictLines } from './conflict-lines.ts'

/**
 * One line for each value, each beginning with `mark`. Line breaks in a value are escaped, so
 * stored text cannot pass for a line of its own. An entry's conflicts are appended to the line of
 * its value.
 */
export function itemLines({ item, siblings }: ListItem, mark = ''): string {
  const values = readableIn(siblings)
  const note = (index: number): string =>
    values.length > 1 ? `(sibling ${index + 1} of ${values.length}) ` : ''
  return values
    .map((value, index) => `${mark}${keyText(item)}  ${note(index)}${printable(valueText(value))}`)
    .join('\n')
}

/** An item as plain data for `--json`. One that was deleted has no values. */
export function itemJson({ item, siblings, context }: ListItem): object {
  const text = decodeUtf8(item)
  const values = readableIn(siblings).map(({ value, ...rest }) =>
    value instanceof Uint8Array
      ? { ...rest, base64: Buffer.from(value).toString('base64') }
      : { ...rest, value }
  )
  return {
    ...(text === undefined ? { hex: toHex(item) } : { item: text }),
    values,
    context: toBase64Url(context)
  }
}

export function readableIn(siblings: readonly SiblingInfo[]): readonly ReadableValue[] {
  return readableValues(siblings)
}

/** The conflicts of a collection's entry, as far as they can be read without its type. */
export function conflictsAmong(siblings: readonly SiblingInfo[]): Conflicts | undefined {
  const [first] = readableValues(siblings)
  return first?.kind === 'entry' ? first.conflicts : undefined
}

function valueText(readable: ReadableValue): string {
  if (readable.kind === 'text') return readable.value
  if (readable.kind === 'encrypted') return `(encrypted with the key ${readable.keyId})`
  if (readable.kind === 'bytes') return `(${counted(readable.value.length, 'byte')}, not text)`
  const notes = conflictLines(readable.conflicts).map(line => `  (${line})`)
  return JSON.stringify(readable.value) + notes.join('')
}
