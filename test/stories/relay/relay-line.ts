/** A device's link to a simulated relay, under virtual time. */
import { StoreError } from '../../../src/dynamo/core/errors.ts'
import type { VirtualTime } from '../../../src/simulation/cluster/virtual-time.ts'

/** The state of a link. A fault may change it at any time. */
export interface LineQuality {
  /** Each way, on top of the relay's own delay. */
  delayMs: number
  /** For each connection and direction. */
  bytesPerMs: number
  /**
   * The link's current outage. With `'offline'` or `'silent'` nothing passes. With `'deaf'`,
   * requests arrive and their answers are lost. Only `'offline'` closes a socket; otherwise it dies
   * without an event.
   */
  outage(): 'offline' | 'silent' | 'deaf' | undefined
  /** Called whenever something from the relay has reached the device. */
  answered(): void
}

export function goodLine(): LineQuality {
  return { delayMs: 0, bytesPerMs: Infinity, outage: () => undefined, answered: () => undefined }
}

type Direction = 'up' | 'down'

interface FarEnd {
  readonly delayMs: number
  readonly isAway: boolean
}

export class RelayLine {
  readonly #time: VirtualTime
  readonly #relay: FarEnd
  readonly #quality: LineQuality

  constructor(time: VirtualTime, relay: FarEnd, quality: LineQuality) {
    this.#time = time
    this.#relay = relay
    this.#quality = quality
  }

  /** The latency of a request or of an answer. Rejects if the line is down. */
  async travel(direction: Direction): Promise<void> {
    await this.#waitOrFail(direction, this.#delayMs)
    if (direction === 'down') this.#quality.answered()
  }

  /** The time that these bytes of a body take. */
  async transmit(direction: Direction, bytes: number): Promise<void> {
    const ms = Math.ceil(bytes / this.#quality.bytesPerMs)
    if (ms > 0) await this.#waitOrFail(direction, ms)
  }

  /** One direction of a socket: frames arrive in order, and none arrives after a lost one. */
  stream(direction: Direction, reset: () => void): (bytes: number, arrive: () => void) => void {
    let sentMs = 0
    let arrivedMs = 0
    let isBroken = false
    return (bytes, arrive) => {
      const { nowMs } = this.#time
      sentMs = Math.max(sentMs, nowMs) + Math.ceil(bytes / this.#quality.bytesPerMs)
      arrivedMs = Math.max(arrivedMs, sentMs + this.#delayMs)
      this.#time.after(arrivedMs - nowMs, () => {
        isBroken ||= this.#isDown(direction)
        if (this.#relay.isAway || this.#quality.outage() === 'offline') reset()
        if (isBroken) return
        if (direction === 'down') this.#quality.answered()
        arrive()
      })
    }
  }

  get #delayMs(): number {
    return this.#relay.delayMs + this.#quality.delayMs
  }

  #isDown(direction: Direction): boolean {
    const outage = this.#quality.outage()
    return this.#relay.isAway || (outage === 'deaf' ? direction === 'down' : outage !== undefined)
  }

  async #waitOrFail(direction: Direction, ms: number): Promise<void> {
    await new Promise<void>(resolve => this.#time.after(ms, resolve))
    if (this.#isDown(direction))
      throw new StoreError('ERR_MAILBOX', 'The simulated relay is away.', {
        details: { isUnreachable: true }
      })
  }
}
