/**
 * The key of a presence channel, or *room*: `:presence:hall` for the room `hall`. Its position on
 * the ring decides which peer hosts the room, and an access grant can name it.
 */
import { concatBytes, equalBytes } from './bytes/bytes.ts'
import { encodeUtf8 } from './bytes/codec.ts'

/** What the keys of rooms begin with. */
export const presencePrefix = ':presence:'

const prefixBytes = encodeUtf8(presencePrefix)

export function roomKey(room: Uint8Array): Uint8Array {
  return concatBytes(prefixBytes, room)
}

export function isRoomKey(key: Uint8Array): boolean {
  return key[0] === prefixBytes[0] && equalBytes(key.subarray(0, prefixBytes.length), prefixBytes)
}
