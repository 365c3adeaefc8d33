/**
 * Addresses in libp2p's text form (multiaddrs): which can be used, and which to try first.
 *
 *     /ip4/127.0.0.1/tcp/4001/p2p/12D3…                                   TCP
 *     /dns4/edge.example/tcp/443/wss/p2p/12D3…                            WebSockets
 *     /dns4/edge.example/tcp/443/wss/p2p/12D3…/p2p-circuit/p2p/12D3…      through a relay
 *     /dns4/edge.example/tcp/443/wss/p2p/12D3…/p2p-circuit/webrtc/p2p/…   WebRTC, introduced by a relay
 */
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr, type Multiaddr } from '@multiformats/multiaddr'
import {
  Circuit,
  TCP,
  WebRTC,
  WebRTCDirect,
  WebSockets,
  WebSocketsSecure
} from '@multiformats/multiaddr-matcher'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { addressBytesMax } from '../../dynamo/core/limits.ts'
import type { ConnectionInfo } from '../../dynamo/ports/network.ts'
import { isPrivateIp } from '../net/ip-addresses.ts'
import { checkUrl, isUrl } from './join-url.ts'

export interface ParsedAddress {
  readonly text: string
  readonly multiaddr: Multiaddr
  /** The peer at the end, when the address names it. */
  readonly peer: PeerId | undefined
  /** The relay on the way, when there is one. */
  readonly relay: PeerId | undefined
  /** How the last leg is carried. */
  readonly transport: ConnectionInfo['transport']
  /** True when traffic itself goes through the relay; WebRTC only needs it for signalling. */
  readonly relayed: boolean
}

/** Why `text` cannot be an address to join by, or `undefined` when it can. */
export function checkAddress(text: string): string | undefined {
  if (typeof text !== 'string' || text === '')
    return 'it is not a text like /ip4/127.0.0.1/tcp/4001/ws/p2p/12D3Koo…'
  if (text.length > addressBytesMax)
    return `it has ${text.length} characters; the most is ${addressBytesMax}`
  if (isUrl(text)) return checkUrl(text)
  const parsed = parseAddress(text)
  if (parsed === undefined) return whyMalformed(text)
  const port = partValue(parsed.multiaddr, 'tcp') ?? partValue(parsed.multiaddr, 'udp')
  return port === '0' ? 'its port is 0, which nobody can be reached at' : whyUnsupported(parsed)
}

/** The forms that libp2p's transports take. They drop any other address without dialling it. */
const dialledForms = [TCP, WebSockets, WebSocketsSecure, WebRTCDirect, Circuit, WebRTC]

/** Why no transport dials the address, or `undefined` when one does. */
export function whyUnsupported({
  multiaddr: address,
  transport
}: ParsedAddress): string | undefined {
  if (partValue(address, 'http-path') !== undefined)
    return 'a multiaddr with /http-path is not supported; join a server below a path by its URL, like https://shop.example/edge1/'
  if (transport === 'other')
    return 'it names no transport that is supported: tcp, ws, wss, webrtc or webrtc-direct'
  if (dialledForms.some(form => form.exactMatch(address))) return undefined
  return 'these parts in this order are not supported; examples are /dns4/edge.example/tcp/443/wss and https://shop.example'
}

function whyMalformed(text: string): string {
  // `shop.example:4001` or `[::1]:4001`.
  const [, host, port] = /^([\w.-]+|\[[\da-f:]+\]):(\d{1,5})$/i.exec(text) ?? []
  if (host !== undefined) {
    const start = host.startsWith('[')
      ? `ip6/${host.slice(1, -1)}`
      : `${isIp(host) ? 'ip4' : 'dns'}/${host}`
    return `a host and a port do not say how to connect; write /${start}/tcp/${port} for a peer's TCP port, or http://${text} for its WebSocket port`
  }
  // A multiaddr behind a Windows path, such as `C:/Program Files/Git/ip4/127.0.0.1`.
  if (/^[a-z]:[\\/].*[\\/](ip[46]|dns[46]?)[\\/]/i.test(text))
    return 'Git Bash has turned it into a path; set MSYS_NO_PATHCONV=1'
  return 'it is not a valid multiaddr or URL; examples are /ip4/127.0.0.1/tcp/4001/ws/p2p/12D3Koo… and https://shop.example'
}

/** Takes an address apart; `undefined` when it is malformed. */
export function parseAddress(text: string): ParsedAddress | undefined {
  if (text.length > addressBytesMax) return undefined
  try {
    const address = multiaddr(text)
    const names = address.getComponents().map(part => part.name)
    const circuit = names.indexOf('p2p-circuit')
    const peers = address
      .getComponents()
      .map((part, index) =>
        part.name === 'p2p' ? { id: checkedId(part.value), index } : undefined
      )
    // An id before `p2p-circuit` names the relay. Without a circuit the index is -1, so every id
    // lies after it.
    const relay = peers.find(peer => peer !== undefined && peer.index < circuit)?.id
    const peer = peers.findLast(
      candidate => candidate !== undefined && candidate.index > circuit
    )?.id
    return {
      text: address.toString(),
      multiaddr: address,
      peer,
      relay,
      transport: transportOf(names),
      relayed: isRelayed(names)
    }
  } catch {
    return undefined
  }
}

/** Host names that resolve to private IP addresses. */
const privateNames = [/^(.*\.)?localhost$/i, /\.local$/i]

/**
 * True for an IP address. The whole text is matched, because a host name may begin like an address:
 * `127.0.0.1.example.com`.
 */
function isIp(host: string): boolean {
  return /^\d+(\.\d+){3}$/.test(host) || host.includes(':')
}

function isLoopbackHost(host: string): boolean {
  return (
    (isIp(host) && (host.startsWith('127.') || host === '::1')) || /^(.*\.)?localhost$/i.test(host)
  )
}

/** True for an address that only means something on this machine or in this network. */
export function isPrivateAddress(address: ParsedAddress): boolean {
  const host = address.multiaddr.getComponents()[0]?.value ?? ''
  return isIp(host) ? isPrivateIp(host) : privateNames.some(pattern => pattern.test(host))
}

/** Like {@link isPrivateAddress}, for an address that is not parsed yet. */
export function isPrivateText(text: string): boolean {
  const parsed = parseAddress(text)
  return parsed !== undefined && isPrivateAddress(parsed)
}

/** True for this machine itself. */
export function isLoopbackAddress(address: ParsedAddress): boolean {
  return isLoopbackHost(address.multiaddr.getComponents()[0]?.value ?? '')
}

/**
 * False if the address leads beyond this machine. A malformed address leads nowhere, so it counts
 * as local. The listening addresses `/p2p-circuit` and `/webrtc` count as local too. They name no
 * host, and work only through a relay that the peer has joined. The caller checks those `join`
 * addresses separately.
 */
export function isLocal(text: string): boolean {
  if (isUrl(text)) return checkUrl(text) !== undefined || isLoopbackOrigin(text)
  const parsed = parseAddress(text)
  return (
    parsed === undefined ||
    text === '/p2p-circuit' ||
    text === '/webrtc' ||
    isLoopbackAddress(parsed)
  )
}

/** True for a page that this machine serves itself. */
export function isLoopbackOrigin(origin: string): boolean {
  // A URL has an IPv6 address in brackets.
  return isLoopbackHost(URL.parse(origin)?.hostname.replace(/^\[(.*)\]$/, '$1') ?? '')
}

/**
 * Host and port that a connection by this address goes to: those of the relay, where there is one.
 */
export function endpointOf(address: Multiaddr): readonly [host: string, port: string] {
  return [
    address.getComponents()[0]?.value ?? '',
    partValue(address, 'tcp') ?? partValue(address, 'udp') ?? ''
  ]
}

/**
 * Orders addresses for a dial, best first: plain TCP, which is the cheapest, then WebSockets,
 * WebRTC, plain relaying last.
 */
export function inDialOrder(addresses: readonly ParsedAddress[]): readonly ParsedAddress[] {
  return addresses.toSorted((a, b) => dialRank(a) - dialRank(b))
}

function dialRank(address: ParsedAddress): number {
  if (address.relayed) return 4
  const ranks = { memory: 0, tcp: 0, websocket: 1, webrtc: 2, 'webrtc-direct': 3, other: 5 }
  return ranks[address.transport]
}

function transportOf(names: readonly string[]): ConnectionInfo['transport'] {
  if (names.includes('webrtc-direct')) return 'webrtc-direct'
  if (names.includes('webrtc')) return 'webrtc'
  if (names.includes('ws') || names.includes('wss')) return 'websocket'
  return names.includes('tcp') ? 'tcp' : 'other'
}

function isRelayed(names: readonly string[]): boolean {
  return names.includes('p2p-circuit') && !names.includes('webrtc')
}

function partValue(address: Multiaddr, name: string): string | undefined {
  return address.getComponents().find(part => part.name === name)?.value
}

/** A peer id that libp2p can read; throws otherwise. */
function checkedId(text: string | undefined): PeerId {
  return peerIdFromString(text ?? '').toString() as PeerId
}

/**
 * Normalises a relay's URL. The result ends with a slash, like the `location` in the configuration
 * of a proxy such as nginx.
 */
export function relayUrlOf(given: string): string {
  return new URL(given).href.replace(/\/*$/, '/')
}
