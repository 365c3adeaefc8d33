/** The stored forms of erasing, which back ends and `dynamesh erase` share. All are JSON. */
import { reservedKeys } from '../keys/reserved-keys.ts'
import { textOf } from '../../store/support/text.ts'
import { hashOf } from '../model/ids.ts'
import type { Erasure } from './erasure-types.ts'

export const ordersList = reservedKeys.userOrders
export const answersList = reservedKeys.userAnswers
/** While this key has a value, the user is locked out. It has no name in it, because it stays. */
export const erasedKey = (user: string): string => erasedKeyOfHash(hashOf(user))
export const erasedKeyOfHash = (hash: string): string => `${reservedKeys.erasedUsers}${hash}`

/** The value of that key. It tells `dynamesh undo` and `import` what they must not bring back. */
export interface Lock {
  /** True if her own entries and her files in teams are erased too. */
  readonly entries: boolean
  /** The names of the private collections. */
  readonly private: readonly string[]
}

/** What all these erasures have taken together. */
export function lockIn(values: readonly Uint8Array[]): Lock | undefined {
  if (values.length === 0) return undefined
  const locks = values.map(bytes => JSON.parse(textOf(bytes) || '{}') as Partial<Lock>)
  return {
    entries: locks.some(({ entries }) => entries),
    private: [...new Set(locks.flatMap(lock => lock.private ?? []))]
  }
}

export interface Order {
  /** `'sweep'` follows an erasure, for what was on its way then. */
  readonly type: 'preview' | 'erase' | 'sweep' | 'readmit'
  readonly user: string
  readonly entries: boolean
  /** Milliseconds since 1970, before which it waits. */
  readonly dueAt?: number
  /** True if a command waits for the answer. */
  readonly isAwaited?: true
}

/** It has the id of its order. An empty one says that a back end has begun. */
export interface Answer {
  readonly done?: { readonly erasure?: Erasure | undefined }
  readonly error?: { readonly code: string; readonly message: string }
}

/** Of the answers of several back ends, the one that counts. */
export function bestOf(answers: readonly Answer[]): Answer | undefined {
  return answers.find(({ done }) => done) ?? answers.find(({ error }) => error) ?? answers[0]
}
