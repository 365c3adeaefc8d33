/**
 * The stored records by which a user's data is erased, all in JSON. `dynamesh erase` or a back end
 * puts a request (an *order*) into a durable queue. A back end carries it out, and stores the
 * result (an *answer*) under the same id.
 */
import { reservedKeys } from '../keys/reserved-keys.ts'
import { textOf } from '../../store/support/text.ts'
import { hashOf } from '../model/ids.ts'
import type { Erasure } from './erasure-types.ts'

export const ordersList = reservedKeys.userOrders
export const answersList = reservedKeys.userAnswers
/**
 * While this key has a value, the user is locked out. The key outlasts the erasure, so it has only
 * a hash of her name.
 */
export const erasedKey = (user: string): string => erasedKeyOfHash(hashOf(user))
export const erasedKeyOfHash = (hash: string): string => `${reservedKeys.erasedUsers}${hash}`

/**
 * The value of `erasedKey`. It says which of the user's data was erased. `dynamesh undo` and
 * `dynamesh import` put old data back, and read this so as not to bring the erased data back too.
 */
export interface Lockout {
  /**
   * True if the erasure had the option `entries`. Beside her private collections, it then also
   * erases her own entries and files in teams and in public collections.
   */
  readonly entries: boolean
  /** The names of the private collections, whose entries of this user are erased. */
  readonly private: readonly string[]
}

/** Merges the siblings of `erasedKey`: whatever one of them has erased counts as erased. */
export function lockoutIn(values: readonly Uint8Array[]): Lockout | undefined {
  if (values.length === 0) return undefined
  const locks = values.map(bytes => JSON.parse(textOf(bytes) || '{}') as Partial<Lockout>)
  return {
    entries: locks.some(({ entries }) => entries),
    private: [...new Set(locks.flatMap(lock => lock.private ?? []))]
  }
}

export interface Order {
  /**
   * What the back end is to do:
   * - `'preview'` changes nothing, and only says what an erasure would do.
   * - `'erase'` locks the user out, and erases her data.
   * - `'sweep'` is a second pass after an erasure, for the writes that were in flight during it.
   * - `'readmit'` lets an erased name log in again.
   */
  readonly type: 'preview' | 'erase' | 'sweep' | 'readmit'
  readonly user: string
  /** True to erase her own entries and files in teams and in public collections too. */
  readonly entries: boolean
  /** The time before which the order waits, in milliseconds since 1970. */
  readonly dueAt?: number
  /** True if a command waits for the answer. */
  readonly isAwaited?: true
}

/** An answer is stored under the id of its order. An empty one says that a back end has begun. */
export interface Answer {
  readonly done?: { readonly erasure?: Erasure | undefined }
  readonly error?: { readonly code: string; readonly message: string }
}

/**
 * Several back ends may carry out one order, and each stores an answer. This prefers a success to
 * an error, and an error to an empty answer.
 */
export function bestOf(answers: readonly Answer[]): Answer | undefined {
  return answers.find(({ done }) => done) ?? answers.find(({ error }) => error) ?? answers[0]
}
