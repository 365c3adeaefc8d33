/**
 * Plans one attempt to reach a peer: which of its addresses are tried, in which order, and with
 * which timeouts. `dialler.ts` carries the plan out.
 *
 * Say that Ada's tab wants to reach Ben's, who has addresses at two relays, and she is connected to
 * only one of them. The addresses through that relay come first, because the other relay would have
 * to be dialled itself. WebRTC is expensive, so the attempt tries it only once, through the best
 * relay.
 *
 * A peer's *reach* is how well it is connected: not at all, relayed, by WebRTC, or directly
 * (`../reach.ts`). A *circuit* is a connection through a relay, which is either a member or a
 * `dynamesh relay`. Only the latter *announces* the peers that are connected to it now.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { inDialOrder, parseAddress, type ParsedAddress } from '../addresses.ts'
import { isBetter, reachOf, type Reach } from '../reach.ts'

export interface DialTry {
  readonly address: ParsedAddress
  readonly timeoutMs: number
}

/** The state that decides which addresses are dialled. */
export interface DialContext {
  readonly self: PeerId
  /** False for addresses that this platform cannot or must not dial. */
  mayDial(address: ParsedAddress): boolean
  /** True for a relay to which there is a direct session. */
  isConnected(peer: PeerId): boolean
  /** True for a circuit to a peer that its relay has announced. @default false */
  isAnnounced?(address: ParsedAddress): boolean
}

/**
 * The timeouts of a WebRTC try. It is short while the peer is `unconnected`, because a relayed
 * connection is tried next. An `upgrade` of a relayed connection can take longer.
 */
const webRtcTimeoutMs = { unconnected: 4_000, upgrade: 10_000 } as const
const dialTimeoutMs = 6_000
/**
 * The timeout of one extra try, after all others have timed out. A secure WebSocket takes five
 * round trips, which is long on a slow link.
 */
export const longDialTimeoutMs = 24_000
const triesMax = 16

/**
 * Returns the tries of one attempt to reach `peer`, in their order. If `peer` is `undefined`, any
 * peer at these addresses will do. Addresses that would give no better connection than
 * `currentReach` are left out.
 */
export function dialPlan(
  peer: PeerId | undefined,
  addresses: readonly string[],
  currentReach: Reach,
  context: DialContext
): readonly DialTry[] {
  const parsed = addresses.map(parseAddress).filter(address => address !== undefined)
  const usable = parsed.filter(
    address => isUsable(address, peer, context) && isBetter(reachOf(address), currentReach)
  )
  const ordered = inDialOrder(usable).toSorted((a, b) => rank(a, context) - rank(b, context))
  const tries = withoutDuplicates(ordered).map(address => tryOf(address, currentReach))
  const webRtc = tries.find(isWebRtc)
  return tries.filter(dialTry => dialTry === webRtc || !isWebRtc(dialTry)).slice(0, triesMax)
}

function isUsable(address: ParsedAddress, peer: PeerId | undefined, context: DialContext): boolean {
  if (
    address.transport === 'other' ||
    address.peer === context.self ||
    address.relay === context.self
  )
    return false
  if (peer !== undefined && address.peer !== undefined && address.peer !== peer) return false
  const relayIsThere = address.relay !== undefined && context.isConnected(address.relay)
  return relayIsThere || context.mayDial(address)
}

/**
 * Ranks an address, lowest first. A circuit to an announced peer leads, because that peer is known
 * to be at the relay. Its direct addresses may be behind a NAT, where each try would only time out.
 */
function rank(address: ParsedAddress, context: DialContext): number {
  if (context.isAnnounced?.(address) === true) return -1
  return address.relay !== undefined && !context.isConnected(address.relay) ? 1 : 0
}

/**
 * Drops addresses that lead to the same place, as the several addresses of one relay do. For each
 * relay it keeps one address whose traffic goes through the relay (`relayed`), and one for WebRTC,
 * which needs the relay only for signalling.
 */
function withoutDuplicates(addresses: readonly ParsedAddress[]): readonly ParsedAddress[] {
  const seen = new Set<string>()
  return addresses.filter(address => {
    const place = address.relay === undefined ? address.text : `${address.relay} ${address.relayed}`
    const isNew = !seen.has(place)
    seen.add(place)
    return isNew
  })
}

export function isWebRtc({ address }: Pick<DialTry, 'address'>): boolean {
  return address.transport === 'webrtc' && !address.relayed
}

function tryOf(address: ParsedAddress, currentReach: Reach): DialTry {
  if (!isWebRtc({ address })) return { address, timeoutMs: dialTimeoutMs }
  return { address, timeoutMs: webRtcTimeoutMs[currentReach === 'not' ? 'unconnected' : 'upgrade'] }
}
