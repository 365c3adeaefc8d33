/**
 * Concatenates the chunks of a Noise message in a scratch buffer. A new buffer would cost more than
 * encrypting the message (see `dynamo/core/bytes/scratch.ts`).
 */
import { Writer } from '../../../dynamo/core/bytes/codec.ts'

/** A message of Noise has at most 64 KiB, so this stays small. */
const scratch = new Writer()

/** The bytes in one piece, which is valid until the next call. */
export function gathered(data: Uint8Array | Iterable<Uint8Array>): Uint8Array {
  if (data instanceof Uint8Array) return data
  scratch.reset()
  for (const chunk of data) scratch.raw(chunk)
  return scratch.view()
}
