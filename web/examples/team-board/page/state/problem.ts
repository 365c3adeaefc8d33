/** The last thing that went wrong. An edit is on the screen at once, so nothing waits for its call, and only a failure is told. */
import { useSyncExternalStore } from 'react'

let problem: string | undefined
const listeners = new Set<() => void>()

export function attempt(work: Promise<unknown>): void {
  work.catch((error: unknown) => setProblem(error instanceof Error ? error.message : String(error)))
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
