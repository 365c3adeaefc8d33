/** The ordinary requests by which a visitor reads and writes the key of its room. */
import { toHex } from '../../core/bytes.ts'
import { roomKey } from '../../core/room-key.ts'
import { checkRequestOptions } from '../input/options.ts'
import { utf8 } from '../runtime/text.ts'
import type { Watches } from '../watch/watches.ts'
import type { RoomKeyCalls } from './key-visit.ts'
import type { Lifecycle } from './lifecycle.ts'

export function roomKeyCalls(peer: Lifecycle, watches: Watches, room: Uint8Array): RoomKeyCalls {
  const key = roomKey(room)
  const { clock, random, options, protocol } = peer.run
  return {
    clock,
    peerId: protocol.peerId,
    isOffline: () => peer.status().state === 'isolated',
    get: () => peer.requests.get(key, checkRequestOptions(options, 'get', undefined)),
    // A write that names `w` does not wait in the outbox.
    put: (context, text) =>
      peer.requests.put(key, context, utf8(text), checkRequestOptions(options, 'put', { w: 1 })),
    watch: signal => watches.key(key, toHex(random.bytes(8)), signal)
  }
}
