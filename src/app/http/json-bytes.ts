/**
 * Assembles JSON as bytes, which lie outside the JavaScript heap, so that a long HTTP answer never
 * exists as one string.
 */
import { utf8 } from '../../store/support/text.ts'

/**
 * Returns the UTF-8 bytes of the text `before`, then `fields` as a JSON object, and then the text
 * `after`. A field that is a `Uint8Array` holds JSON already, and is copied as it is. An array must
 * consist of such `Uint8Array`s. A field that is `undefined` is left out.
 */
export function jsonObject(fields: object, before = '', after = ''): Uint8Array {
  const parts: Uint8Array[] = []
  let text = `${before}{`
  let comma = ''
  const add = (bytes: Uint8Array): void => {
    parts.push(utf8(text), bytes)
    text = ''
  }
  for (const [name, value] of Object.entries(fields) as readonly (readonly [string, unknown])[]) {
    if (value === undefined) continue
    text += `${comma}"${name}":`
    comma = ','
    if (value instanceof Uint8Array) add(value)
    else if (Array.isArray(value)) {
      text += '['
      for (const [index, each] of (value as readonly Uint8Array[]).entries()) {
        if (index > 0) text += ','
        add(each)
      }
      text += ']'
    } else text += JSON.stringify(value)
  }
  return joined([...parts, utf8(`${text}}${after}`)])
}

export function bytesIn(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, { length }) => sum + length, 0)
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(bytesIn(parts))
  let offset = 0
  for (const part of parts) {
    whole.set(part, offset)
    offset += part.length
  }
  return whole
}
