/**
 * What is wrong with the sync of one document at the moment. Each failure is told once, and lasts
 * until its cause has passed.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'

/** In the order of their importance. */
const sources = [
  'saving',
  'refusal',
  'reading the log',
  'reading the key',
  'log value',
  'key value',
  'stranded edits',
  'compacting'
] as const

export type Source = (typeof sources)[number]

export class Failures {
  readonly #lasting = new Map<Source, StoreError>()
  readonly #onError: ((error: StoreError) => void) | undefined
  readonly #changed: () => void

  constructor(onError: ((error: StoreError) => void) | undefined, changed: () => void) {
    this.#onError = onError
    this.#changed = changed
  }

  /** The most important of those that last. */
  get error(): StoreError | undefined {
    return sources.map(source => this.#lasting.get(source)).find(error => error !== undefined)
  }

  of(source: Source): StoreError | undefined {
    return this.#lasting.get(source)
  }

  /**
   * One cause, such as a lost grant, makes several parts fail again and again. It is told only the
   * first time.
   */
  began(source: Source, cause: unknown): StoreError {
    const error = typed(cause)
    if (this.#lasting.get(source)?.code === error.code) return error
    const isTold = [...this.#lasting.values()].some(({ code }) => code === error.code)
    this.#lasting.set(source, error)
    this.#changed()
    if (!isTold) this.tell(error)
    return error
  }

  passed(source: Source): void {
    if (this.#lasting.delete(source)) this.#changed()
  }

  /**
   * Tells of a failure that does not bear on what is stored. An exception in `onError` goes to the
   * platform, and stops nothing here.
   */
  tell(cause: unknown): void {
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
