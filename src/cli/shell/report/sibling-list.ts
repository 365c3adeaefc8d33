/**
 * Renders a key's *siblings* (its concurrent values) as a table or as JSON: who wrote each, when,
 * and how large it is. The table shows only the beginning of each value.
 */
import { toBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import type { GetResult, SiblingInfo } from '../../../store/api/requests.ts'
import { conflictsAmong, readableIn } from './item-lines.ts'
import { keyText, printable } from '../../../store/support/escape.ts'
import { table } from '../terminal/table.ts'
import { shortPeer } from './short-peer.ts'
import { wallTime } from './wall-time.ts'

/** Characters of a value shown in a list. */
const previewLength = 24

/**
 * A table of siblings, numbered as `get --sibling` counts them. The column `BEGINS` shows the
 * beginning of each value as it is stored. With `isReadable`, a value that is a collection's entry
 * is decoded first, and shown as JSON.
 */
export function siblingTable(siblings: readonly SiblingInfo[], isReadable = false): string {
  const columns = [
    { title: '#', align: 'right' },
    { title: 'WRITTEN BY' },
    { title: 'AT' },
    { title: 'BYTES', align: 'right' },
    { title: 'BEGINS' }
  ] as const
  const rows = siblings.map((sibling, index) => [
    String(index + 1),
    shortPeer(sibling.writer),
    wallTime(sibling),
    sibling.value === undefined ? 'deleted' : String(sibling.value.length),
    preview(isReadable ? asEntry(sibling) : sibling)
  ])
  return table(columns, rows)
}

/** A `get`'s result as plain data for `--json`. */
export function getJson(key: Uint8Array, result: GetResult): object {
  return {
    key: keyText(key),
    found: result.values.length > 0,
    siblings: result.siblings.map((sibling, index) => ({
      index: index + 1,
      ...siblingJson(sibling)
    })),
    conflicts: conflictsAmong(result.siblings),
    context: toBase64Url(result.context),
    from: result.from,
    r: result.r,
    n: result.n,
    replied: result.replied
  }
}

function siblingJson({ value, text, writer, writerReplica, dot, ...rest }: SiblingInfo): object {
  const content =
    value === undefined
      ? { deleted: true }
      : {
          bytes: value.length,
          ...(text === undefined ? { base64: Buffer.from(value).toString('base64') } : { text })
        }
  return { ...content, writer: writer ?? null, writerReplica, writtenAt: wallTime(rest), dot }
}

function asEntry(sibling: SiblingInfo): SiblingInfo {
  const [readable] = readableIn([sibling])
  return readable?.kind === 'entry' ? { ...sibling, text: JSON.stringify(readable.value) } : sibling
}

function preview({ value, text }: SiblingInfo): string {
  if (value === undefined) return ''
  if (text === undefined) return '(not text)'
  const shown = printable(text.slice(0, previewLength))
  return text.length > previewLength || shown.length > previewLength
    ? `${shown.slice(0, previewLength)}…`
    : shown
}
