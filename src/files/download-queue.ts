/**
 * Limits how many files a device downloads at a time. A browser opens only six connections to a
 * host. Without a limit, a gallery of photos would take all six, and uploads and the app's own
 * requests would have to wait.
 *
 * Several downloads of the same file run one after the other, so that the later ones can find the
 * file in the cache.
 */
import { StoreError } from '../dynamo/core/errors.ts'
import { Semaphore } from '../store/support/semaphore.ts'

export class DownloadQueue {
  readonly #semaphore: Semaphore
  readonly #ends = new Set<Promise<unknown>>()

  constructor(runningMax: number) {
    this.#semaphore = new Semaphore(runningMax)
  }

  /** Resolves when the downloads that run now have ended. */
  ended(): Promise<unknown> {
    return Promise.allSettled(this.#ends)
  }

  async run<Result>(
    path: string,
    signal: AbortSignal,
    download: () => Promise<Result>
  ): Promise<Result> {
    const waiting = new AbortController()
    const abort = (): void =>
      waiting.abort(new StoreError('ERR_ABORTED', 'The request for the file was aborted.'))
    signal.addEventListener('abort', abort)
    if (signal.aborted) abort()
    const release = await this.#semaphore
      .acquire({ key: path, signal: waiting.signal })
      .finally(() => signal.removeEventListener('abort', abort))
    const result = download()
    this.#ends.add(result)
    try {
      return await result
    } finally {
      this.#ends.delete(result)
      release()
    }
  }
}
