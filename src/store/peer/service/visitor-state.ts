/**
 * Encodes and decodes what a participant of a presence room (a *visitor*) shares: a name, and a
 * state such as a cursor position. On the wire, these bytes are the field `said`.
 */
import { textOf, utf8 } from '../../support/text.ts'

export interface VisitorState {
  readonly name: string
  readonly state: unknown
}

/** A hidden visitor is encoded as no bytes. */
export function encodeVisitorState(visitor: VisitorState | undefined): Uint8Array {
  if (visitor === undefined) return new Uint8Array()
  return utf8(
    JSON.stringify(visitor.state === undefined ? [visitor.name] : [visitor.name, visitor.state])
  )
}

/** `undefined` for malformed bytes. Such a visitor is not shown. */
export function decodeVisitorState(bytes: Uint8Array): VisitorState | undefined {
  try {
    const parts: unknown = JSON.parse(textOf(bytes) ?? '')
    return Array.isArray(parts) && typeof parts[0] === 'string'
      ? { name: parts[0], state: parts[1] }
      : undefined
  } catch {
    return undefined
  }
}
