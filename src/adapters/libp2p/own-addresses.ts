/**
 * Chooses the addresses that a peer publishes for others to dial, for `mesh.ts`. libp2p reports
 * every address that it listens on, but a member's record holds only `memberAddressesMax` of them.
 * So the most useful ones are kept, and each gets the peer's id at its end.
 */
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { addressBytesMax, memberAddressesMax } from '../../dynamo/core/limits.ts'
import type { Logger } from '../../dynamo/ports/logger.ts'
import {
  inDialOrder,
  isLoopbackAddress,
  isPrivateAddress,
  parseAddress,
  type ParsedAddress
} from './addresses.ts'

/**
 * Returns the addresses of `self` for others to dial, best first. Public addresses come before
 * private ones. Through each relay, at most one address for WebRTC and one relayed address are
 * kept.
 */
export function ownAddresses(self: PeerId, texts: readonly string[]): readonly string[] {
  const parsed = texts
    .map(text => parseAddress(withPeer(text, self)))
    .filter(address => address !== undefined)
  const usable = inDialOrder(parsed.filter(isUsable)).toSorted((a, b) => distance(a) - distance(b))
  const kinds = new Set<string>()
  const chosen = usable.filter(address => {
    const kind = address.relay === undefined ? address.text : `${address.relay} ${address.relayed}`
    const isNew = !kinds.has(kind)
    kinds.add(kind)
    return isNew
  })
  const kept = new Set(inOrderOfNeed(chosen).slice(0, memberAddressesMax))
  return chosen.filter(address => kept.has(address)).map(address => address.text)
}

/**
 * Orders addresses so that the most useful survive the limit, since a machine with containers has
 * more than a member's record holds. The transports alternate: a web page cannot dial TCP, so many
 * TCP addresses must not push out the WebSocket's. Within a transport, 172.16.0.0/12 comes after
 * the other private ranges, because Docker takes its networks from there.
 */
function inOrderOfNeed(addresses: readonly ParsedAddress[]): readonly ParsedAddress[] {
  const rank = (address: ParsedAddress): number =>
    2 * distance(address) +
    Number(isPrivateAddress(address) && address.text.startsWith('/ip4/172.'))
  const countByKind = new Map<string, number>()
  return addresses
    .toSorted((a, b) => rank(a) - rank(b))
    .map(address => {
      const kind = `${address.transport} ${address.relayed}`
      const indexInKind = countByKind.get(kind) ?? 0
      countByKind.set(kind, indexInKind + 1)
      return { address, indexInKind }
    })
    .toSorted((a, b) => a.indexInKind - b.indexInKind)
    .map(({ address }) => address)
}

/**
 * Returns the addresses of the option `announce`, and strips any id of another peer from their
 * ends, with a warning. Say that an operator has written her server's id into the option, and later
 * gives the server a new disk. The server now has a new id, and the old one would lead nowhere.
 */
export function announcedAddresses(
  self: PeerId,
  texts: readonly string[],
  logger: Logger | undefined
): readonly string[] {
  const announced = texts.map(text => withoutOtherPeer(text, self))
  for (const reason of texts.filter(text => !announced.includes(text)))
    logger?.warn(
      'an address in announce ends in the id of another peer, so this peer publishes its own: leave the id out',
      { reason }
    )
  return announced
}

function withoutOtherPeer(text: string, self: PeerId): string {
  const peer = parseAddress(text)?.peer
  return peer === undefined || peer === self ? text : text.slice(0, text.lastIndexOf('/p2p/'))
}

function withPeer(text: string, self: PeerId): string {
  return text.endsWith(`/p2p/${self}`) ? text : `${text}/p2p/${self}`
}

function isUsable(address: ParsedAddress): boolean {
  const leadsNowhere = address.transport === 'webrtc' && address.relay === undefined
  return address.transport !== 'other' && !leadsNowhere && address.text.length <= addressBytesMax
}

/**
 * Ranks an address, lowest first: public, then private, then loopback. Within each of those, a
 * relayed address comes last if the relay itself is not dialled by WebSocket, as with plain TCP,
 * which a web page cannot dial.
 */
function distance(address: ParsedAddress): number {
  let range = 0
  if (isLoopbackAddress(address)) range = 2
  else if (isPrivateAddress(address)) range = 1
  const relayPenalty = address.relay !== undefined && !/\/wss?\//.test(address.text) ? 1 : 0
  return range * 2 + relayPenalty
}
