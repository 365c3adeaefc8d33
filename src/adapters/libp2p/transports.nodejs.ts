/**
 * The transports of a Node.js peer: TCP, WebSockets, relays, and WebRTC where its native module is
 * installed.
 */
import process from 'node:process'
import { tcp } from '@libp2p/tcp'
import { connectionsMaxNodejs } from '../../dynamo/core/limits.ts'
import type { IceServer } from '../../dynamo/ports/network.ts'
import { lessBookkeeping } from './patches/bookkeeping.ts'
import { allowUnrefOfChannels } from './patches/broadcast-channel.nodejs.ts'
import { PeerEntrance } from './admission/entrance.ts'
import type { HandedSockets } from './admission/handed-sockets.nodejs.ts'
import { PendingConnections } from './admission/pending-connections.ts'
import { guardedTcp, guardedWebRtc, guardedWebSockets } from './admission/guards.nodejs.ts'
import { rtcConfiguration, rtcOptions } from './ice.ts'
import { avoidCopies, nodejsNoiseCrypto } from './patches/noise-crypto.nodejs.ts'
import { createMesh, relayTransport } from './mesh.ts'
import { withLateCandidates } from './patches/signalling.nodejs.ts'
import { patchedWebRtc } from './patches/web-rtc.ts'
import { needsMemberTransport, transportOnDemand } from './transport-on-demand.ts'
import type {
  Entrance,
  TransportFactory,
  TransportOptions,
  Transports,
  TransportSet
} from './transport-set.ts'
import { patchedWebSockets } from './patches/web-sockets.ts'
import { usesTurn } from './dialling/turn-use.ts'

/** Transports for Node.js. */
export const nodejsTransports: TransportSet = {
  noise: { crypto: nodejsNoiseCrypto, tune: avoidCopies },
  connectionsMax: connectionsMaxNodejs,
  // A `barrier` is a reason why a platform must not dial an address. Node.js has none.
  barrier: () => undefined,
  afterTurn: run => void setImmediate(run),
  iceObstacle: async () => ({
    reason: 'no-path',
    message:
      'WebRTC found no path. Check iceServers (--ice-servers-file), or give this peer an address that the other can dial.'
  }),
  usesTurn,
  loadMesh: async options => createMesh(options),
  loadLanDiscovery: async options =>
    new (await import('./lan/discovery.nodejs.ts')).MdnsDiscovery(options),
  load: loadTransports
}

/** `onListening` is called each time that a port for WebSockets has opened. */
export async function loadTransports(
  options: TransportOptions,
  onListening?: (handed: HandedSockets) => void
): Promise<Transports> {
  const pendingConnections = new PendingConnections(options.clock)
  const entrance = new PeerEntrance(options, pendingConnections)
  allowUnrefOfChannels()
  const factories = [
    guardedWebSockets(patchedWebSockets(options.webSocketPaths), entrance, onListening),
    guardedTcp(tcp(), entrance),
    ...(await relayAndWebRtcTransports(options, entrance))
  ]
  return { factories, pendingConnections, settings: lessBookkeeping(Boolean(process.env['DEBUG'])) }
}

/**
 * Returns the transports for relays and WebRTC. Loading WebRTC takes hundreds of milliseconds, and
 * most peers never need it. So it is loaded only when an address needs it, unless the peer listens
 * by WebRTC. A client also puts off the transport for relays in that way.
 */
async function relayAndWebRtcTransports(
  options: TransportOptions,
  entrance: Entrance
): Promise<readonly TransportFactory[]> {
  if (options.role === 'client') {
    const loadBoth = async () => [relayTransport(), ...(await loadWebRtc(options, entrance))]
    return [transportOnDemand(needsMemberTransport, loadBoth)]
  }
  return options.listen.some(isWebRtc)
    ? [relayTransport(), ...(await loadWebRtc(options, entrance))]
    : [relayTransport(), transportOnDemand(isWebRtc, () => loadWebRtc(options, entrance))]
}

/**
 * Loads the WebRTC transports. They need a native module that does not exist for every platform.
 * Without that module this returns none, and the peer still has TCP, WebSockets and relays.
 */
async function loadWebRtc(
  { logger, iceServers, seed }: TransportOptions,
  entrance: Entrance
): Promise<readonly TransportFactory[]> {
  try {
    // Next.js bundles this file for its server, and would fail on the native module.
    const { webRTC, webRTCDirect } = await import(/* webpackIgnore: true */ '@libp2p/webrtc')
    const { certificateOf } = await import('./certificate.nodejs.ts')
    const direct = webRTCDirect({
      rtcConfiguration: rtcConfiguration([]),
      certificate: certificateOf(seed)
    })
    const escaped = async (): Promise<IceServer[]> => (await iceServers()).map(withEscapedLogin)
    return [
      withLateCandidates(patchedWebRtc(webRTC(rtcOptions(escaped)))),
      guardedWebRtc(direct, entrance)
    ]
  } catch (error) {
    logger?.warn('WebRTC is not available here; TCP, WebSockets and relays are', {
      reason: String(error)
    })
    return []
  }
}

/**
 * Escapes a TURN login. node-datachannel pastes the name and password into a URL, where the usual
 * name `TIME:USER` would end at the colon.
 */
function withEscapedLogin({ urls, username, credential }: IceServer): IceServer {
  if (username === undefined || credential === undefined) return { urls }
  return {
    urls,
    username: encodeURIComponent(username),
    credential: encodeURIComponent(credential)
  }
}

function isWebRtc(address: string): boolean {
  return /\/webrtc(-direct)?(\/|$)/.test(address)
}
