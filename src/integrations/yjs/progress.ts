/**
 * The sync state of a Yjs document: whether its writes are still in the device's outbox, or a
 * server has acknowledged them.
 *
 * A document is stored in two places. Its edits are the items of a list, its *log*, and the
 * document's own key has a manifest of that log. This file combines the sync states of both.
 */
import type { OutboxWrite, SyncState } from '../../store/api/sync.ts'
import type { Live } from '../../store/support/live.ts'
import { pause } from '../../store/support/pause.ts'
import type { DocDependencies } from './dependencies.ts'
import { isFullyReplicated } from '../../dynamo/core/ring/full-replication.ts'

/**
 * How long `answered` waits. It is the default time for which a put waits for the owners, before it
 * resolves with the write only on the device's disk.
 */
const answerWaitMs = 2500
const pollMs = 50

export class Progress {
  readonly #dependencies: DocDependencies
  readonly #scopes: readonly Live<SyncState>[]

  constructor(dependencies: DocDependencies) {
    const { peer, log, key } = dependencies
    this.#dependencies = dependencies
    this.#scopes = [peer.sync({ list: log }), peer.sync({ key })]
  }

  /** It is `'on the server'` only if that holds for both the log and the key. */
  get state(): SyncState {
    const states = this.#scopes.map(scope => scope.snapshot())
    return states.find(state => state !== 'on the server') ?? 'on the server'
  }

  /** True with full replication and no server, where edits never get further than `'saved here'`. */
  get isPeerToPeer(): boolean {
    const { peer } = this.#dependencies
    return (
      isFullyReplicated(peer.ring()) &&
      !peer.members().some(({ durable, connection }) => durable && connection !== undefined)
    )
  }

  /** Calls `listener` whenever `state` may have changed. Returns a function that unsubscribes. */
  subscribe(listener: () => void): () => void {
    const unsubscribes = this.#scopes.map(scope => scope.subscribe(listener))
    return () => unsubscribes.forEach(end => end())
  }

  /** Resolves when the owners have answered, or when it is clear that they do not. */
  async answered(): Promise<void> {
    for (let waitedMs = 0; waitedMs < answerWaitMs && (await this.#isInFlight());) {
      const changed = new AbortController()
      const { state } = this
      const unsubscribe = this.subscribe(() => this.state !== state && changed.abort())
      await pause(this.#dependencies.environment, pollMs, changed.signal)
      unsubscribe()
      waitedMs += pollMs
    }
  }

  /** True while a write of this document may still get an answer from the owners. */
  async #isInFlight(): Promise<boolean> {
    const { peer, isOwnKey } = this.#dependencies
    const { state } = this
    const isOwn = ({ keys }: OutboxWrite): boolean => keys.some(isOwnKey)
    if (peer.stopped().snapshot() !== undefined) return false
    // The list of refused writes, which has the error, follows the state by a moment. The write
    // counts as in flight until it is listed, so that the caller finds its error.
    if (state === 'refused') return !peer.refused().snapshot().some(isOwn)
    // Only these two states mean that a write is still on its way to a server.
    if (state !== 'saving' && state !== 'saved here') return false
    if (peer.members().some(({ durable }) => durable)) return true
    // In a cluster without a server, the state stays at 'saved here' even after other peers have
    // answered. So the outbox is asked whether a write still waits for its acknowledgement.
    const unsent = await peer.outbox().catch(() => [])
    return unsent.some(write => write.state === 'waiting' && isOwn(write))
  }
}
