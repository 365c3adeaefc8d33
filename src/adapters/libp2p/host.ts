/**
 * The libp2p host: created with settings that fit small clusters, and listening.
 *
 * libp2p's defaults turn away the sixth of simultaneous dials from one IP address, and fail to
 * start when a relay is down. Addresses are therefore listened on one by one after the start: one
 * that cannot be bound is an error that names it, and relays are asked later.
 */
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import type { Connection, Libp2p, StreamHandler } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2pOptions } from 'libp2p'
import { StoreError } from '../../core/errors.ts'
import { shownAddress } from '../../core/text/shown-address.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { strangersMax, clientsMax, connectionsOfPeerMax } from '../../core/limits.ts'
import type { Logger } from '../../ports/logger.ts'
import { patientDialMs } from './dialling/dial-plan.ts'
import { joiningNoise } from './patches/encrypter.ts'
import { laneProtocols } from './sessions/frame.ts'
import { addressUpdateStopper } from './patches/leftover-timers.ts'
import { checkYamux, sturdyYamux } from './patches/muxer.ts'
import { presumedEncryption, presumingStreams } from './patches/presumed-choice.ts'
import { requiredPart, requiredParts } from './patches/private-parts.ts'
import { handshakeMs } from './admission/strangers.ts'
import type { Mesh, TransportManager, TransportNeeds, TransportSet } from './transport-set.ts'

export interface HostOptions extends TransportNeeds {
  readonly announce: readonly string[]
  readonly transports: TransportSet
  readonly connectionsMax: number
  /** The services of the mesh. A client has none. */
  readonly services: Mesh['services']
  isClient(peer: PeerId): boolean
  /** Resolves once the other end of a connection is admitted; rejects when it is not. */
  admission(connection: Connection): Promise<void>
  /** True while nobody may connect. */
  isCut(): boolean
}

/** A host that is started but does not listen yet. */
export interface Host {
  readonly libp2p: Libp2p
  readonly manager: TransportManager
  /**
   * Listens on each address; rejects with `ERR_LISTEN` at the first that cannot be bound. Where any
   * port will do, one of the `earlier` addresses is tried first.
   */
  listen(addresses: readonly string[], earlier: readonly string[]): Promise<void>
}

const dialsWaitingMax = 500

export async function startHost(options: HostOptions): Promise<Host> {
  const libp2p = await createLibp2p({
    ...(await settings(options)),
    services: {
      ...options.services,
      addressUpdateStopper,
      checkYamux,
      presumedEncryption,
      transports: (components: {
        readonly transportManager: unknown
        readonly registrar: unknown
      }) => {
        const manager = requiredPart<TransportManager>(
          requiredParts.transportManager,
          components.transportManager
        )
        guard(requiredPart<Registrar>(requiredParts.registrar, components.registrar), options)
        return { manager }
      }
    }
  })
  const { manager } = libp2p.services.transports
  return {
    libp2p,
    manager,
    listen: (addresses, earlier) => listenOnAll(manager, addresses, earlier, options.logger)
  }
}

/** The part of libp2p's registrar by which services register their protocols. */
interface Registrar {
  handle(protocol: string, handler: StreamHandler, options?: object): Promise<void>
}

/**
 * Blocks all protocols except the hello for peers that are not admitted: identify, gossip, relaying
 * and the signalling of WebRTC wait for the ticket. (libp2p has middleware for this, but it calls a
 * handler once more for each stream that came before.)
 */
function guard(registrar: Registrar, { admission }: HostOptions): void {
  const handle = registrar.handle.bind(registrar)
  const own: readonly string[] = Object.values(laneProtocols)
  registrar.handle = (protocol, handler, options) => {
    const guarded: StreamHandler = async (stream, connection) => {
      await admission(connection)
      await handler(stream, connection)
    }
    return handle(protocol, own.includes(protocol) ? handler : guarded, options)
  }
}

async function settings(options: HostOptions): Promise<Omit<Libp2pOptions, 'services'>> {
  const { transports, connectionsMax, isCut } = options
  return {
    privateKey: await generateKeyPairFromSeed('Ed25519', options.seed),
    addresses: { listen: [], announce: [...options.announce] },
    transports: [...(await transports.load(options))],
    connectionEncrypters: [
      joiningNoise(transports.noiseCrypto === undefined ? {} : { crypto: transports.noiseCrypto })
    ],
    streamMuxers: [presumingStreams(sturdyYamux(), Object.values(laneProtocols))],
    // The network enforces its own limits: libp2p's would refuse members while strangers hold the
    // slots.
    connectionManager: {
      maxConnections: connectionsMax + clientsMax * connectionsOfPeerMax + 2 * strangersMax,
      maxIncomingPendingConnections: Number.MAX_SAFE_INTEGER,
      inboundConnectionThreshold: Number.MAX_SAFE_INTEGER,
      maxDialQueueLength: dialsWaitingMax,
      // Only an upper bound: the dialler and the stranger slots have shorter timeouts.
      addressDialTimeout: 2 * patientDialMs,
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

/** Listens on each address. Relay reservations are made later, when a relay connects. */
async function listenOnAll(
  manager: TransportManager,
  addresses: readonly string[],
  earlier: readonly string[],
  logger: Logger | undefined
): Promise<void> {
  for (const address of addresses.filter(text => text !== '/p2p-circuit')) {
    try {
      const parsed = multiaddr(address)
      const isSupported = manager.listenTransportForMultiaddr(parsed) !== undefined
      if (!isSupported && address.includes('/webrtc'))
        logger?.warn('not listening: WebRTC is not available here', { address })
      else if (isSupported)
        await listenAgain(manager, address, earlier).catch(() => manager.listen([parsed]))
      else throw new StoreError('ERR_LISTEN', 'no transport listens on such an address')
    } catch (error) {
      if (error instanceof StoreError && error.code === 'ERR_CONFIG') throw error
      const shown = shownAddress(address)
      throw new StoreError('ERR_LISTEN', `Cannot listen on ${shown}: ${reasonOf(error)}.`, {
        cause: error,
        details: { address: shown }
      })
    }
  }
}

/**
 * For an address with port 0, reuses the last run's port. Other members know that port, and need it
 * to find each other after a full restart. Rejects if there was none, or it is taken.
 */
async function listenAgain(
  manager: TransportManager,
  address: string,
  earlier: readonly string[]
): Promise<void> {
  const [, host, webSocket = ''] = /^(.+\/tcp\/)0(\/ws)?$/.exec(address) ?? []
  const ports = earlier.flatMap(known => {
    const [, port, isWebSocket = ''] =
      /^\/ip[46]\/[^/]+\/tcp\/(\d+)(\/ws)?(?:\/p2p\/[^/]+)?$/.exec(known) ?? []
    return port !== undefined && isWebSocket === webSocket ? [port] : []
  })
  if (host === undefined || ports[0] === undefined)
    throw new StoreError('ERR_LISTEN', 'no port is known that this address had before')
  await manager.listen([multiaddr(`${host}${ports[0]}${webSocket}`)])
}

/** A plain explanation for common listen errors; otherwise the first line of the error. */
function reasonOf(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error)
  if (text.includes('EADDRINUSE')) return 'another process already listens there'
  if (text.includes('EACCES')) return 'this user may not use that port'
  if (text.includes('EADDRNOTAVAIL')) return 'this machine does not have that address'
  return text.split('\n').find(line => line.trim() !== '') ?? text
}
