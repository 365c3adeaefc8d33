/**
 * The relay's end of `relay-formats/rendezvous.ts`. It admits each peer's WebSocket within the
 * limits, verifies its registration, and passes its messages to the topics and the circuits.
 *
 * A *topic* is derived from a cluster's secret, and the peers that register under it discover each
 * other (`topics.ts`). A *circuit* is a byte stream that the relay forwards between two of them
 * (`circuits.ts`).
 *
 * The *host* is the runtime: a Node.js process with one router, or on Cloudflare a Durable Object
 * for each topic. Such an object *hibernates* while it is idle, which keeps its sockets and drops
 * its memory. So each connection can give a snapshot, from which `restore` rebuilds the router.
 */
import { fromHex, toHex } from '../../dynamo/core/bytes/bytes.ts'
import { Multimap } from '../../dynamo/core/containers/multimap.ts'
import type { Verifier } from '../../dynamo/ports/identity.ts'
import {
  parseMessage,
  relayVersion,
  signedBytes,
  type Registration,
  type RelayMessage
} from '../../relay-formats/rendezvous.ts'
import type { ByteQuota } from '../limits/byte-quota.ts'
import type { RelayPolicy } from '../limits/policy.ts'
import { refusalReasons, refusalText, type RefusalReason } from '../limits/refusals.ts'
import type { HostSocket, SocketHandler } from '../transport/socket.ts'
import type { CircuitsSnapshot } from './circuits.ts'
import { PeerConnection, type ConnectionHost, type ConnectionIdentity } from './peer-connection.ts'
import { Topics, type Registrant } from './topics.ts'

/**
 * Accepting a connection and handling a message take CPU time, which is charged as extra traffic.
 */
const costBytes = { connection: 65_536, message: 128 } as const

export interface RelayCounts {
  readonly connections: number
  readonly topics: number
  readonly circuits: number
  readonly queuedBytes: number
  readonly receivedBytes: number
  readonly refusals: ReadonlyMap<RefusalReason, number>
}

export interface RouterHost extends ConnectionHost {
  readonly policy: RelayPolicy
  readonly quota: ByteQuota
  readonly verifier: Verifier
  /**
   * The limit on the bytes that are queued for all peers together. Above it, the peer with the
   * longest queue is dropped.
   */
  readonly queuedBytesMax: number
  /** The only topic that peers may register under, on a host that has a router for each topic. */
  readonly topic?: string
  refused(reason: RefusalReason): void
}

/** What a host that hibernates keeps with a socket. */
export interface PeerSnapshot extends ConnectionIdentity {
  readonly registrant: Omit<Registrant, 'connection'> | undefined
  readonly circuits: CircuitsSnapshot
}

export interface PeerHandler extends SocketHandler {
  snapshot(): PeerSnapshot
}

const decoder = new TextDecoder()

export class Router {
  readonly #host: RouterHost
  readonly #topics: Topics
  /** The admitted connections. A connection has no registrant until its peer has registered. */
  readonly #connections = new Map<PeerConnection, Registrant | undefined>()
  readonly #byAddress = new Multimap<PeerConnection>()
  /** All open connections, including those that were refused and are still closing. */
  readonly #unclosed = new Set<PeerConnection>()
  readonly #refusals = new Map(refusalReasons.map(reason => [reason, 0]))
  #queuedBytes = 0
  #receivedBytes = 0
  #lastId = 0

  constructor(host: RouterHost) {
    this.#host = host
    this.#topics = new Topics(host.policy.limits)
  }

  get counts(): RelayCounts {
    const ends = [...this.#connections.keys()].reduce((sum, { circuits }) => sum + circuits.size, 0)
    return {
      connections: this.#connections.size,
      topics: this.#topics.size,
      circuits: ends / 2,
      queuedBytes: this.#queuedBytes,
      receivedBytes: this.#receivedBytes,
      refusals: this.#refusals
    }
  }

  /**
   * Takes a new WebSocket, and sends it a challenge or a refusal. A refusal is a message on the
   * open socket, because a page cannot read the HTTP status of a failed WebSocket handshake.
   */
  accept(socket: HostSocket, address: string, origin: string | undefined): PeerHandler {
    const nonce = toHex(crypto.getRandomValues(new Uint8Array(16)))
    const reason = this.#checkAdmission(address, origin)
    const connection = this.#add(socket, { id: this.#lastId + 1, address, nonce })
    if (reason === undefined)
      connection.send({ type: 'challenge', version: relayVersion, nonce, isPaced: true })
    else this.#refuse(connection, reason)
    return this.#handlerOf(connection)
  }

  /** Takes over the sockets of a router that has hibernated, and returns their handlers in order. */
  restore(sockets: readonly (readonly [HostSocket, PeerSnapshot])[]): readonly PeerHandler[] {
    const restored = sockets.map(([socket, snapshot]) => ({
      ...snapshot,
      connection: this.#add(socket, snapshot)
    }))
    const circuitsById = new Map(restored.map(({ id, connection }) => [id, connection.circuits]))
    return restored.map(({ connection, registrant, circuits }) => {
      connection.circuits.restore(circuits, id => circuitsById.get(id))
      if (registrant !== undefined) {
        const known = { ...registrant, connection }
        this.#connections.set(connection, known)
        this.#topics.addUnannounced(known)
        connection.registered()
      }
      return this.#handlerOf(connection)
    })
  }

  stop(): void {
    for (const connection of this.#unclosed) connection.terminate()
  }

  #add(socket: HostSocket, identity: ConnectionIdentity): PeerConnection {
    const connection = new PeerConnection(socket, identity, this.#host, bytes => {
      this.#queuedBytes += bytes
    })
    this.#lastId = Math.max(this.#lastId, identity.id)
    this.#unclosed.add(connection)
    this.#connections.set(connection, undefined)
    this.#byAddress.add(identity.address, connection)
    return connection
  }

  #handlerOf(connection: PeerConnection): PeerHandler {
    return {
      received: (data, isBinary) => this.#receive(connection, data, isBinary),
      receivedControl: bytes => this.#charge(connection, bytes),
      closed: () => {
        connection.closed()
        this.#unclosed.delete(connection)
        this.#remove(connection)
      },
      snapshot: () => {
        const { id, address, nonce, circuits } = connection
        const registrant = this.#connections.get(connection)
        return {
          id,
          address,
          nonce,
          registrant: registrant && withoutConnection(registrant),
          circuits: circuits.snapshot()
        }
      }
    }
  }

  #checkAdmission(address: string, origin: string | undefined): RefusalReason | undefined {
    const { origins, limits } = this.#host.policy
    if (origin !== undefined && origins?.includes(origin) === false) return 'origin'
    if (this.#byAddress.get(address).size >= limits.addressConnectionsMax)
      return 'addressConnectionsMax'
    if (this.#connections.size >= limits.connectionsMax) return 'connectionsMax'
    return this.#host.quota.take(address, costBytes.connection)
  }

  /** Counts a frame against the traffic limits. Returns false if the connection is refused. */
  #charge(connection: PeerConnection, bytes: number): boolean {
    if (!this.#connections.has(connection)) return false
    this.#receivedBytes += bytes
    const reason = this.#host.quota.take(connection.address, bytes + costBytes.message)
    if (reason !== undefined) this.#refuse(connection, reason)
    return reason === undefined
  }

  #receive(connection: PeerConnection, data: Uint8Array, isBinary: boolean): void {
    if (!this.#charge(connection, data.length)) return
    connection.heard()
    const reason = this.#handle(connection, data, isBinary)
    if (reason !== undefined) this.#refuse(connection, reason)
    if (this.#queuedBytes > this.#host.queuedBytesMax) this.#dropSlowest()
  }

  #handle(
    connection: PeerConnection,
    data: Uint8Array,
    isBinary: boolean
  ): RefusalReason | undefined {
    const sender = this.#connections.get(connection)
    const message = isBinary ? undefined : parseMessage(decoder.decode(data))
    if (sender === undefined)
      return message?.type === 'register' ? this.#register(connection, message) : 'malformed'
    const isValid = isBinary
      ? connection.circuits.forward(data)
      : message !== undefined && this.#handleControl(sender, message)
    return isValid ? undefined : 'malformed'
  }

  /** Acts on a registered peer's message. Returns false if the message breaks the protocol. */
  #handleControl(sender: Registrant, message: RelayMessage): boolean {
    const { circuits } = sender.connection
    if (message.type === 'open') {
      const target = this.#topics.find(sender, message.peer)
      return circuits.open(message.circuit, sender.peer, target?.connection.circuits)
    }
    if (message.type === 'credit') return circuits.credit(message.circuit, message.bytes)
    if (message.type === 'close') circuits.close(message.circuit)
    else if (message.type === 'ping') sender.connection.send({ type: 'pong' })
    else if (message.type === 'pong') sender.connection.queue.ponged()
    else return false
    return true
  }

  #register(connection: PeerConnection, registration: Registration): RefusalReason | undefined {
    if (!hasValidProofs(registration, connection.nonce, this.#host)) return 'proof'
    const { peer, url, offersWebRtc, topics } = registration
    const vouchers = new Map(topics.map(({ topic, voucher }) => [topic, voucher]))
    const newcomer = { connection, peer, url, offersWebRtc, vouchers }
    // A phone that has changed its network is back before its old connection has timed out, so the
    // new connection replaces the old one.
    //
    // A peer signs the `url` of the relay that it has dialled, and a connection replaces another
    // only if both have the same `url`. Say that Ada also uses Eve's relay. Eve could pass our
    // challenge on to Ada, register here with Ada's answer, and so throw Ada out. But that answer
    // has the URL of Eve's relay, so it replaces nothing.
    const earlier = this.#topics.find(newcomer, peer)
    if (earlier?.url === url) this.#refuse(earlier.connection, 'replaced')
    const limit = this.#topics.exceededBy(newcomer)
    if (limit !== undefined) return limit
    this.#connections.set(connection, newcomer)
    this.#topics.add(newcomer)
    connection.registered()
    connection.send({ type: 'registered' })
    return undefined
  }

  #dropSlowest(): void {
    const slowest = [...this.#unclosed].reduce((a, b) => (b.queuedBytes > a.queuedBytes ? b : a))
    this.#refuse(slowest, 'slow')
    slowest.terminate()
  }

  #refuse(connection: PeerConnection, reason: RefusalReason): void {
    this.#refusals.set(reason, (this.#refusals.get(reason) ?? 0) + 1)
    connection.refuse(refusalText(reason, this.#host.policy.limits))
    this.#remove(connection)
    this.#host.refused(reason)
  }

  #remove(connection: PeerConnection): void {
    const registrant = this.#connections.get(connection)
    this.#connections.delete(connection)
    this.#byAddress.delete(connection.address, connection)
    if (registrant !== undefined) this.#topics.remove(registrant)
    connection.circuits.closeAll()
  }
}

function withoutConnection({
  peer,
  url,
  offersWebRtc,
  vouchers
}: Registrant): PeerSnapshot['registrant'] {
  return { peer, url, offersWebRtc, vouchers }
}

/** True if the peer's key and the key of each topic have signed this connection's challenge. */
function hasValidProofs(
  { peer, url, signature, topics }: Registration,
  nonce: string,
  host: RouterHost
): boolean {
  if (host.topic !== undefined && topics.some(({ topic }) => topic !== host.topic)) return false
  const signed = signedBytes(nonce, peer, url)
  // A topic is a public key, as a peer id is, so the peer's own proof is checked in the same way.
  return [{ topic: peer, signature }, ...topics].every(proof =>
    host.verifier.verify(proof.topic, signed, fromHex(proof.signature) ?? new Uint8Array())
  )
}
