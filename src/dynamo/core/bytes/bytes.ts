/**
 * Byte strings: comparison, joining and the two text forms (hexadecimal, base64url).
 *
 * Identifiers are converted on every request, so the encoders are written by hand: for 16 bytes they
 * are several times as fast as those of `@noble/hashes` and `@scure/base`.
 */
import { hexToBytes } from '@noble/hashes/utils.js'

const HEX_CHARACTERS: readonly number[] = Array.from('0123456789abcdef', digit =>
  digit.charCodeAt(0)
)
/**
 * Reusable arrays of character codes, one for each length up to 128. `String.fromCharCode` turns
 * such an array into a flat string at once. A string that is built by concatenation would be a
 * rope, which V8 must flatten before it can serve as a map's key.
 */
const codeLists: readonly number[][] = Array.from({ length: 129 }, (_, length) =>
  Array.from({ length }, () => 0)
)
/** Number of call arguments that every engine accepts. */
const charactersAtOnceMax = 4096
const BASE64URL = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'

/** Compares two byte strings lexicographically; negative, zero or positive like a sort callback. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length)
  for (let index = 0; index < length; index++) {
    const difference = (a[index] as number) - (b[index] as number)
    if (difference !== 0) return difference
  }
  return a.length - b.length
}

/** True when both byte strings have the same length and bytes. */
export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && compareBytes(a, b) === 0
}

/** Joins byte strings into a new one. */
export function concatBytes(...parts: readonly Uint8Array[]): Uint8Array {
  let length = 0
  for (const part of parts) length += part.length
  const joined = new Uint8Array(length)
  let offset = 0
  for (const part of parts) {
    joined.set(part, offset)
    offset += part.length
  }
  return joined
}

/**
 * Returns a part of immutable bytes, as a view or a copy, whichever is cheaper. V8 keeps arrays of
 * up to 64 bytes in its heap. Making a view of such an array moves its bytes to a buffer outside
 * the heap, which is slow to allocate and to collect. So a part of a small array is copied.
 */
export function partOfBytes(bytes: Uint8Array, start: number, end?: number): Uint8Array {
  return bytes.length > 64 ? bytes.subarray(start, end) : bytes.slice(start, end)
}

/** Lower-case hexadecimal text of `bytes`. */
export function toHex(bytes: Uint8Array): string {
  return partAsHex(bytes, 0, bytes.length)
}

/** Lower-case hexadecimal text of the bytes from `start` to `end`. */
export function partAsHex(bytes: Uint8Array, start: number, end: number): string {
  const codes = codeLists[2 * (end - start)]
  // No reusable array is that long, so the two halves are converted separately.
  if (codes === undefined)
    return partAsHex(bytes, start, (start + end) >> 1) + partAsHex(bytes, (start + end) >> 1, end)
  for (let index = start, at = 0; index < end; index++) {
    codes[at++] = digit((bytes[index] as number) >> 4)
    codes[at++] = digit(bytes[index] as number)
  }
  return String.fromCharCode.apply(undefined, codes)
}

/** A 32-bit integer as 8 hexadecimal digits. */
export function wordAsHex(word: number): string {
  const codes = codeLists[8] as number[]
  for (let at = 0; at < 8; at++) codes[at] = digit(word >> (28 - 4 * at))
  return String.fromCharCode.apply(undefined, codes)
}

/** The signed 32 bits of the eight hexadecimal digits at `start`. It makes no string, unlike `slice`. */
export function wordOfHex(text: string, start: number): number {
  let word = 0
  for (let at = start; at < start + 8; at++) {
    // The codes of `0` to `9` are 0x30 to 0x39, and those of `a` to `f` are 0x61 to 0x66.
    const code = text.charCodeAt(at)
    word = (word << 4) | ((code & 15) + 9 * (code >> 6))
  }
  return word
}

/** The character code of the hexadecimal digit for the lowest four bits. */
function digit(byte: number): number {
  return HEX_CHARACTERS[byte & 15] as number
}

/** Bytes of a hexadecimal text (either case), or `undefined` when the text is not hexadecimal. */
export function fromHex(text: string): Uint8Array | undefined {
  try {
    return hexToBytes(text)
  } catch {
    return undefined
  }
}

/** Base64url text (RFC 4648 section 5) without padding. */
export function toBase64Url(bytes: Uint8Array): string {
  let text = ''
  for (let index = 0; index < bytes.length; index += 3) {
    const group =
      ((bytes[index] as number) << 16) | ((bytes[index + 1] ?? 0) << 8) | (bytes[index + 2] ?? 0)
    const characters = Math.min(bytes.length - index, 3) + 1
    for (let position = 0; position < characters; position++)
      text += BASE64URL[(group >> (18 - 6 * position)) & 63]
  }
  return text
}

/** A text with one UTF-16 unit per byte: a cheap map key for a byte string, of no other meaning. */
export function toMapKey(bytes: Uint8Array): string {
  const codes = codeLists[bytes.length]
  if (codes !== undefined) {
    for (let index = 0; index < codes.length; index++) codes[index] = bytes[index] as number
    return String.fromCharCode.apply(undefined, codes)
  }
  if (bytes.length <= charactersAtOnceMax)
    return String.fromCharCode.apply(undefined, bytes as unknown as number[])
  return (
    toMapKey(bytes.subarray(0, bytes.length >> 1)) + toMapKey(bytes.subarray(bytes.length >> 1))
  )
}

/** The bytes of a text of {@link toMapKey}. */
export function fromMapKey(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length)
  for (let index = 0; index < text.length; index++) bytes[index] = text.charCodeAt(index)
  return bytes
}

/** Bytes of an unpadded base64url text, or `undefined` when it is not canonical base64url. */
export function fromBase64Url(text: string): Uint8Array | undefined {
  if (text.length % 4 === 1) return undefined
  const bytes = new Uint8Array(Math.floor((text.length * 3) / 4))
  let bits = 0
  let pending = 0
  let offset = 0
  for (const character of text) {
    const digit = BASE64URL.indexOf(character)
    if (digit < 0) return undefined
    pending = ((pending << 6) | digit) & 0xffff
    bits += 6
    if (bits >= 8) {
      bits -= 8
      bytes[offset++] = (pending >> bits) & 0xff
    }
  }
  const leftover = pending & ((1 << bits) - 1)
  return leftover === 0 ? bytes : undefined
}
