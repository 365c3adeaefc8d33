/**
 * Text that cannot harm a terminal. Keys, values, names and messages come from other peers; a
 * control character in one of them could move the cursor, change the window title, or (a
 * right-to-left override) make a key look like another. All that is printed passes through
 * {@link printable}; only raw values that were asked for as bytes do not.
 */
import { decodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'

/**
 * Control, format (bidirectional overrides, zero width), lone surrogate, and line or paragraph
 * separator characters.
 */
const UNSAFE = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu
const UNSAFE_BUT_NEWLINE = /(?!\n)[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu
/**
 * A key that is empty, begins like another form of {@link keyText}, begins or ends with whitespace,
 * or has an unsafe character or U+FFFD.
 */
const NEEDS_QUOTES = /^$|^["[\s]|^hex:|\s$|[\uFFFD\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/u

/** `text` with every unsafe character as a JSON escape, line ends included. */
export function printable(text: string): string {
  return text.replace(UNSAFE, escapeCharacter)
}

/** Like {@link printable}, for text of our own making that has several lines. */
export function printableLines(text: string): string {
  return text.replace(UNSAFE_BUT_NEWLINE, escapeCharacter)
}

/**
 * A key as people read and type it: plain text as it is, other text as a JSON string, an item of a
 * list as `["list","item"]`, binary keys as `hex:…`. `typedKey` is the inverse.
 */
export function keyText(key: Uint8Array): string {
  const text = decodeUtf8(key)
  if (text !== undefined) return NEEDS_QUOTES.test(text) ? quoted(text) : text
  const parts = partsOf(key)?.map(decodeUtf8)
  return parts === undefined || parts.includes(undefined) ? `hex:${toHex(key)}` : quoted(parts)
}

/**
 * Returns JSON that a user can type back as a key. So it also escapes U+FFFD, which the command
 * line refuses in an argument: Node.js turns invalid UTF-8 there into that same character.
 */
function quoted(text: unknown): string {
  return printable(JSON.stringify(text)).replaceAll('\uFFFD', String.raw`\ufffd`)
}

/** JSON of plain data that is safe to print and still the same JSON. */
export function printableJson(value: unknown, indent?: number): string {
  return printableLines(JSON.stringify(value, undefined, indent))
}

function escapeCharacter(character: string): string {
  if (character === '\n') return '\\n'
  if (character === '\t') return '\\t'
  if (character === '\r') return '\\r'
  let escaped = ''
  for (let unit = 0; unit < character.length; unit++)
    escaped += `\\u${character.charCodeAt(unit).toString(16).padStart(4, '0')}`
  return escaped
}
