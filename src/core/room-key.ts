/**
 * Each room of presence has a key. It gives the room its place on the ring, and a grant can name
 * it.
 */
import { concatBytes, equalBytes } from './bytes.ts'
import { encodeUtf8 } from './codec.ts'
import { presencePrefix } from './room-prefix.ts'

const prefixBytes = encodeUtf8(presencePrefix)

export function roomKey(room: Uint8Array): Uint8Array {
  return concatBytes(prefixBytes, room)
}

/**
 * Beside peers of wire version 1, visitors write heartbeats to the room's key. Those are no data of
 * the application, and are worth nothing a moment later: nobody waits for them, or keeps them for
 * sending.
 */
export function isRoomKey(key: Uint8Array): boolean {
  return key[0] === prefixBytes[0] && equalBytes(key.subarray(0, prefixBytes.length), prefixBytes)
}
