/**
 * The last thing that went wrong. An edit is on the screen at once, so nothing waits for its call,
 * and only a failure is told.
 */
import { isStoreError } from 'dynamesh'
import { useSyncExternalStore } from 'react'

let problem: string | undefined
const listeners = new Set<() => void>()

export function attempt(work: Promise<unknown>): void {
  work.catch((error: unknown) => setProblem(wordsOf(error)))
}

/**
 * The library's messages are written for developers, so those that users meet in normal use get
 * words of their own.
 */
export function wordsOf(error: unknown): string {
  if (isStoreError(error) && error.code === 'ERR_NOT_KNOWN_YET')
    return 'You are offline, and this is not on your device yet.'
  if (isStoreError(error) && error.code === 'ERR_UNSENT_WRITES')
    return 'Some of your work is not on the server. Logging out would lose it.'
  if (isStoreError(error) && error.code === 'ERR_REJECTED') return String(error.details['reason'])
  return error instanceof Error ? error.message : String(error)
}

export function setProblem(message: string | undefined): void {
  problem = message
  for (const listener of listeners) listener()
}

export const useProblem = (): string | undefined => useSyncExternalStore(subscribe, () => problem)

function subscribe(listener: () => void): () => void {
  listeners.add(listener)
  return () => listeners.delete(listener)
}
