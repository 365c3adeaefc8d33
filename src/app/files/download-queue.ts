/**
 * Lets few downloads run at a time, and one for each file. A browser opens six connections to a
 * host, so a gallery would otherwise keep uploads and the app's own requests waiting.
 */
import { StoreError } from '../../dynamo/core/errors.ts'

export class DownloadQueue {
  readonly #runningMax: number
  readonly #running = new Set<string>()
  readonly #ends = new Set<Promise<unknown>>()
  readonly #waiting = new Set<{ readonly path: string; readonly begin: () => void }>()

  constructor(runningMax: number) {
    this.#runningMax = runningMax
  }

  /** Resolves when those that run now have ended. */
  ended(): Promise<unknown> {
    return Promise.allSettled(this.#ends)
  }

  async run<Result>(
    path: string,
    signal: AbortSignal,
    download: () => Promise<Result>
  ): Promise<Result> {
    const { promise: begun, resolve: begin, reject } = Promise.withResolvers<void>()
    const waiter = { path, begin }
    const abort = (): void => {
      this.#waiting.delete(waiter)
      reject(new StoreError('ERR_ABORTED', 'The request for the file was aborted.'))
    }
    this.#waiting.add(waiter)
    signal.addEventListener('abort', abort)
    if (signal.aborted) abort()
    this.#beginNext()
    await begun.finally(() => signal.removeEventListener('abort', abort))
    const result = download()
    this.#ends.add(result)
    try {
      return await result
    } finally {
      this.#ends.delete(result)
      this.#running.delete(path)
      this.#beginNext()
    }
  }

  #beginNext(): void {
    for (const waiter of this.#waiting) {
      if (this.#running.size >= this.#runningMax) return
      if (this.#running.has(waiter.path)) continue
      this.#waiting.delete(waiter)
      this.#running.add(waiter.path)
      waiter.begin()
    }
  }
}
