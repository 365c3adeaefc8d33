/**
 * Detects that a watched list has drifted from the list at its owner, the peer whose change feed
 * the watch follows. A page of that feed can carry the owner's checksum of the list, and
 * `list-follower.ts` has this class compare it with the checksum of the local items.
 *
 * One difference proves nothing, because the next page may bring the missing change. So a
 * difference only starts a timer, and an agreement cancels it. If the timer fires, the follower
 * does a *reset*: it has the feed send the whole list again.
 *
 * Invariant: a reset is scheduled only while the last comparison has found a difference.
 */
import { backoffMs } from '../../../dynamo/core/backoff.ts'
import type { WatchedPeer } from './watched-peer.ts'

/**
 * How long the checksums may differ before the list is read again. The wait doubles after each
 * reset, until the checksums agree again.
 */
const checkBackoff = { firstMs: 3000, longestMs: 600_000 } as const

interface Dependencies {
  readonly peer: Pick<WatchedPeer, 'run'>
  /** `undefined` while only a part of the list is here. */
  readonly localChecksum: () => number | undefined
  readonly reset: () => void
}

export class ChecksumCheck {
  /** The owner's checksum in the last page, if that page had one. */
  ownersChecksum: number | undefined
  readonly #dependencies: Dependencies
  #failures = 0
  #cancelReset: (() => void) | undefined

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** True if the two checksums are equal, or if either is unknown. */
  agree(): boolean {
    if (this.ownersChecksum === undefined) return true
    const local = this.#dependencies.localChecksum()
    return local === undefined || local === this.ownersChecksum
  }

  /** Like {@link agree}, and schedules or cancels the reset. */
  compare(): boolean {
    if (this.agree()) {
      this.#cancelReset?.()
      this.#cancelReset = undefined
      if (this.ownersChecksum !== undefined) this.#failures = 0
      return true
    }
    const { peer, reset } = this.#dependencies
    this.#cancelReset ??= peer.run.clock.schedule(
      backoffMs(this.#failures + 1, checkBackoff),
      () => {
        this.#cancelReset = undefined
        this.#failures++
        peer.run.metrics.count('watch.check-failed')
        reset()
      }
    )
    return false
  }

  /** Forgets the owner's checksum, and so cancels the reset. */
  clear(): void {
    this.ownersChecksum = undefined
    this.compare()
  }
}
