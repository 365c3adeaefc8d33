/**
 * The active errors of one document's sync. Each is reported once, and lasts until its cause has
 * passed.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'

/**
 * The sources of errors, the most important first. A document is stored in the value of its *key*,
 * and in its *log*, a list of edits.
 *
 * - `saving`: the peer did not take an edit.
 * - `refusal`: the peer took an edit, and the servers have refused it.
 * - `deleted`: the `Doc` was edited after its document had been deleted.
 * - `reading the log`, `reading the key`: the watch of either has failed.
 * - `log value`, `key value`: a value that is stored there cannot be applied to the document.
 * - `stranded edits`: stored edits build on text that is gone.
 * - `compacting`: replacing many stored edits by fewer has failed.
 */
const sources = [
  'saving',
  'refusal',
  'deleted',
  'reading the log',
  'reading the key',
  'log value',
  'key value',
  'stranded edits',
  'compacting'
] as const

export type Source = (typeof sources)[number]

export class Failures {
  readonly #active = new Map<Source, StoreError>()
  readonly #onError: ((error: StoreError) => void) | undefined
  readonly #changed: () => void

  constructor(onError: ((error: StoreError) => void) | undefined, changed: () => void) {
    this.#onError = onError
    this.#changed = changed
  }

  /** The most important of the active errors. */
  get error(): StoreError | undefined {
    return sources.map(source => this.#active.get(source)).find(error => error !== undefined)
  }

  of(source: Source): StoreError | undefined {
    return this.#active.get(source)
  }

  /**
   * Sets the active error of a source. One cause, such as a lost permission, makes several sources
   * fail again and again, so `onError` is called only if no active error has the same code.
   */
  raise(source: Source, cause: unknown): StoreError {
    const error = typed(cause)
    if (this.#active.get(source)?.code === error.code) return error
    const isReported = [...this.#active.values()].some(({ code }) => code === error.code)
    this.#active.set(source, error)
    this.#changed()
    if (!isReported) this.report(error)
    return error
  }

  clear(source: Source): void {
    if (this.#active.delete(source)) this.#changed()
  }

  /**
   * Passes an error to the app's `onError`, without making it active. Call it directly for a
   * failure that does not affect what is stored, and use `raise` for the others. An exception in
   * `onError` goes to the platform, and stops nothing here.
   */
  report(cause: unknown): void {
    queueMicrotask(() => this.#onError?.(typed(cause)))
  }
}

/** The failure that the application's own listener has caused. */
export function listenerThrew(of: string, cause: unknown): StoreError {
  return new StoreError(
    'ERR_INTERNAL',
    `A listener of the ${of} threw. See the cause. What is stored is not affected.`,
    { cause }
  )
}

export function hasCode(error: unknown, code: StoreError['code']): boolean {
  return isStoreError(error) && error.code === code
}

function typed(cause: unknown): StoreError {
  return isStoreError(cause)
    ? cause
    : new StoreError('ERR_INTERNAL', 'Yjs threw while a document was synced. See the cause.', {
        cause
      })
}
