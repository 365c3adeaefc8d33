/**
 * Peers that know the secret and join now and then: each must read what is there within seconds,
 * whatever strangers do.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { createPeer } from '../../../src/entry/nodejs.ts'

export interface NewcomerSettings {
  readonly cluster: string
  readonly secret: string
  readonly join: readonly string[]
  /** A key that holds something. */
  readonly key: string
}

const everyMs = 8000
/** A join must take only seconds, even when the whole test shares one busy machine. */
const joinMsMax = 30_000

export class Newcomers {
  readonly ids = new Set<string>()
  readonly times: number[] = []
  readonly problems: string[] = []
  readonly #settings: NewcomerSettings
  readonly #over = new AbortController()
  readonly #running: Promise<void>

  constructor(settings: NewcomerSettings) {
    this.#settings = settings
    this.#running = this.#come()
  }

  async stop(): Promise<void> {
    this.#over.abort()
    await this.#running
  }

  async #come(): Promise<void> {
    for (let turn = 0; !this.#over.signal.aborted; turn++) {
      await this.#joinOnce(turn).catch((error: unknown) =>
        this.problems.push(`newcomer ${turn} failed: ${String(error)}`)
      )
      await sleep(everyMs, undefined, { signal: this.#over.signal }).catch(() => undefined)
    }
  }

  async #joinOnce(turn: number): Promise<void> {
    const { key, join, ...cluster } = this.#settings
    const entrance = join[turn % join.length] ?? ''
    const startedAt = performance.now()
    const peer = await createPeer({
      ...cluster,
      join: [entrance],
      storage: 'memory',
      listen: ['/ip4/127.0.0.1/tcp/0'],
      weight: 0,
      durable: false
    })
    this.ids.add(peer.peerId)
    try {
      while (
        (await peer.get(key, { r: 2, timeoutMs: 2000 }).catch(() => undefined))?.values.length ===
        undefined
      ) {
        if (performance.now() - startedAt > joinMsMax)
          throw new Error(`it could not read after ${joinMsMax / 1000} s, by ${entrance}`)
        await sleep(100)
      }
      this.times.push(performance.now() - startedAt)
    } finally {
      await peer.stop()
    }
  }
}
