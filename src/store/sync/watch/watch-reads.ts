/**
 * The reads that a watch makes by itself. A read that fails gives `undefined`, and the watch makes
 * it again later. Only a read that the client's ticket forbids throws, and so ends the watch.
 *
 * A watch hears of changes from one owner. Say that owner A announces a write, and the watch's read
 * is answered by B and C, which do not have it yet. Nobody would announce the write again, and the
 * user would not see it. So a read can ask for ever more replies, until A's is among them.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import {
  checkRequestOptions,
  type CheckedRange,
  type CheckedRequestOptions
} from '../../engine/input/options.ts'
import type { RangeReading } from '../requests/range-scan.ts'
import { Ranges } from '../requests/ranges.ts'
import type { Reading } from '../requests/reads.ts'
import type { WatchedPeer } from './watched-peer.ts'

/**
 * The bounds of a read's timeout. A watch has no timeout option, and a link may be slow. So each
 * read is given three times as long as the previous read has taken.
 */
const readTimeoutMs = { least: 4000, most: 300_000 } as const

/** Says whether a read is good enough, given the ids of the peers that have replied to it. */
export type IsEnough = (replied: readonly string[]) => boolean

export function including(owner: string | undefined): IsEnough {
  return replied => owner === undefined || replied.includes(owner)
}

export class WatchReads {
  readonly #peer: WatchedPeer
  readonly #signal: AbortSignal
  #timeoutMs: number = readTimeoutMs.least

  constructor(peer: WatchedPeer, signal: AbortSignal) {
    this.#peer = peer
    this.#signal = signal
  }

  /** Reads one key. The values in `known`, the watch's own record, are not transferred again. */
  key(
    key: Uint8Array,
    known: () => WholeRecord | undefined,
    isEnough: IsEnough
  ): Promise<Reading | undefined> {
    return this.#read(this.#peer.run.options.r, isEnough, request =>
      this.#peer.reads.read(key, request, known())
    )
  }

  /**
   * Reads one page of a range. `isOneReply` ends the page with the first reply that is full, so a
   * broken connection costs only that one reply.
   */
  range(range: CheckedRange, r: number, isEnough: IsEnough): Promise<RangeReading | undefined> {
    return this.#read(r, isEnough, request =>
      new Ranges(this.#peer.run, this.#peer.view, this.#peer.reads).read(
        { ...range, isOneReply: true },
        request
      )
    )
  }

  /**
   * Repeats a read with a growing quorum `r`, until its replies are enough, `r` exceeds the number
   * of owners, or a read fails. Gives the answer with the most replies, even if they were not
   * enough.
   */
  async #read<Found extends Reading | RangeReading>(
    firstR: number,
    isEnough: IsEnough,
    read: (request: CheckedRequestOptions) => Promise<Found>
  ): Promise<Found | undefined> {
    let best = await this.#once(firstR, read)
    // A larger quorum can help only if the owners have answered, and not this device's local view.
    for (let r = firstR; best?.from === 'owners' && !isEnough(best.replied);) {
      r = Math.max(r, best.replied.length) + 1
      const found = r > best.n ? undefined : await this.#once(r, read)
      if (found?.from !== 'owners') break
      best = found
    }
    return best
  }

  async #once<Found extends Reading | RangeReading>(
    r: number,
    read: (request: CheckedRequestOptions) => Promise<Found>
  ): Promise<Found | undefined> {
    const { clock, options } = this.#peer.run
    const startMs = clock.monotonicMs()
    try {
      const found = await read({
        ...checkRequestOptions(options, 'get', undefined),
        r,
        timeoutMs: this.#timeoutMs,
        signal: this.#signal
      })
      return found.status === 'ok' || found.status === 'too-large' ? found : undefined
    } catch (error) {
      if (!isStoreError(error) || error.code === 'ERR_FORBIDDEN') throw error
      return undefined
    } finally {
      const elapsedMs = clock.monotonicMs() - startMs
      const { least, most } = readTimeoutMs
      this.#timeoutMs = Math.ceil(Math.min(Math.max(3 * elapsedMs, least), most))
    }
  }
}
