/**
 * A mutex for the requests that change one file, such as the uploads in `uploads.ts`.
 *
 * Say that Ada's link drops in the middle of an upload. Her device is back, and sends a new
 * request, long before the server notices the drop. That request would wait for the dead one, which
 * still holds the mutex. So each new request aborts the signal `overtaken` of the one before it,
 * which then stops reading its body.
 */
import { KeyedMutex } from '../../../store/support/mutex.ts'

export class FileMutex {
  readonly #mutex = new KeyedMutex<string>()
  readonly #newest = new Map<string, AbortController>()

  run<Result>(path: string, work: (overtaken: AbortSignal) => Promise<Result>): Promise<Result> {
    const overtaken = new AbortController()
    this.#newest.get(path)?.abort()
    this.#newest.set(path, overtaken)
    const result = this.#mutex.run(path, () => work(overtaken.signal))
    const forget = (): void => {
      if (this.#newest.get(path) === overtaken) this.#newest.delete(path)
    }
    result.then(forget, forget)
    return result
  }
}
