/** Tracks how long this peer has had no connection, so that an isolated peer does not wait for a timeout in every request. */
import type { Clock } from '../../ports/clock.ts'
import type { Network } from '../../ports/network.ts'
import { waits } from '../../protocol/partition/routing.ts'
import type { PeerEventEmitter } from './peer-events.ts'

/** How long to wait for a first connection before serving kept copies. Shorter on a device, where a user is waiting. */
const firstPatienceMs = { device: 250, server: waits.replyMs } as const

export class Isolation {
  readonly #clock: Clock
  readonly #firstMs: number
  readonly #waiting = new Set<() => void>()
  /** When the isolation starts to count as lasting; `Infinity` while connected. */
  #lastsFromMs: number

  /** Listens until `signal` aborts. */
  constructor(clock: Clock, network: Pick<Network, 'connections'>, events: PeerEventEmitter, signal: AbortSignal, isServer: boolean) {
    this.#clock = clock
    this.#firstMs = isServer ? firstPatienceMs.server : firstPatienceMs.device
    this.#lastsFromMs = clock.monotonicMs() + this.#firstMs
    const opened = (): void => {
      this.#lastsFromMs = Number.POSITIVE_INFINITY
      for (const go of this.#waiting) go()
    }
    const closed = (): void => {
      if (network.connections().length === 0) this.#lastsFromMs = clock.monotonicMs() + waits.replyMs
    }
    events.addEventListener('connection:opened', opened, { signal })
    events.addEventListener('connection:closed', closed, { signal })
  }

  /** Call when dialling starts. */
  begin(): void {
    if (this.isThere) this.#lastsFromMs = this.#clock.monotonicMs() + this.#firstMs
  }

  /** True while there is no connection. */
  get isThere(): boolean {
    return this.#lastsFromMs !== Number.POSITIVE_INFINITY
  }

  /** True when no peer has reconnected within the time that a request would wait for it. */
  get isLasting(): boolean {
    return this.#clock.monotonicMs() >= this.#lastsFromMs
  }

  /** Resolves when a connection opens or the isolation becomes lasting. */
  async decided(): Promise<void> {
    const restMs = this.#lastsFromMs - this.#clock.monotonicMs()
    if (!this.isThere || restMs <= 0) return
    await new Promise<void>(resolve => {
      const go = (): void => {
        cancel()
        this.#waiting.delete(go)
        resolve()
      }
      const cancel = this.#clock.schedule(restMs, go)
      this.#waiting.add(go)
    })
  }
}
