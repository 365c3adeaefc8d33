/** An open-loop workload: puts of new keys at a set rate, whether or not earlier puts have ended. */
import { isStoreError, type StoreError } from '../../dynamo/core/errors.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { PutOptions } from '../../store/api/requests.ts'
import type { Cluster } from '../cluster/cluster.ts'

export interface LoadedPut {
  readonly key: string
  readonly atMs: number
  tookMs: number
  /** It is `'open'` while the put is unanswered, and stays so if its peer stops first. */
  result: 'open' | 'ok' | StoreError
}

export class OpenLoad {
  readonly puts: LoadedPut[] = []
  readonly #cluster: Cluster
  readonly #name: string
  readonly #callers: readonly PeerId[]
  readonly #value: Uint8Array
  readonly #options: PutOptions | undefined

  /** The keys begin with `name`, and the callers take turns. */
  constructor(
    cluster: Cluster,
    name: string,
    callers: readonly PeerId[],
    valueBytes: number,
    options?: PutOptions
  ) {
    this.#cluster = cluster
    this.#name = name
    this.#callers = callers
    this.#value = new Uint8Array(valueBytes)
    this.#options = options
  }

  /**
   * Schedules puts for the next `forMs`. No put is repeated if it fails. An error that is no
   * `StoreError` fails the simulation, through `time.watch`.
   */
  offer(perSecond: number, forMs: number): void {
    const { time } = this.#cluster
    for (let afterMs = 0; afterMs < forMs; afterMs += 1000 / perSecond)
      time.after(afterMs, () => time.watch(this.#put()))
  }

  async #put(): Promise<void> {
    const { time } = this.#cluster
    const number = this.puts.length
    const caller = this.#cluster.peer(this.#callers[number % this.#callers.length] as PeerId)
    const key = `${this.#name}:${number}`
    const put: LoadedPut = { key, atMs: time.nowMs, tookMs: 0, result: 'open' }
    this.puts.push(put)
    try {
      const written = await caller.call(peer => peer.put(key, null, this.#value, this.#options))
      // `call` gives `undefined` if the peer is not running, or stops before it answers.
      if (written !== undefined) put.result = 'ok'
    } catch (error) {
      if (!isStoreError(error)) throw error
      put.result = error
    }
    put.tookMs = time.nowMs - put.atMs
  }
}
