/** Each room of presence has a key. It gives the room its place on the ring, and a grant can name it. */
import { concatBytes } from './bytes.ts'
import { encodeUtf8 } from './codec.ts'

/** What the keys of rooms begin with. */
export const presencePrefix = ':presence:'

export function roomKey(room: Uint8Array): Uint8Array {
  return concatBytes(encodeUtf8(presencePrefix), room)
}
