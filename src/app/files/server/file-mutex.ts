/**
 * A mutex for the requests that change one file. A new request ends the body of the one before it,
 * because a device whose link has dropped is back long before the server notices the drop.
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
