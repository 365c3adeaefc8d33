/**
 * Reads what `toBase64Url` of `bytes.ts` writes. A page does not need this before its engine has
 * loaded.
 */
import { BASE64URL } from './bytes.ts'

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
