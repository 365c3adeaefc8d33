/** A stream of bytes to another peer through a relay. libp2p runs Noise and yamux on it, as on TCP. */
import {
  AbstractMultiaddrConnection,
  type AbstractMultiaddrConnectionInit,
  type SendResult
} from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'
import { chunkBytesMax, headerBytes, windowBytes, type RelayMessage } from './wire.ts'

type Send = (message: RelayMessage | Uint8Array<ArrayBuffer>) => void

export class Circuit extends AbstractMultiaddrConnection {
  readonly #number: number
  readonly #send: Send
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
    const frame = new Uint8Array(headerBytes + sentBytes)
    new DataView(frame.buffer).setUint32(0, this.#number)
    frame.set(data.subarray(0, sentBytes), headerBytes)
    this.#creditBytes -= sentBytes
    this.#send(frame)
    return { sentBytes, canSendMore: this.#creditBytes > 0 }
  }

  async sendClose(): Promise<void> {
    this.sendReset()
  }

  sendReset(): void {
    this.#send({ type: 'close', circuit: this.#number })
  }

  sendPause(): void {
    // The other end stops when its credit is used up.
  }

  sendResume(): void {
    this.#giveCredit()
  }

  #giveCredit(): void {
    if (this.#owedBytes < windowBytes / 4 || this.readStatus !== 'readable') return
    this.#send({ type: 'credit', circuit: this.#number, bytes: this.#owedBytes })
    this.#owedBytes = 0
  }
}
