/**
 * A semaphore over the bytes of large uploads and downloads. When the relay's memory runs out, its
 * limiter `FairShares` drops a transfer, whose bytes have then travelled in vain. To make that
 * rare, a transfer first waits here for a permit.
 *
 * A slow client soon loses its permit, and a transfer that has waited too long goes on without a
 * permit. So this semaphore only smooths the load, and `FairShares` is what limits the memory.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { Semaphore } from '../../../store/support/semaphore.ts'

const bytesAtOnce = 12 * 2 ** 20
/**
 * Small transfers need no permit: a thumbnail, or one part of an upload over a slow link, where a
 * device sends a file in small parts. The limit is 64 KiB and room for the part's signature.
 */
const exemptBytesMax = 65 * 1024
const waitMsMax = 10_000
/** How long a permit is kept while the relay waits for the client. */
const clientMsMax = 1000

export interface Permit {
  /**
   * Starts the timer that releases the permit if the client is slow. Returns its cancel function.
   */
  readonly awaitClient: () => () => void
  readonly release: () => void
}

const ignore = (): void => undefined
const exempt: Permit = { awaitClient: () => ignore, release: ignore }

export class Backpressure {
  readonly #clock: Clock
  readonly #bytes = new Semaphore(bytesAtOnce)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Waits for a permit for `bytes`. If the wait times out or `signal` aborts, it resolves with a
   * permit that holds nothing. It never rejects.
   */
  async acquire(bytes: number, signal: AbortSignal): Promise<Permit> {
    if (bytes <= exemptBytesMax) return exempt
    const timeout = new AbortController()
    const release = await this.#bytes
      .acquire({ weight: bytes, signal: AbortSignal.any([timeout.signal, signal]) })
      .catch(() => ignore)
      .finally(this.#clock.schedule(waitMsMax, () => timeout.abort()))
    let cancel = ignore
    return {
      awaitClient: () => (cancel = this.#clock.schedule(clientMsMax, release)),
      release: () => {
        cancel()
        release()
      }
    }
  }
}
