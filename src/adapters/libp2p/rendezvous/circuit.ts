/** A stream of bytes to another peer through a relay. libp2p runs Noise and yamux on it, as on TCP. */
import {
  AbstractMultiaddrConnection,
  type AbstractMultiaddrConnectionInit,
  type SendResult
} from '@libp2p/utils'
import { Uint8ArrayList } from 'uint8arraylist'
import { chunkBytesMax, headerBytes, windowBytes, type RelayMessage } from './wire.ts'

type Send = (message: RelayMessage | Uint8Array<ArrayBuffer>) => void

export class Circuit extends AbstractMultiaddrConnection {
  readonly #number: number
  readonly #send: Send
  /** The writes of one step share a message, because a page pays for each message, and not for its bytes. */
  readonly #unsent = new Uint8ArrayList()
  #creditBytes = windowBytes
  /** Bytes that have arrived, and for which the other end has got no new credit yet. */
  #owedBytes = 0

  constructor(number: number, send: Send, init: AbstractMultiaddrConnectionInit) {
    super({ ...init, maxMessageSize: chunkBytesMax })
    this.#number = number
    this.#send = send
  }

  received(bytes: Uint8Array): void {
    this.#owedBytes += bytes.length
    this.onData(bytes)
    this.#giveCredit()
  }

  credited(bytes: number): void {
    this.#creditBytes += bytes
    if (this.writableNeedsDrain) this.safeDispatchEvent('drain')
  }

  sendData(data: Uint8ArrayList): SendResult {
    const sentBytes = Math.min(data.byteLength, this.#creditBytes)
    if (this.#unsent.byteLength + sentBytes > chunkBytesMax) this.#flush()
    if (this.#unsent.byteLength === 0) queueMicrotask(() => this.#flush())
    this.#unsent.append(data.sublist(0, sentBytes))
    this.#creditBytes -= sentBytes
    return { sentBytes, canSendMore: this.#creditBytes > 0 }
  }

  async sendClose(): Promise<void> {
    this.sendReset()
  }

  sendReset(): void {
    this.#flush()
    this.#send({ type: 'close', circuit: this.#number })
  }

  sendPause(): void {
    // The other end stops when its credit is used up.
  }

  sendResume(): void {
    this.#giveCredit()
  }

  #flush(): void {
    const { byteLength } = this.#unsent
    if (byteLength === 0) return
    const frame = new Uint8Array(headerBytes + byteLength)
    new DataView(frame.buffer).setUint32(0, this.#number)
    frame.set(this.#unsent.subarray(), headerBytes)
    this.#unsent.consume(byteLength)
    this.#send(frame)
  }

  #giveCredit(): void {
    if (this.#owedBytes < windowBytes / 4 || this.readStatus !== 'readable') return
    this.#send({ type: 'credit', circuit: this.#number, bytes: this.#owedBytes })
    this.#owedBytes = 0
  }
}
