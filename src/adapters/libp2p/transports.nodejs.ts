/**
 * The transports of a Node.js peer: TCP, WebSockets, relays, and WebRTC where its native module is
 * installed.
 */
import { circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import { transportSymbol, type Transport } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { StoreError } from '../../core/errors.ts'
import { connectionsMaxNodejs } from '../../core/limits.ts'
import { allowUnrefOfChannels } from './patches/broadcast-channel.nodejs.ts'
import { guardedTcp, guardedWebRtc, guardedWebSockets } from './admission/guards.nodejs.ts'
import { rtcConfiguration, rtcOptions } from './ice.ts'
import { nodejsNoiseCrypto } from './patches/noise-crypto.nodejs.ts'
import {
  relayClientOptions,
  type TransportFactory,
  type TransportNeeds,
  type TransportSet
} from './transport-set.ts'
import { sturdyWebSockets } from './patches/web-sockets.ts'

/** Transports for Node.js. */
export const nodejsTransports: TransportSet = {
  platform: 'nodejs',
  noiseCrypto: nodejsNoiseCrypto,
  connectionsMax: connectionsMaxNodejs,
  barrier: () => undefined,
  afterTurn: run => void setImmediate(run),
  load: async needs => {
    const { entrance, listen, webSocketPaths } = needs
    allowUnrefOfChannels()
    return [
      guardedWebSockets(sturdyWebSockets(webSocketPaths), entrance),
      guardedTcp(tcp(), entrance),
      circuitRelayTransport(relayClientOptions),
      ...(listen.some(isWebRtc) ? await loadWebRtc(needs) : [webRtcOnDemand(needs)])
    ]
  }
}

/**
 * WebRTC needs a native module that does not exist for every platform; a peer without it still has
 * the others.
 */
async function loadWebRtc({
  logger,
  entrance,
  iceServers,
  seed
}: TransportNeeds): Promise<readonly TransportFactory[]> {
  try {
    // Next.js bundles this file for its server, and would fail on the native module.
    const { webRTC, webRTCDirect } = await import(/* webpackIgnore: true */ '@libp2p/webrtc')
    const { certificateOf } = await import('./certificate.nodejs.ts')
    const direct = webRTCDirect({
      rtcConfiguration: rtcConfiguration([]),
      certificate: certificateOf(seed)
    })
    return [webRTC(rtcOptions(iceServers)), guardedWebRtc(direct, entrance)]
  } catch (error) {
    logger?.warn('WebRTC is not available here; TCP, WebSockets and relays are', {
      reason: String(error)
    })
    return []
  }
}

function isWebRtc(address: string): boolean {
  return /\/webrtc(-direct)?(\/|$)/.test(address)
}

/**
 * For a peer that only dials. Loading WebRTC takes hundreds of milliseconds, and most edge peers
 * never need it.
 */
function webRtcOnDemand(needs: TransportNeeds): TransportFactory {
  return components => {
    let transports: Promise<readonly Transport[]> | undefined
    return {
      [transportSymbol]: true,
      [Symbol.toStringTag]: 'dynamesh/webrtc-on-demand',
      dialFilter: addresses => addresses.filter(address => isWebRtc(address.toString())),
      listenFilter: () => [],
      createListener: () => {
        throw new StoreError('ERR_LISTEN', 'This peer was not started with a WebRTC address.')
      },
      dial: async (address, options) => {
        transports ??= loadWebRtc(needs).then(factories =>
          factories.map(create => create(components))
        )
        const transport = (await transports).find(each => each.dialFilter([address]).length > 0)
        if (transport === undefined)
          throw new StoreError('ERR_CONFIG', 'WebRTC cannot dial this address here.')
        return transport.dial(address, options)
      }
    }
  }
}
