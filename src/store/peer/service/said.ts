/**
 * Encodes and decodes a visitor's presence state. On the wire, these bytes are the field `said`.
 */
import { textOf, utf8 } from '../../support/text.ts'

export interface Own {
  readonly name: string
  readonly state: unknown
}

/** A hidden visitor is encoded as no bytes. */
export function saidBy(own: Own | undefined): Uint8Array {
  if (own === undefined) return new Uint8Array()
  return utf8(JSON.stringify(own.state === undefined ? [own.name] : [own.name, own.state]))
}

/** `undefined` for malformed bytes. Such a visitor is not shown. */
export function ownOf(said: Uint8Array): Own | undefined {
  try {
    const parts: unknown = JSON.parse(textOf(said) ?? '')
    return Array.isArray(parts) && typeof parts[0] === 'string'
      ? { name: parts[0], state: parts[1] }
      : undefined
  } catch {
    return undefined
  }
}
