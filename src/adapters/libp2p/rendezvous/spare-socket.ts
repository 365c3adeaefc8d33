/**
 * Make before break: a second WebSocket to a relay whose first one has stalled.
 *
 * Silence alone cannot tell a dead path from a slow one. But a slow link or a busy relay delays the
 * second socket, the *spare*, too. So the spare measures how long it takes until the relay's first
 * message (the *challenge*) arrives, and then waits as long again, though no shorter or longer than
 * `graceMs` allows. If the first socket receives anything meanwhile, `relay-socket.ts` closes the
 * spare. Otherwise the spare replaces the first socket. Until then the spare does not register with
 * the relay, and disturbs nothing.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { EarlyDial } from '../early-dial.ts'
import { parseMessage } from '../../../relay-formats/rendezvous.ts'

/** A WebSocket that is open before its `RelaySocket` is made. */
export type OpenedSocket = Pick<EarlyDial, 'takeSocket' | 'firstMessage'>

/**
 * The bounds of the time in which the first socket may still answer after the spare has connected.
 * `max` stays well within the time that a relay allows for a registration.
 */
const graceMs = { min: 250, max: 5000 } as const

export class SpareSocket implements OpenedSocket {
  firstMessage: unknown
  readonly startMs: number
  readonly #socket: WebSocket
  #cancelGrace: () => void = () => {}

  /**
   * `takeOver` is called when the spare should replace the first socket, unless the spare is closed
   * before.
   */
  constructor(url: string, clock: Clock, takeOver: () => void) {
    this.startMs = clock.monotonicMs()
    const challenged = ({ data }: MessageEvent): void => {
      if (this.hasEnded || parseMessage(String(data))?.type !== 'challenge') return
      this.firstMessage = data
      const tookMs = clock.monotonicMs() - this.startMs
      this.#cancelGrace = clock.schedule(
        Math.min(Math.max(tookMs, graceMs.min), graceMs.max),
        takeOver
      )
    }
    this.#socket = new WebSocket(url)
    this.#socket.addEventListener('message', challenged, { once: true })
  }

  get hasEnded(): boolean {
    return this.#socket.readyState > WebSocket.OPEN
  }

  takeSocket(): WebSocket | undefined {
    return this.hasEnded ? undefined : this.#socket
  }

  close(): void {
    this.#cancelGrace()
    this.#socket.close()
  }
}
