/**
 * A durable queue of the sign-outs that could not be written. Signing out removes the session's
 * row, which needs a majority of the servers. If that fails, Better Auth still clears the cookie
 * and reports success, so nobody would try again, and the session would stay valid. This server
 * therefore queues the session's id, by a write that needs only one replica. It removes the session
 * once a majority is reachable again.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { pause } from '../../store/support/pause.ts'
import { majorityOf } from '../../app/agree/paxos.ts'
import { abortOnStop } from '../../app/runtime/stopping.ts'
import { itemsOf, listOf, readQuorumOf, type Store } from './store.ts'

const retryMs = 1000
const queueOf = (store: Store): string => listOf(store, '@sign-outs')

/** True if the sign-out of this session is in the queue, although its row may still exist. */
export async function isSignedOut(store: Store, session: string): Promise<boolean> {
  return (await store.peer.get([queueOf(store), session], readQuorumOf(store))).values.length > 0
}

export class SignOuts {
  readonly #store: Store & { readonly peer: Peer }
  readonly #remove: (session: string) => Promise<unknown>
  /** Set by each call of `drain`, so that a drain under way makes one more pass. */
  #mayHaveWork = false
  #isDraining = false
  /**
   * True once this process has queued a sign-out, or a drain has had to retry. From then on, each
   * drain also reads this machine's own replica of the queue.
   */
  #hasMetOutage = false

  constructor(
    store: Store & { readonly peer: Peer },
    remove: (session: string) => Promise<unknown>
  ) {
    this.#store = store
    this.#remove = remove
  }

  async add(session: string): Promise<void> {
    await this.#store.peer.put([queueOf(this.#store), session], null, '', { w: 1 })
    this.#hasMetOutage = true
    void this.drain()
  }

  /** Tries until the queue is empty or the peer has stopped, and never rejects. */
  async drain(): Promise<void> {
    this.#mayHaveWork = true
    if (this.#isDraining) return
    this.#isDraining = true
    const lifetime = abortOnStop(this.#store.peer)
    while (this.#mayHaveWork && !lifetime.signal.aborted) {
      try {
        this.#mayHaveWork = false
        await this.#removeAll()
      } catch (error) {
        // After any other failure the queue stays for the next start.
        if (!isStoreError(error) || !error.retryable) break
        this.#hasMetOutage = true
        this.#mayHaveWork = true
        await pause(this.#store.environment, retryMs, lifetime.signal)
      }
    }
    lifetime.abort()
    this.#isDraining = false
  }

  async #removeAll(): Promise<void> {
    const { peer } = this.#store
    const queue = queueOf(this.#store)
    // A sign-out that was queued during an outage may be only on this machine, and a majority read
    // need not include this machine. So its own replica is read first. That is done only after an
    // outage, because such a read logs a warning of its weak quorum.
    for (const isLocal of this.#hasMetOutage ? [true, false] : [false])
      for await (const { itemText = '', context } of itemsOf({ ...this.#store, isLocal }, queue)) {
        await this.#remove(itemText)
        await peer.delete([queue, itemText], context, majorityOf(peer).write)
      }
  }
}
