/**
 * Creates and starts the libp2p node, the *host*, with settings that fit small clusters: libp2p's
 * defaults turn away the sixth of simultaneous dials from one IP address. Until a peer is
 * *admitted*, which means that its hello was accepted, it can use no protocol but the store's own.
 */
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import type { Connection, Libp2p, StreamHandler } from '@libp2p/interface'
import { createLibp2p, type Libp2pOptions } from 'libp2p'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { strangersMax, clientsMax, connectionsOfPeerMax } from '../../dynamo/core/limits.ts'
import { longDialTimeoutMs } from './dialling/dial-plan.ts'
import { coalescingNoise } from './patches/encrypter.ts'
import { laneProtocols } from './frame.ts'
import { addressUpdateStopper } from './patches/leftover-timers.ts'
import { checkYamux, patchedYamux } from './patches/muxer.ts'
import { optimisticEncryption, optimisticStreams } from './patches/optimistic-negotiation.ts'
import { requiredPart, requiredParts } from './patches/private-parts.ts'
import { handshakeMs } from './admission/pending-connections.ts'
import type {
  Mesh,
  TransportFactory,
  TransportManager,
  TransportOptions,
  Transports,
  TransportSet
} from './transport-set.ts'

export interface HostOptions extends TransportOptions {
  readonly transports: TransportSet
  readonly connectionsMax: number
  /** The libp2p services that members need (`mesh.ts`). A client has none. */
  readonly services: Mesh['services']
  /** A transport that libp2p tries before those of the platform. */
  readonly firstTransport?: TransportFactory | undefined
  isClient(peer: PeerId): boolean
  /** Resolves once the other end of a connection is admitted; rejects when it is not. */
  admission(connection: Connection): Promise<void>
  /** True while this peer is offline on purpose. It then neither dials nor accepts connections. */
  isCut(): boolean
}

/** A host that is started but does not listen yet. */
export interface Host {
  readonly libp2p: Libp2p
  readonly manager: TransportManager
  readonly pendingConnections: Transports['pendingConnections']
}

const dialsWaitingMax = 500

export async function startHost(options: HostOptions): Promise<Host> {
  const privateKey = await generateKeyPairFromSeed('Ed25519', options.seed)
  const {
    factories,
    pendingConnections,
    settings: platformSettings
  } = await options.transports.load(options)
  // The node is created here and started below. In a page, `nextTask` lets the browser draw between
  // those steps.
  const libp2p = await createLibp2p({
    ...settings(options),
    ...platformSettings,
    privateKey,
    start: false,
    transports: [options.firstTransport ?? [], factories].flat(),
    services: {
      ...platformSettings?.services,
      ...options.services,
      // These three services only patch or check libp2p. `addressUpdateStopper` cancels a timer
      // when libp2p stops. `checkYamux` throws if the stream multiplexer, yamux, cannot be given a
      // frame limit. `optimisticEncryption` sends the handshake of the encryption protocol, Noise,
      // together with the proposal to use that protocol.
      addressUpdateStopper,
      checkYamux,
      optimisticEncryption,
      // libp2p shows its internal components only to services. So this service exists to get the
      // transport manager, and to patch the registrar.
      transports: (components: {
        readonly transportManager: unknown
        readonly registrar: unknown
      }) => {
        const manager = requiredPart<TransportManager>(
          requiredParts.transportManager,
          components.transportManager
        )
        requireAdmission(
          requiredPart<Registrar>(requiredParts.registrar, components.registrar),
          options
        )
        return { manager }
      }
    }
  })
  await options.transports.nextTask?.()
  await libp2p.start()
  await options.transports.nextTask?.()
  return { libp2p, manager: libp2p.services.transports.manager, pendingConnections }
}

/** The part of libp2p's registrar by which services register their protocols. */
interface Registrar {
  handle(protocol: string, handler: StreamHandler, options?: object): Promise<void>
}

/**
 * Blocks all protocols except the hello for peers that are not admitted: identify, gossip, relaying
 * and the signalling of WebRTC wait until the peer's hello, which carries its ticket, is accepted.
 * The store's own two protocols, the *lanes*, are exempt, because the hello travels on one of them.
 *
 * This patches the registrar, although libp2p has middleware for such checks. But with that
 * middleware, a protocol's handler is called several times for one stream: once more for each
 * earlier stream.
 */
function requireAdmission(registrar: Registrar, { admission }: HostOptions): void {
  const handle = registrar.handle.bind(registrar)
  const lanes: readonly string[] = Object.values(laneProtocols)
  registrar.handle = (protocol, handler, options) => {
    const guarded: StreamHandler = async (stream, connection) => {
      await admission(connection)
      await handler(stream, connection)
    }
    return handle(protocol, lanes.includes(protocol) ? handler : guarded, options)
  }
}

function settings(options: HostOptions): Omit<Libp2pOptions, 'services'> {
  const { transports, connectionsMax, isCut } = options
  return {
    addresses: { listen: [], announce: [...options.announce] },
    connectionEncrypters: [coalescingNoise(transports.noise, transports.nextTask)],
    streamMuxers: [optimisticStreams(patchedYamux(), Object.values(laneProtocols))],
    // libp2p's limits are set so high that they never apply, because `network.ts` and
    // `admission/pending-connections.ts` enforce their own. libp2p's would refuse members while
    // unauthenticated connections take up the allowance.
    connectionManager: {
      maxConnections: connectionsMax + clientsMax * connectionsOfPeerMax + 2 * strangersMax,
      maxIncomingPendingConnections: Number.MAX_SAFE_INTEGER,
      inboundConnectionThreshold: Number.MAX_SAFE_INTEGER,
      maxDialQueueLength: dialsWaitingMax,
      // Only an upper bound: the dialler and the pending connections have shorter timeouts.
      addressDialTimeout: 2 * longDialTimeoutMs,
      inboundUpgradeTimeout: handshakeMs,
      reconnectRetries: 0
    },
    connectionMonitor: { enabled: false },
    connectionGater: {
      denyDialMultiaddr: isCut,
      denyDialPeer: isCut,
      denyInboundRelayReservation: peer => options.isClient(peer.toString() as PeerId),
      denyInboundConnection: isCut,
      denyInboundUpgradedConnection: isCut,
      denyOutboundUpgradedConnection: isCut
    }
  }
}
