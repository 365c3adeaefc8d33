/**
 * Removes erased data from a server's disk. LevelDB keeps a deleted value in its files until it
 * compacts them, which it may never do. So an erasure ends with a full compaction.
 */
import type { Peer } from '../../store/api/peer.ts'
import { hooksOf } from '../../store/extension/hooks.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { pause } from '../../store/support/pause.ts'
import { abortOnStop } from '../runtime/stopping.ts'

/** A large store takes longer, and its compaction then goes on in the background. */
const waitMsMax = 10_000

export class DiskPurge {
  readonly #peer: Peer
  #latest: Promise<void> = Promise.resolve()
  #isQueued = false

  constructor(peer: Peer) {
    this.#peer = peer
  }

  /**
   * Resolves after a compaction that has begun since this call, or after `waitMsMax`. It never
   * rejects. All calls during one compaction share the next.
   */
  async run(): Promise<void> {
    if (!this.#isQueued) this.#latest = this.#latest.then(() => this.#compact())
    this.#isQueued = true
    const waiting = new AbortController()
    await Promise.race([this.#latest, pause(realEnvironment, waitMsMax, waiting.signal)])
    waiting.abort()
  }

  async #compact(): Promise<void> {
    this.#isQueued = false
    const { engine } = hooksOf(this.#peer)
    const lifetime = abortOnStop(this.#peer)
    try {
      await engine?.compact(lifetime.signal)
    } catch (error) {
      engine?.logger.warn(
        'Erased data may still be in the files of this store. Run dynamesh compact on this server.',
        { error }
      )
    } finally {
      lifetime.abort()
    }
  }
}
