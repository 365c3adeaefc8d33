/**
 * Reads the *manifest*, which is the value at the key of a Yjs document. It lists the editions whose
 * edits count (`integrations/yjs/editions.ts`, which also writes it). The store tells a document by
 * it, so that a deleted list takes the edits of its documents along.
 */
import { Reader } from './bytes/codec.ts'

/** `undefined` for a value that is no manifest. */
export function listIn(
  value: Uint8Array
): { readonly counted: readonly number[]; readonly deletedUntil: number } | undefined {
  const reader = new Reader(value)
  const numbers: number[] = []
  try {
    if (reader.varint() !== 0) return undefined
    for (const count = reader.varint(); numbers.length < count;) {
      numbers.push(reader.varint())
      if (reader.varint() !== 0) return undefined
    }
    reader.finish()
  } catch {
    return undefined
  }
  const [deletedUntil, ...counted] = numbers
  return deletedUntil === undefined ? undefined : { counted, deletedUntil }
}
