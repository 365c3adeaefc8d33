/**
 * A *circuit* is a stream of bytes to another peer through a relay. libp2p runs Noise and yamux on
 * it, as on TCP. All circuits of a peer share its one WebSocket to the relay, and take turns in
 * that socket's `FairQueue`, which cuts their bytes into chunks. Flow control is by *credit*: the
 * number of bytes that the receiver allows the sender to send.
 *
 * Noise delivers only whole messages. With ten circuits on 64 kbit/s, a message of 16 KiB takes 20
 * s, in which the layers above would take the peer for dead. So the circuit itself reports a slow
 * transfer at both ends. The receiver sees chunks arrive, and tells the sender by giving credit
 * earlier than usual. Both ends then call their option `moved`, which the layers above count as a
 * sign of life.
 */
import {
  AbstractMultiaddrConnection,
  type AbstractMultiaddrConnectionInit,
  type SendResult
} from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { FairQueue, Send } from '../../net/fair-queue.ts'
import { cutBytes, isCut, windowBytes } from '../../../relay-formats/rendezvous.ts'

export interface CircuitOptions {
  readonly clock: Clock
  readonly queue: FairQueue
  /** Sends a frame to the relay without waiting in `queue`. It is used for credit. */
  readonly send: Send
  /** Called again and again while a slow transfer makes progress, in either direction. */
  moved(): void
}

/**
 * A *leg* is a stage in which a transfer can be under way. This end recognises each by a sign:
 * - `incoming`: a chunk has arrived here, and more are expected.
 * - `queued`: bytes of this circuit wait in the socket's queue.
 * - `forwarded`: the other end gives credit early, so it is still receiving this end's bytes.
 * - `burst`: this end has just sent many bytes, and has heard nothing of them yet.
 */
type Leg = 'incoming' | 'queued' | 'forwarded' | 'burst'

/** Credit is usually given in steps of this size. A smaller step signals a slow transfer. */
const creditStepBytes = windowBytes / 4
/** A transfer that lasts this long is slow, and is reported at this interval. */
const reportEveryMs = 400
/**
 * How long a transfer counts as moving after its last progress. It may make none for a while,
 * because the other circuits have their turns on the socket.
 */
const movingForMs = 4000
/**
 * A *burst* is this many bytes, sent without any bytes in return. It counts as moving at once, for
 * `lastsMs`, because a receiver with a slow downlink is late to give its first credit.
 */
const burst = { bytes: 16 * 1024, lastsMs: 1500 } as const

export class Circuit extends AbstractMultiaddrConnection {
  readonly #number: number
  readonly #options: CircuitOptions
  #creditBytes = windowBytes
  /** Bytes that have arrived, and for which the other end has got no new credit yet. */
  #uncreditedBytes = 0
  /** Bytes that were sent since the other end last sent any. */
  #unansweredBytes = 0
  /** For each leg, until when its bytes count as moving. */
  readonly #movingUntilMs: Record<Leg, number> = { incoming: 0, queued: 0, forwarded: 0, burst: 0 }
  #cancelReport: (() => void) | undefined

  constructor(number: number, options: CircuitOptions, init: AbstractMultiaddrConnectionInit) {
    super(init)
    this.#number = number
    this.#options = options
    this.addEventListener('close', () => this.#cancelReport?.())
  }

  received(bytes: Uint8Array): void {
    this.#uncreditedBytes += bytes.length
    // When a sender's bytes do not fit into one chunk, its queue cuts off a multiple of `cutBytes`.
    // So after a chunk of 2,048 bytes more is probably on its way, while one of 2,000 bytes was the
    // end of what the sender had.
    this.#setMoving('incoming', isCut(bytes))
    this.#unansweredBytes = 0
    this.onData(bytes)
    this.#giveCredit(creditStepBytes)
  }

  credited(bytes: number): void {
    this.#creditBytes += bytes
    // Credit in less than the usual step says that the other end is receiving a slow transfer
    // (`#reportLater`). That transfer is over once the credit is back at `windowBytes`, because
    // every byte that was sent has then arrived.
    const isEarly = bytes >= cutBytes && bytes < creditStepBytes
    this.#setMoving('burst', false)
    this.#setMoving('forwarded', isEarly && this.#creditBytes < windowBytes)
    this.#drain()
  }

  /** The socket's queue has advanced, by bytes of this circuit or of another. */
  queueAdvanced(): void {
    this.#setMoving('queued', this.#options.queue.bytesOf(this.#number) > 0)
    this.#drain()
  }

  sendData(data: Uint8ArrayList): SendResult {
    const sentBytes = Math.min(data.byteLength, this.#creditBytes)
    for (const piece of data.sublist(0, sentBytes)) this.#options.queue.push(this.#number, piece)
    this.#creditBytes -= sentBytes
    if (this.#unansweredBytes < burst.bytes) {
      this.#unansweredBytes += sentBytes
      if (this.#unansweredBytes >= burst.bytes) this.#setMoving('burst', true, burst.lastsMs)
    }
    return { sentBytes, canSendMore: this.#hasCapacity }
  }

  async sendClose(): Promise<void> {
    this.sendReset()
  }

  sendReset(): void {
    this.#options.queue.close(this.#number)
  }

  sendPause(): void {
    // The other end stops when its credit is used up.
  }

  sendResume(): void {
    this.#giveCredit(creditStepBytes)
  }

  /**
   * True if the circuit takes more bytes. Otherwise further bytes should wait in the layer above,
   * whose separate streams (*lanes*) let a small message overtake a large one.
   */
  get #hasCapacity(): boolean {
    const { queue } = this.#options
    return this.#creditBytes > 0 && queue.bytesOf(this.#number) < queue.window.bytes
  }

  #drain(): void {
    if (this.writableNeedsDrain && this.#hasCapacity) this.safeDispatchEvent('drain')
  }

  #setMoving(leg: Leg, isMoving: boolean, forMs = movingForMs): void {
    this.#movingUntilMs[leg] = isMoving ? this.#options.clock.monotonicMs() + forMs : 0
    if (isMoving) this.#reportLater()
  }

  /**
   * Calls `moved` at intervals while any leg moves. Meanwhile a receiver gives its credit early.
   */
  #reportLater(): void {
    const { clock } = this.#options
    this.#cancelReport ??= clock.schedule(reportEveryMs, () => {
      this.#cancelReport = undefined
      const nowMs = clock.monotonicMs()
      if (nowMs >= Math.max(...Object.values(this.#movingUntilMs))) return
      if (nowMs < this.#movingUntilMs.incoming) this.#giveCredit(cutBytes)
      this.#reportLater()
      this.#options.moved()
    })
  }

  #giveCredit(bytesMin: number): void {
    if (this.#uncreditedBytes < bytesMin || this.readStatus !== 'readable') return
    this.#options.send({ type: 'credit', circuit: this.#number, bytes: this.#uncreditedBytes })
    this.#uncreditedBytes = 0
  }
}
