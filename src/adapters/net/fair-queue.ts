/**
 * Fair queuing of the *circuits* that share one WebSocket, each of which is a byte stream to one
 * peer through a relay. A peer has a queue for its uplink, and the relay has one for that peer's
 * downlink.
 *
 * The circuits are served round-robin, a chunk at a time, within one congestion window
 * (`socket-window.ts`). A WebSocket does not tell what has arrived, so the queue sends pings
 * between the chunks, and each pong acknowledges the bytes before its ping. As in FQ-CoDel, a
 * circuit that had nothing queued need not wait for a whole round, so a handshake overtakes ten
 * photos. Control messages, such as heartbeats and those of flow control, do not go through this
 * queue.
 */
import type { Clock } from '../../dynamo/ports/clock.ts'
import { SocketWindow } from './socket-window.ts'
import { headerBytes, type RelayMessage } from '../../relay-formats/rendezvous.ts'

export type Send = (message: RelayMessage | Uint8Array<ArrayBuffer>) => void

/** The bytes that wait for one circuit. A backlog exists only while it has bytes. */
interface Backlog {
  readonly circuit: number
  readonly pieces: Uint8Array[]
  bytes: number
  isClosing: boolean
}

export interface FairQueueOptions {
  readonly clock: Clock
  readonly send: Send
  /**
   * Called when `bytes` of a circuit have left the queue. `pieces` is the number of pushed arrays
   * whose last byte was among them.
   */
  dequeued(circuit: number, bytes: number, pieces: number): void
}

export class FairQueue {
  readonly window: SocketWindow = new SocketWindow()
  readonly #options: FairQueueOptions
  readonly #backlogs = new Map<number, Backlog>()
  /**
   * The two round-robin queues: the backlogs that have not sent a chunk yet, and the others. Chunks
   * come from the two in alternation, so neither starves.
   */
  readonly #queues = { fresh: new Set<Backlog>(), served: new Set<Backlog>() }
  #wasLastFresh = false
  #isScheduled = false

  constructor(options: FairQueueOptions) {
    this.#options = options
  }

  bytesOf(circuit: number): number {
    return this.#backlogs.get(circuit)?.bytes ?? 0
  }

  /**
   * Queues bytes. What is pushed before the next microtask shares a message, because each WebSocket
   * message costs a web page CPU time.
   */
  push(circuit: number, piece: Uint8Array): void {
    const backlog = this.#backlogs.get(circuit) ?? this.#addBacklog(circuit)
    backlog.pieces.push(piece)
    backlog.bytes += piece.length
    if (this.#isScheduled) return
    this.#isScheduled = true
    queueMicrotask(() => {
      this.#isScheduled = false
      this.#sendWithinWindow()
    })
  }

  /** Sends `close` after the last byte of the circuit. */
  close(circuit: number): void {
    const backlog = this.#backlogs.get(circuit)
    if (backlog === undefined) this.#options.send({ type: 'close', circuit })
    else backlog.isClosing = true
  }

  /** The other end has closed the circuit, and would discard its bytes. */
  drop(circuit: number): void {
    const backlog = this.#backlogs.get(circuit)
    if (backlog === undefined) return
    this.#backlogs.delete(circuit)
    this.#queues.fresh.delete(backlog)
    this.#queues.served.delete(backlog)
    this.#options.dequeued(circuit, backlog.bytes, backlog.pieces.length)
  }

  dropAll(): void {
    for (const circuit of this.#backlogs.keys()) this.drop(circuit)
  }

  /** Ignores the window, for a socket that is about to close. */
  flush(): void {
    while (this.#backlogs.size > 0) this.#sendChunk(this.#takeNextBacklog())
  }

  /** Pongs are matched by their order, so every ping on the socket must be sent here. */
  ping(): void {
    this.window.pinged(this.#options.clock.monotonicMs())
    this.#options.send({ type: 'ping' })
  }

  ponged(): void {
    this.window.ponged(this.#options.clock.monotonicMs())
    this.#sendWithinWindow()
  }

  #addBacklog(circuit: number): Backlog {
    const backlog = { circuit, pieces: [], bytes: 0, isClosing: false }
    this.#backlogs.set(circuit, backlog)
    this.#queues.fresh.add(backlog)
    return backlog
  }

  #sendWithinWindow(): void {
    const { window } = this
    while (this.#backlogs.size > 0 && window.admit(this.#options.clock.monotonicMs())) {
      const backlog = this.#takeNextBacklog()
      // A ping ahead of a burst measures the round trip while nothing is queued on the link.
      if (window.isIdle && backlog.bytes > window.stepBytes) this.ping()
      this.#sendChunk(backlog)
      if (window.isPingDue) this.ping()
    }
  }

  #takeNextBacklog(): Backlog {
    const { fresh, served } = this.#queues
    const isFreshNext = fresh.size > 0 && (served.size === 0 || !this.#wasLastFresh)
    this.#wasLastFresh = isFreshNext
    const queue = isFreshNext ? fresh : served
    const backlog = queue.values().next().value as Backlog
    queue.delete(backlog)
    return backlog
  }

  #sendChunk(backlog: Backlog): void {
    const { circuit } = backlog
    const bytes = Math.min(backlog.bytes, this.window.stepBytes)
    const frame = new Uint8Array(headerBytes + bytes)
    new DataView(frame.buffer).setUint32(0, circuit)
    const pieces = moveBytes(backlog.pieces, frame.subarray(headerBytes))
    backlog.bytes -= bytes
    if (backlog.bytes > 0) this.#queues.served.add(backlog)
    else this.#backlogs.delete(circuit)
    this.window.wrote(bytes)
    this.#options.send(frame)
    // `close` sends its message only if this chunk has emptied the backlog.
    if (backlog.isClosing) this.close(circuit)
    this.#options.dequeued(circuit, bytes, pieces)
  }
}

/** Fills `target` from the front of `pieces`. Returns how many pieces that has used up. */
function moveBytes(pieces: Uint8Array[], target: Uint8Array): number {
  let offset = 0
  let usedUp = 0
  for (const piece of pieces) {
    const freeBytes = target.length - offset
    target.set(piece.subarray(0, freeBytes), offset)
    if (piece.length > freeBytes) {
      pieces[usedUp] = piece.subarray(freeBytes)
      break
    }
    offset += piece.length
    usedUp++
  }
  pieces.splice(0, usedUp)
  return usedUp
}
