/**
 * Renders raw values as JSON for the HTTP routes of keys and lists: the *siblings* (concurrent
 * values) of a key, and the items of a list.
 */
import { toBase64Url, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import type { RangeEntry, SiblingInfo } from '../../store/api/requests.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import type { Call } from './call.ts'
import { bytesIn, jsonObject } from './json-bytes.ts'
import { rowBytesMax, rowsBytesMax, tooLargeToShow, type Row } from './rows.ts'
import { encoded } from './target.ts'

/** For each byte value, the bytes that it takes in a JSON string. The 2 is for the quotes. */
const ESCAPED = Uint8Array.from(
  { length: 256 },
  (_, byte) => JSON.stringify(String.fromCharCode(byte)).length - 2
)

/**
 * Renders one item of a list. Only a change feed passes `deleted`. An item that is too large is
 * rendered as an error, under `unreadable`.
 */
export function itemRow(
  call: Pick<Call, 'reportHidden'>,
  item: RangeEntry,
  deleted?: boolean
): Row {
  const names = { item: item.itemText ?? null, itemEncoded: encoded(item.item) }
  const shown =
    bytesIn(item.values) > rowBytesMax
      ? undefined
      : jsonObject({
          ...names,
          siblings: siblingsJson(item.siblings),
          context: toBase64Url(item.context),
          deleted
        })
  if (shown !== undefined && shown.length <= rowBytesMax) return { shown }
  const error = tooLargeToShow()
  call.reportHidden(item, error)
  return { unreadable: jsonObject({ ...names, code: error.code, message: error.message }) }
}

/**
 * A value is given as text if it is UTF-8. But JSON writes a zero byte as `\u0000`, so 1 MiB of
 * zeros would take 6 MiB. So where the values of a key would not fit a page, each takes the shorter
 * of text and base64.
 */
export function siblingsJson(siblings: readonly SiblingInfo[]): readonly Uint8Array[] {
  const usualBytes = siblings.map(({ value }) => usualBytesOf(value))
  const fitsAsText = usualBytes.reduce((sum, bytes) => sum + bytes, 0) <= rowsBytesMax
  // A sibling's own field `text` is not used. It keeps the decoded string, so the strings of all
  // siblings would be on the heap together.
  return siblings.map(({ value, writer, wallTimeMs, expiresAt, requestId }, index) => {
    const prefersText =
      value !== undefined && (fitsAsText || (usualBytes[index] ?? 0) <= base64BytesOf(value))
    const text = prefersText ? textOf(value) : undefined
    const content = contentOf(value, text)
    return utf8(JSON.stringify({ ...content, writer, wallTimeMs, expiresAt, requestId }))
  })
}

function contentOf(value: Uint8Array | undefined, text: string | undefined): object {
  if (value === undefined) return { deleted: true }
  // This base64 has padding and the usual alphabet, which is what other languages decode by
  // default.
  return text === undefined ? { base64: btoa(toMapKey(value)) } : { text }
}

/**
 * The bytes that a value takes in JSON in its usual form: as text if it is UTF-8, and otherwise as
 * base64.
 */
function usualBytesOf(value: Uint8Array | undefined): number {
  if (value === undefined) return 0
  return textOf(value) === undefined ? base64BytesOf(value) : escapedBytesOf(value)
}

function base64BytesOf({ length }: Uint8Array): number {
  return 4 * Math.ceil(length / 3)
}

function escapedBytesOf(text: Uint8Array): number {
  let bytes = 0
  for (let index = 0; index < text.length; index++)
    bytes += ESCAPED[text[index] as number] as number
  return bytes
}
