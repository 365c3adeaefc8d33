/**
 * The peer's side of `dynamesh relay`. It tracks which peers are at the relays, and is a libp2p
 * transport to them.
 *
 * Such a relay is not a libp2p peer. It only passes bytes on, and cannot itself open a libp2p
 * protocol at this peer. The addresses that lead through it are not published in member records.
 * Each peer derives them from the arrivals that the relay announces, so they are never stale, and a
 * member who is away is not dialled.
 *
 * Each relay has a `RelayClient`, which keeps a WebSocket to it. A *circuit* is a byte stream to
 * one peer through that socket, which libp2p upgrades to an encrypted connection.
 */
import {
  transportSymbol,
  type ComponentLogger,
  type Connection,
  type DialTransportOptions,
  type Upgrader
} from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr, type Multiaddr } from '@multiformats/multiaddr'
import { assert, StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Obstacle, RelayStatus } from '../../../dynamo/ports/network.ts'
import { parseAddress } from '../addresses.ts'
import { handshakeMs } from '../admission/pending-connections.ts'
import { StallWatch } from '../sessions/stall-watch.ts'
import type { MeshOptions, Rendezvous, TransportFactory } from '../transport-set.ts'
import type { Circuit } from './circuit.ts'
import { Credentials } from './credentials.ts'
import { RelayClient } from './relay-client.ts'
import type { RelaySocket } from './relay-socket.ts'

interface Components {
  readonly upgrader: Upgrader
  readonly logger: ComponentLogger
}

/**
 * How long a direct connection may take to answer a ping before the relays are tested. It is short,
 * because a false alarm costs only one ping at each relay. While the connection stays silent, the
 * test is repeated after `again`.
 */
const directPongMs = { first: 500, again: 5000 } as const

export class RelayRendezvous implements Rendezvous {
  readonly #clients: readonly RelayClient[]
  readonly #clock: Clock
  #components: Components | undefined

  constructor(meshOptions: MeshOptions) {
    this.#clock = meshOptions.clock
    const credentials = new Credentials(meshOptions.seed, meshOptions.clusterKeys ?? [])
    const clients = (meshOptions.relays ?? []).map(url =>
      this.#createClient(url, credentials, meshOptions)
    )
    // Two spellings of one URL would keep replacing each other's registration.
    this.#clients = [...new Map(clients.map(client => [client.id, client])).values()]
  }

  readonly transport: TransportFactory = components => {
    this.#components = components
    return {
      [transportSymbol]: true,
      [Symbol.toStringTag]: 'dynamesh/relay',
      dialFilter: addresses =>
        addresses.filter(address => {
          const parsed = parseAddress(address.toString())
          return parsed?.relayed === true && this.isRelay(parsed.relay)
        }),
      dial: (address, options) => this.#dial(address, options),
      listenFilter: () => [],
      createListener: () => {
        throw new StoreError('ERR_LISTEN', 'A relay is named in the option relays.')
      }
    }
  }

  start(): void {
    for (const client of this.#clients) client.start()
  }

  stop(): void {
    for (const client of this.#clients) client.stop()
  }

  recheck(): void {
    for (const client of this.#clients) client.recheck()
  }

  /**
   * Makes the watchdog of a direct connection to a peer, which notices when pings go unanswered. In
   * that case either the other peer is gone, or this device has changed networks. Testing the
   * sockets to the relays tells which: after a change of networks, those are dead too.
   */
  watchDirect(ping: () => void): StallWatch {
    const stalled = (): void => {
      for (const socket of this.#sockets) socket.testPath()
    }
    const answerTimeoutMs = (isStalled: boolean): number =>
      isStalled ? directPongMs.again : directPongMs.first
    return new StallWatch({ clock: this.#clock, ping, answerTimeoutMs, stalled })
  }

  isRelay(id: PeerId | undefined): boolean {
    return this.#clients.some(client => client.id === id)
  }

  addressesOf(peer: PeerId): readonly string[] {
    return this.#clients.flatMap(client => client.addressesOf(peer))
  }

  get peerCount(): number {
    return Math.max(0, ...this.#sockets.map(({ peers }) => peers.size))
  }

  statuses(): readonly RelayStatus[] {
    return this.#clients.map(client => client.status)
  }

  /** Explains why a peer is not reached. `dialled` is what its last dial has run into. */
  obstacle(peer: PeerId, dialled: Obstacle | undefined): Obstacle | undefined {
    if (dialled?.reason === 'refused') return dialled
    if (this.addressesOf(peer).length > 0)
      return dialled && { reason: 'no-answer', message: 'It is at a relay, but does not answer.' }
    // The first attempt at a relay is still under way, and the peer may be there.
    if (this.statuses().some(({ connected, obstacle }) => !connected && obstacle === undefined))
      return undefined
    const message =
      this.#sockets.length > 0
        ? 'It is at no relay that this peer reaches: it was closed, or is offline.'
        : 'This peer reaches no relay, so it cannot tell whether the other is online.'
    return { reason: 'no-relay', message }
  }

  get #sockets(): readonly RelaySocket[] {
    return this.#clients.flatMap(client => client.sockets)
  }

  get #host(): Components {
    assert(this.#components !== undefined, 'the host is made before the rendezvous starts')
    return this.#components
  }

  #createClient(url: string, credentials: Credentials, meshOptions: MeshOptions): RelayClient {
    const client: RelayClient = new RelayClient(url, {
      clock: meshOptions.clock,
      logger: meshOptions.logger,
      fraction: meshOptions.fraction,
      duplicated: meshOptions.duplicated,
      needsProbes: () => meshOptions.transports.needsProbes?.() ?? true,
      pathStalled: meshOptions.pathStalled,
      pathChanged: meshOptions.pathChanged,
      credentials,
      early: meshOptions.transports.early,
      delaysWebSockets: meshOptions.transports.delaysWebSockets === true,
      offersWebRtc: meshOptions.listen.includes('/webrtc'),
      barrier: text => {
        const address = parseAddress(text)
        // The app itself has named this relay, so `true` lets it have a private address.
        return address && meshOptions.transports.barrier(address, true)
      },
      diagnoseDial: async (text, error) => {
        const address = parseAddress(text)
        return address && meshOptions.transports.diagnose?.(address, error)
      },
      describeCircuit: peer => ({
        remoteAddr: multiaddr(client.circuitAddress(peer)),
        log: this.#host.logger.forComponent('dynamesh:circuit')
      }),
      changed: (peer, isNewcomer) =>
        meshOptions.announced(peer, this.addressesOf(peer), isNewcomer),
      moved: peer => meshOptions.moved(peer, client.id),
      accepted: (circuit, peer) => void this.#accept(circuit, peer)
    })
    return client
  }

  async #dial(address: Multiaddr, options: DialTransportOptions): Promise<Connection> {
    const { relay, peer } = parseAddress(address.toString()) ?? {}
    const socket = peer && this.#clients.find(({ id }) => id === relay)?.socketTo(peer)
    if (peer === undefined || socket === undefined)
      throw new StoreError('ERR_NETWORK', 'The peer is not at the relay.')
    const circuit = socket.open(peer)
    try {
      return await options.upgrader.upgradeOutbound(circuit, options)
    } catch (error) {
      circuit.abort(handshakeFailed())
      // The handshake may have failed because the socket to the relay has died unnoticed, so the
      // socket is tested.
      socket.doubt()
      throw error
    }
  }

  async #accept(circuit: Circuit, peer: PeerId): Promise<void> {
    try {
      // Noise then fails unless the other end has the key of the peer that the relay has named.
      const options = {
        remotePeer: peerIdFromString(peer),
        signal: AbortSignal.timeout(handshakeMs)
      }
      await this.#host.upgrader.upgradeInbound(circuit, options)
    } catch {
      circuit.abort(handshakeFailed())
    }
  }
}

function handshakeFailed(): StoreError {
  return new StoreError('ERR_NETWORK', 'The handshake on a circuit has failed.')
}
