/** The WebSocket of one peer at a relay, with its timeouts and its send queue. */
import { randomBytes } from 'node:crypto'
import type { WebSocket } from 'ws'
import { FairQueue } from '../../../adapters/libp2p/rendezvous/fair-queue.ts'
import type { RelayMessage } from '../../../adapters/libp2p/rendezvous/wire.ts'
import { Heartbeat } from '../../../adapters/libp2p/sessions/heartbeat.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { Circuits } from './circuits.ts'

const registrationTimeoutMs = 15_000
/** How long a refused peer may take to read why. */
const refusalTimeoutMs = 2000
/** The memory that a queued message takes beside its bytes. */
const queueEntryBytes = 512

/** The status of a close after a refusal (RFC 6455, section 7.4.1). */
const policyViolation = 1008

export class PeerConnection {
  /** The address that the connection counts for. */
  readonly address: string
  readonly nonce: string = randomBytes(16).toString('hex')
  readonly circuits: Circuits = new Circuits(this)
  readonly queue: FairQueue
  readonly #socket: WebSocket
  readonly #clock: Clock
  readonly #queueChanged: (bytes: number) => void
  #queuedBytes = 0
  #cancelTimeout: () => void

  constructor(
    socket: WebSocket,
    address: string,
    clock: Clock,
    queueChanged: (bytes: number) => void
  ) {
    this.address = address
    this.#socket = socket
    this.#clock = clock
    this.#queueChanged = queueChanged
    this.queue = new FairQueue({
      clock,
      send: message => this.send(message),
      dequeued: (_, bytes, pieces) => this.#release(bytes + pieces * queueEntryBytes)
    })
    this.#cancelTimeout = clock.schedule(registrationTimeoutMs, () => this.terminate())
    socket.on('error', () => this.terminate())
    socket.once('close', () => {
      this.#cancelTimeout()
      this.queue.dropAll()
    })
  }

  get queuedBytes(): number {
    return this.#queuedBytes
  }

  send(message: RelayMessage | Uint8Array): void {
    if (this.#socket.readyState !== this.#socket.OPEN) return
    const data = message instanceof Uint8Array ? message : JSON.stringify(message)
    const bytes = data.length + queueEntryBytes
    this.#count(bytes)
    this.#socket.send(data, () => this.#release(bytes))
  }

  enqueue(circuit: number, bytes: Uint8Array): void {
    if (this.#socket.readyState !== this.#socket.OPEN) return
    this.#count(bytes.length + queueEntryBytes)
    this.queue.push(circuit, bytes)
  }

  confirmRegistration(): void {
    const heartbeat = new Heartbeat({
      clock: this.#clock,
      isDialler: false,
      afterTurn: run => run(),
      ping: () => this.queue.ping(),
      silent: () => this.terminate()
    })
    this.#cancelTimeout()
    this.#cancelTimeout = () => heartbeat.stop()
    this.#socket.on('message', () => heartbeat.heard())
    this.send({ type: 'registered' })
  }

  refuse(message: string): void {
    this.send({ type: 'refused', message })
    this.#socket.close(policyViolation)
    this.#cancelTimeout()
    this.#cancelTimeout = this.#clock.schedule(refusalTimeoutMs, () => this.terminate())
  }

  terminate(): void {
    this.#socket.terminate()
    this.#count(-this.#queuedBytes)
  }

  /** `terminate` may have released these bytes already. */
  #release(bytes: number): void {
    this.#count(-Math.min(bytes, this.#queuedBytes))
  }

  #count(bytes: number): void {
    this.#queuedBytes += bytes
    this.#queueChanged(bytes)
  }
}
