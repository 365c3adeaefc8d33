/** Sleeps by an injected clock, which a simulation can replace. */
import type { Environment } from './environment.ts'

/** Resolves after the delay, or as soon as the signal has aborted. It never rejects. */
export function pause(
  clock: Pick<Environment, 'schedule'>,
  delayMs: number,
  signal?: AbortSignal
): Promise<void> {
  return new Promise(resolve => {
    if (signal?.aborted === true) return resolve()
    const end = (): void => {
      cancel()
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const cancel = clock.schedule(delayMs, signal === undefined ? resolve : end)
    signal?.addEventListener('abort', end)
  })
}
