/**
 * Sticky routing of puts, for `coordinator-choice.ts`. Any *durable* owner of a key (one that is
 * expected to keep its disk, such as a server) may coordinate a put. When a tab or a client makes
 * many puts in quick succession, a *stream*, it pays to send them to the same coordinator, because
 * they then share messages and disk commits. Single puts follow the preference list, unless their
 * key was written a moment ago (see `#keys`). A durable peer does not use this class, because the
 * load of its puts must be spread. If it owns the key, it normally coordinates the put itself.
 *
 * The first coordinator to acknowledge a put is preferred, or *pinned*, for {@link affinityMs}.
 * Then the puts are spread again, and the first to answer wins anew. So a slow coordinator cannot
 * keep the stream.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { callsAtOnceMax } from '../../core/limits.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'

/**
 * The longest that a coordinator holds back a write for an owner that the quorum does not need, in
 * order to send it together with the next puts of a stream (`deferred-copies.ts`).
 */
export const lingerMsMax = 25

export const affinityMs = 500

interface Pin {
  readonly peer: PeerId
  readonly untilMs: number
}

export class Affinity {
  #pin: Pin | undefined
  #acknowledgedAtMs = Number.NEGATIVE_INFINITY
  /**
   * The coordinator of each key's last put, which also gets the key's next put for a while. Say
   * that a tab writes a key twice. Ada coordinates the first put, and Ben, whose clock is behind,
   * the second. If Ben does not have the first write yet, he may give the second an earlier
   * timestamp. (`write-order.ts` also guards against that, by telling Ben which time to exceed.)
   */
  readonly #keys = new RecentMap<string, Pin>(2 * callsAtOnceMax)

  /**
   * Returns the coordinator that a put of `key` should go to, or `undefined` if there is no
   * preference. `isConcurrent` is true if this peer has other puts under way.
   */
  preferred(nowMs: number, key: Uint8Array, isConcurrent: boolean): PeerId | undefined {
    // A put is in a stream if other puts are under way, or if the last was acknowledged a moment
    // ago. In that case the last put's coordinator may still be holding back its message to a slow
    // owner, and can send this write in the same batch.
    const isInStream = isConcurrent || nowMs - this.#acknowledgedAtMs < lingerMsMax
    const pins = [this.#keys.get(toMapKey(key)), isInStream ? this.#pin : undefined]
    return pins.find(pin => pin !== undefined && nowMs < pin.untilMs)?.peer
  }

  forwarded(nowMs: number, mapKey: string, to: PeerId): void {
    this.#keys.set(mapKey, { peer: to, untilMs: nowMs + affinityMs })
  }

  acknowledged(nowMs: number, mapKey: string, by: PeerId, sentAtMs: number): void {
    this.forwarded(nowMs, mapKey, by)
    this.#acknowledgedAtMs = nowMs
    // The first reply to a put that was sent after the old pin expired sets the new pin. Puts from
    // before went to the old coordinator, which would win every time if their replies counted.
    if (this.#pin === undefined || sentAtMs >= this.#pin.untilMs)
      this.#pin = { peer: by, untilMs: nowMs + affinityMs }
  }
}
