/** The stored forms of erasing, which back ends and `dynamesh erase` share. All are JSON. */
import { hashOf } from '../teams/ids.ts'
import type { Erasure } from './types.ts'

export const ordersList = '@users-orders'
export const answersList = '@users-answers'
/** While this key has a value, the user is locked out. It has no name in it, because it stays. */
export const erasedKey = (user: string): string => `@users:erased:${hashOf(user)}`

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
