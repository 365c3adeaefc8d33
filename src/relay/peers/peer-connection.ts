/**
 * The WebSocket of one peer at a relay, with its timeouts and its send queue. `router.ts` makes one
 * for each socket. The peer must register in time, and a heartbeat then detects a dead link. Its
 * *circuits* are the byte streams that the relay forwards to other peers (`circuits.ts`).
 */
import { FairQueue } from '../../adapters/net/fair-queue.ts'
import { Heartbeat } from '../../adapters/net/heartbeat.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { RelayMessage } from '../../relay-formats/rendezvous.ts'
import type { HostSocket } from '../transport/socket.ts'
import { Circuits } from './circuits.ts'

const registrationTimeoutMs = 15_000
/** How long a refused peer may take to read why. */
const refusalTimeoutMs = 2000
/** The memory that a queued message takes beside its bytes. */
const queueEntryBytes = 512

/** The status of a close after a refusal (RFC 6455, section 7.4.1). */
const policyViolation = 1008

export interface ConnectionIdentity {
  /** The id is unique among the connections of one router. */
  readonly id: number
  /** The peer's network address. The connection counts against the relay's limits for it. */
  readonly address: string
  /** The random challenge that the peer must sign to register. */
  readonly nonce: string
}

export interface ConnectionHost {
  readonly clock: Clock
  /**
   * True on Cloudflare, where the *host* of the relay is a Durable Object. Whenever no timer is
   * set, such an object *hibernates*: it drops its memory, and keeps its sockets open.
   */
  readonly hibernates: boolean
}

export class PeerConnection implements ConnectionIdentity {
  readonly id: number
  readonly address: string
  readonly nonce: string
  readonly circuits: Circuits = new Circuits(this)
  readonly queue: FairQueue
  readonly #socket: HostSocket
  readonly #host: ConnectionHost
  readonly #queueChanged: (bytes: number) => void
  #queuedBytes = 0
  #isRegistered = false
  #heartbeat: Heartbeat | undefined
  #cancelTimeout: () => void

  constructor(
    socket: HostSocket,
    { id, address, nonce }: ConnectionIdentity,
    host: ConnectionHost,
    queueChanged: (bytes: number) => void
  ) {
    const { clock } = host
    this.id = id
    this.address = address
    this.nonce = nonce
    this.#socket = socket
    this.#host = host
    this.#queueChanged = queueChanged
    this.queue = new FairQueue({
      clock,
      send: message => this.send(message),
      dequeued: (_, bytes, pieces) => this.#release(bytes + pieces * queueEntryBytes)
    })
    this.#cancelTimeout = clock.schedule(registrationTimeoutMs, () => this.terminate())
  }

  get queuedBytes(): number {
    return this.#queuedBytes
  }

  /** Hands a message to the socket at once, ahead of all that waits in `queue`. */
  send(message: RelayMessage | Uint8Array): void {
    if (!this.#socket.isOpen) return
    const data = message instanceof Uint8Array ? message : JSON.stringify(message)
    const bytes = data.length + queueEntryBytes
    this.#addQueuedBytes(bytes)
    this.#socket.send(data, () => this.#release(bytes))
  }

  /** Puts a circuit's bytes into `queue`, in which the circuits take turns. */
  enqueue(circuit: number, bytes: Uint8Array): void {
    if (!this.#socket.isOpen) return
    this.#addQueuedBytes(bytes.length + queueEntryBytes)
    this.queue.push(circuit, bytes)
  }

  registered(): void {
    this.#cancelTimeout()
    this.#isRegistered = true
    this.#updateHeartbeat()
  }

  heard(): void {
    this.#heartbeat?.heard()
  }

  closed(): void {
    this.#stopTimers()
    this.queue.dropAll()
  }

  refuse(message: string): void {
    this.send({ type: 'refused', message })
    this.#socket.close(policyViolation)
    this.#stopTimers()
    this.#cancelTimeout = this.#host.clock.schedule(refusalTimeoutMs, () => this.terminate())
  }

  terminate(): void {
    this.#socket.terminate()
    this.#addQueuedBytes(-this.#queuedBytes)
  }

  /** Stops counting bytes that have left the queue. `terminate` may have released them already. */
  #release(bytes: number): void {
    this.#addQueuedBytes(-Math.min(bytes, this.#queuedBytes))
  }

  #addQueuedBytes(bytes: number): void {
    this.#queuedBytes += bytes
    this.#queueChanged(bytes)
    this.#updateHeartbeat()
  }

  #stopTimers(): void {
    this.#cancelTimeout()
    this.#isRegistered = false
    this.#updateHeartbeat()
  }

  /**
   * The heartbeat's timer prevents hibernation. So on a host that hibernates, it runs exactly while
   * bytes are queued: an idle peer then costs nothing, and the host never drops its memory while
   * that holds unsent bytes.
   */
  #updateHeartbeat(): void {
    const { clock, hibernates } = this.#host
    if (this.#isRegistered && (!hibernates || this.#queuedBytes > 0))
      this.#heartbeat ??= new Heartbeat({
        clock,
        isDialler: false,
        afterTurn: run => run(),
        ping: () => this.queue.ping(),
        silent: () => this.terminate()
      })
    else {
      this.#heartbeat?.stop()
      this.#heartbeat = undefined
    }
  }
}
