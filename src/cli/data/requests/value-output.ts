/**
 * Writes a value to standard output. A file or pipe gets the exact bytes. For a person at a
 * terminal, a collection's entry is shown as JSON, other text with its control characters escaped,
 * and a binary value as a hex dump of its beginning.
 */
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { counted } from '../../../dynamo/core/text/counted.ts'
import { concatBytes, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import type { SiblingInfo } from '../../../store/api/requests.ts'
import { readableValues } from '../../../store/peer/operations/readable-values.ts'
import { printableJson, printableLines } from '../../../store/support/escape.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'

/** Bytes of a binary value shown on a terminal. */
const hexBytesShown = 256
const hexBytesPerLine = 16

/** Writes one value: in the form for a person if `isReadable`, and otherwise as its exact bytes. */
export async function writeValue(
  terminal: Terminal,
  value: Uint8Array,
  isReadable: boolean
): Promise<void> {
  if (!isReadable) return terminal.printBytes(value)
  if (await writeEntry(terminal, [value])) return
  const text = decodeUtf8(value)
  if (text !== undefined) return terminal.print(printableLines(text))
  await terminal.print(hexDump(value.subarray(0, hexBytesShown)))
  terminal.note(
    `(${counted(value.length, 'byte')} that are not text; redirect to a file to get them, or use --raw)`
  )
}

/**
 * If `values` are the siblings of a collection's entry, writes that entry as JSON. Otherwise it
 * writes nothing, and resolves to false.
 */
export async function writeEntry(
  terminal: Terminal,
  values: readonly Uint8Array[]
): Promise<boolean> {
  const [only, ...others] = readableValues(values)
  if (only?.kind !== 'entry' || others.length > 0) return false
  await terminal.print(printableJson(only.value, 2))
  return true
}

/**
 * Writes every value as a netstring, `<bytes>:<value>,` and a line end, so that a program can take
 * them apart again.
 */
export async function writeFrames(
  terminal: Terminal,
  siblings: readonly SiblingInfo[]
): Promise<void> {
  const encoder = new TextEncoder()
  for (const { value } of siblings) {
    if (value !== undefined)
      await terminal.printBytes(
        concatBytes(encoder.encode(`${value.length}:`), value, encoder.encode(',\n'))
      )
  }
}

function hexDump(bytes: Uint8Array): string {
  const lines: string[] = []
  for (let offset = 0; offset < bytes.length; offset += hexBytesPerLine) {
    const hex = toHex(bytes.subarray(offset, offset + hexBytesPerLine)).replace(/(..)/g, '$1 ')
    lines.push(`${offset.toString(16).padStart(4, '0')}  ${hex.trimEnd()}`)
  }
  return lines.join('\n')
}
