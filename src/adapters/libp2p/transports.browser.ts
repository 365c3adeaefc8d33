/**
 * The transports of a browser tab: WebSockets to edge peers, WebRTC to other tabs, relays to find them.
 */
import { circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import { webRTC, webRTCDirect } from '@libp2p/webrtc'
import { connectionsMaxBrowser } from '../../core/limits.ts'
import { afterTurn } from '../platform/after-turn.ts'
import { isLoopbackAddress, isPrivateAddress, type ParsedAddress } from './addresses.ts'
import { noDiscovery, type TransportSet } from './transport-set.ts'
import { sturdyWebSockets } from './web-sockets.ts'

/** Transports for browsers. */
export const browserTransports: TransportSet = {
  platform: 'browser',
  connectionsMax: connectionsMaxBrowser,
  mayDial,
  onResume,
  onOffline,
  afterTurn,
  load: async () => [sturdyWebSockets(), circuitRelayTransport({ discoveryFilter: noDiscovery }), webRTC(), webRTCDirect()]
}

/**
 * A page cannot open TCP connections, nor plain WebSockets from https (except to this machine). Addresses of private ranges come from other
 * peers and could make a page probe its user's network: they are dialled only in a cluster that lives there.
 */
function mayDial(address: ParsedAddress, isLocal: boolean): boolean {
  if (address.transport === 'tcp') return false
  const isPlain = /\/ws(\/|$)/.test(address.text) && !/\/tls\/|\/wss/.test(address.text)
  if (isPlain && globalThis.location?.protocol === 'https:' && !isLoopbackAddress(address)) return false
  return isLocal || !isPrivateAddress(address)
}

/** Back online, or back from the cache in which a browser keeps pages that were left. */
function onResume(run: () => void): () => void {
  const names = ['online', 'pageshow', 'resume']
  for (const name of names) globalThis.addEventListener(name, run)
  return () => {
    for (const name of names) globalThis.removeEventListener(name, run)
  }
}

function onOffline(run: () => void): () => void {
  globalThis.addEventListener('offline', run)
  return () => globalThis.removeEventListener('offline', run)
}
