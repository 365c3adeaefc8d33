/** Admits the connections of a relay within its limits, and acts on their messages. */
import type { WebSocket } from 'ws'
import { nodejsVerifier } from '../../../adapters/identity/ed25519-verifier.nodejs.ts'
import {
  parseMessage,
  relayVersion,
  signedBytes,
  type Registration,
  type RelayMessage
} from '../../../adapters/libp2p/rendezvous/wire.ts'
import { relayQueuedBytesMax } from '../../../dynamo/core/limits.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { ByteQuota } from './byte-quota.ts'
import { Multimap } from './multimap.ts'
import type { RelaySettings } from './options.ts'
import { PeerConnection } from './peer-connection.ts'
import { refusalReasons, refusalText, type RefusalReason } from './refusals.ts'
import { Topics, type Registrant } from './topics.ts'

/** What counts against the quota beside the bytes, because it takes the relay's time. */
const costBytes = { connection: 65_536, message: 128 } as const

export interface RelayCounts {
  readonly connections: number
  readonly topics: number
  readonly circuits: number
  readonly queuedBytes: number
  readonly receivedBytes: number
  readonly refusals: ReadonlyMap<RefusalReason, number>
}

export class Router {
  readonly #settings: RelaySettings
  readonly #clock: Clock
  readonly #refused: (reason: RefusalReason) => void
  readonly #topics: Topics
  readonly #quota: ByteQuota
  readonly #connections = new Map<PeerConnection, Registrant | undefined>()
  readonly #byAddress = new Multimap<PeerConnection>()
  /** Also has the connections that were refused, and are still closing. */
  readonly #unclosed = new Set<PeerConnection>()
  readonly #refusals = new Map(refusalReasons.map(reason => [reason, 0]))
  #queuedBytes = 0
  #receivedBytes = 0

  constructor(settings: RelaySettings, clock: Clock, refused: (reason: RefusalReason) => void) {
    this.#refused = refused
    this.#settings = settings
    this.#clock = clock
    this.#topics = new Topics(settings.limits)
    this.#quota = new ByteQuota(settings.limits, clock)
  }

  get quota(): ByteQuota {
    return this.#quota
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

  /** A refusal is sent on the open WebSocket, because a page cannot read the status of an upgrade. */
  accept(socket: WebSocket, address: string, origin: string | undefined): void {
    const connection = new PeerConnection(socket, address, this.#clock, bytes => {
      this.#queuedBytes += bytes
    })
    this.#unclosed.add(connection)
    socket.once('close', () => {
      this.#unclosed.delete(connection)
      this.#remove(connection)
    })
    const reason = this.#checkAdmission(address, origin)
    if (reason !== undefined) return this.#refuse(connection, reason)
    this.#connections.set(connection, undefined)
    this.#byAddress.add(address, connection)
    socket.on('message', (data, isBinary) => this.#receive(connection, data as Buffer, isBinary))
    socket.on('pong', data => this.#charge(connection, data))
    socket.on('ping', data => {
      if (this.#charge(connection, data) && socket.bufferedAmount === 0) socket.pong(data)
    })
    connection.send({
      type: 'challenge',
      version: relayVersion,
      nonce: connection.nonce,
      isPaced: true
    })
  }

  stop(): void {
    for (const connection of this.#unclosed) connection.terminate()
  }

  #checkAdmission(address: string, origin: string | undefined): RefusalReason | undefined {
    const { origins, limits } = this.#settings
    if (origin !== undefined && origins?.includes(origin) === false) return 'origin'
    if (this.#byAddress.get(address).size >= limits.addressConnectionsMax)
      return 'addressConnectionsMax'
    if (this.#connections.size >= limits.connectionsMax) return 'connectionsMax'
    return this.#quota.take(address, costBytes.connection)
  }

  /** Counts a frame against the quota. False if the connection is refused. */
  #charge(connection: PeerConnection, data: Buffer): boolean {
    if (!this.#connections.has(connection)) return false
    this.#receivedBytes += data.length
    const reason = this.#quota.take(connection.address, data.length + costBytes.message)
    if (reason !== undefined) this.#refuse(connection, reason)
    return reason === undefined
  }

  #receive(connection: PeerConnection, data: Buffer, isBinary: boolean): void {
    if (!this.#charge(connection, data)) return
    const reason = this.#handle(connection, data, isBinary)
    if (reason !== undefined) this.#refuse(connection, reason)
    if (this.#queuedBytes > relayQueuedBytesMax) this.#dropSlowest()
  }

  #handle(connection: PeerConnection, data: Buffer, isBinary: boolean): RefusalReason | undefined {
    const sender = this.#connections.get(connection)
    const message = isBinary ? undefined : parseMessage(data.toString())
    if (sender === undefined)
      return message?.type === 'register' ? this.#register(connection, message) : 'malformed'
    const isValid = isBinary
      ? connection.circuits.forward(data)
      : message !== undefined && this.#control(sender, message)
    return isValid ? undefined : 'malformed'
  }

  /** False if the message breaks the protocol. */
  #control(sender: Registrant, message: RelayMessage): boolean {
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
    if (!hasValidSignatures(registration, connection.nonce)) return 'proof'
    const { peer, url, offersWebRtc, topics } = registration
    const vouchers = new Map(topics.map(({ topic, voucher }) => [topic, voucher]))
    const newcomer = { connection, peer, url, offersWebRtc, vouchers }
    // A phone that has changed its network is back before its old connection has timed out.
    const earlier = this.#topics.find(newcomer, peer)
    if (earlier?.url === url) this.#refuse(earlier.connection, 'replaced')
    const limit = this.#topics.exceededBy(newcomer)
    if (limit !== undefined) return limit
    this.#connections.set(connection, newcomer)
    this.#topics.add(newcomer)
    connection.confirmRegistration()
    return undefined
  }

  #dropSlowest(): void {
    const slowest = [...this.#unclosed].reduce((a, b) => (b.queuedBytes > a.queuedBytes ? b : a))
    this.#refuse(slowest, 'slow')
    slowest.terminate()
  }

  #refuse(connection: PeerConnection, reason: RefusalReason): void {
    this.#refusals.set(reason, (this.#refusals.get(reason) ?? 0) + 1)
    connection.refuse(refusalText(reason, this.#settings.limits))
    this.#remove(connection)
    this.#refused(reason)
  }

  #remove(connection: PeerConnection): void {
    const registrant = this.#connections.get(connection)
    this.#connections.delete(connection)
    this.#byAddress.delete(connection.address, connection)
    if (registrant !== undefined) this.#topics.remove(registrant)
    connection.circuits.closeAll()
  }
}

function hasValidSignatures(
  { peer, url, signature, topics }: Registration,
  nonce: string
): boolean {
  const signed = signedBytes(nonce, peer, url)
  return [{ topic: peer, signature }, ...topics].every(proof =>
    nodejsVerifier.verify(proof.topic, signed, Buffer.from(proof.signature, 'hex'))
  )
}
