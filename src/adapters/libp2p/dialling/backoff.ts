/**
 * How long a peer waits between its attempts to connect, for each kind of attempt. The waits grow
 * with each failure (exponential backoff). They also have jitter, or all peers that have lost the
 * same relay would reconnect at the same moment.
 */
import { backoffMs, type Backoff } from '../../../dynamo/core/backoff.ts'

/** The backoff between attempts to reach a peer that is expected to be up. */
export const redialBackoff: Backoff = { firstMs: 400, longestMs: 15_000 }
/**
 * The backoff between attempts to fetch `dynamesh.json`, the list of addresses to dial, from a
 * server that is down. It is short, because a user may be waiting, and the request costs the server
 * no handshake.
 */
export const peerListBackoff: Backoff = { firstMs: 400, longestMs: 4_000 }
/** The backoff between attempts to replace a relayed connection by a direct one. */
export const upgradeBackoff: Backoff = { firstMs: 2_000, longestMs: 60_000 }
/**
 * The waits before a relayed connection tries to upgrade to WebRTC. Between two NATs every try
 * fails, and costs both ends battery and data, so a pair makes three tries in its first minute.
 *
 * Say that Ada has opened the relayed connection to Ben. She is the `leader`, and he is the
 * `follower`, which has nothing to do with tabs. Each number is the wait before one try of that
 * end. Its first wait counts from when the connection opened, and each later one from its own
 * previous try. She tries at once, then he tries, and then she tries again. If Ada cannot be
 * dialled by WebRTC, Ben cannot take his turn, so she is `alone` and makes all three tries.
 */
export const earlyWebRtcWaitsMs = {
  leader: [0, 15_000],
  follower: [14_000],
  alone: [0, 2000, 4000]
} as const
/**
 * After the early tries, an end waits about as long as the connection has lasted, within these
 * bounds.
 */
export const laterWebRtcWaitMs = { least: 60_000, most: 900_000 } as const
/**
 * The backoff between attempts to reach a peer that has refused this one, was refused by it, or has
 * broken the protocol.
 */
export const refusedBackoff: Backoff = { firstMs: 10_000, longestMs: 300_000 }

/**
 * The wait before the next dial: `backoffMs` with jitter. `fraction` is a random number in 0..1,
 * which picks a delay between 50 % and 150 %.
 */
export function dialDelayMs(failures: number, backoff: Backoff, fraction: number): number {
  return backoffMs(Math.max(failures, 1), backoff) * (0.5 + fraction)
}
