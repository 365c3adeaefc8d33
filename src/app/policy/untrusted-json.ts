/** Reads stored JSON without throwing. A modified client may have written anything. */
import { textOf } from '../../store/support/text.ts'

type Fields = Readonly<Record<string, unknown>>

/** `undefined` for a delete, and for bytes that are no JSON. */
export function jsonOf(value: Uint8Array | undefined): unknown {
  try {
    return value && JSON.parse(textOf(value) ?? '')
  } catch {
    return undefined
  }
}

export const fieldsOf = (value: unknown): Fields => Object(value) as Fields

/** `undefined` unless the value is a list. */
export function elementsOf(value: Uint8Array | undefined): readonly Fields[] | undefined {
  const list = jsonOf(value)
  return Array.isArray(list) ? list.map(fieldsOf) : undefined
}
