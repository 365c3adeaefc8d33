/** Time and chance, as the bindings use them. A simulation brings its own, so a seed decides. */

export interface Surroundings {
  /** Calls `act` after a delay. Returns a function that cancels it. */
  schedule(delayMs: number, act: () => void): () => void
  /** Milliseconds since 1970. */
  wallMs(): number
  /** Milliseconds since some moment, which never go back. */
  monotonicMs(): number
  randomBytes(count: number): Uint8Array
}

export const realSurroundings: Surroundings = {
  schedule: (delayMs, act) => {
    const timer = setTimeout(act, delayMs)
    return () => clearTimeout(timer)
  },
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  randomBytes: count => crypto.getRandomValues(new Uint8Array(count))
}

/** Resolves after a delay, or as soon as the signal has aborted. */
export function pause(
  surroundings: Pick<Surroundings, 'schedule'>,
  delayMs: number,
  signal: AbortSignal
): Promise<void> {
  if (signal.aborted) return Promise.resolve()
  return new Promise(resolve => {
    const end = (): void => {
      cancel()
      signal.removeEventListener('abort', end)
      resolve()
    }
    const cancel = surroundings.schedule(delayMs, end)
    signal.addEventListener('abort', end)
  })
}

/**
 * The wait after the failure with this number, from 1. It doubles, and half of it is random, so
 * that two who have failed together do not try again together.
 */
export function backoffMs(
  surroundings: Surroundings,
  failures: number,
  { firstMs, longestMs }: { readonly firstMs: number; readonly longestMs: number }
): number {
  const [chance = 0] = surroundings.randomBytes(1)
  return Math.ceil(Math.min(firstMs * 2 ** (failures - 1), longestMs) * (0.5 + chance / 512))
}
