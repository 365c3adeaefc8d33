/**
 * A *reach* says how well a peer is connected: directly (TCP or WebSockets), by WebRTC, through a
 * relay, or not at all.
 *
 * A peer keeps dialling another while a better reach is possible. A server and a tab that find each
 * other through a relay may establish WebRTC before the tab's WebSocket opens. But a WebSocket is
 * several times as fast, and has its own backpressure. So the dialling stops at WebRTC only if the
 * other peer has no direct address.
 */
import type { ConnectionInfo } from '../../dynamo/ports/network.ts'
import type { ParsedAddress } from './addresses.ts'

/** Ways to be connected, the worst first. */
const ways = ['not', 'relayed', 'webrtc', 'direct'] as const

export type Reach = (typeof ways)[number]

/** True when `a` is a better way to be connected than `b`. */
export function isBetter(a: Reach, b: Reach): boolean {
  return ways.indexOf(a) > ways.indexOf(b)
}

/** The reach of a connection or an address. */
export function reachOf({
  relayed,
  transport
}: Pick<ConnectionInfo | ParsedAddress, 'relayed' | 'transport'>): Reach {
  if (relayed) return 'relayed'
  return transport === 'webrtc' || transport === 'webrtc-direct' ? 'webrtc' : 'direct'
}
