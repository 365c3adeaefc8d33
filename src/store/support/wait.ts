/**
 * Waits with a timeout, by an injected clock. No timer outlives its wait, so no timer keeps the
 * process of a stopped peer or relay alive.
 */
import type { Environment } from './environment.ts'

type Timers = Pick<Environment, 'schedule'>

/**
 * Waits until `begin` calls one of the two functions that it gets. Resolves with `undefined` if
 * that has not happened after `timeoutMs`. `begin` runs at once, and may keep the functions for
 * later.
 */
export function within<Value = void>(
  clock: Timers,
  timeoutMs: number,
  begin: (done: (value: Value) => void, failed: (error: Error) => void) => unknown
): Promise<Value | undefined> {
  return new Promise((resolve, reject) => {
    const cancel = clock.schedule(timeoutMs, () => resolve(undefined))
    const ending =
      <Result>(end: (result: Result) => void) =>
      (result: Result): void => {
        cancel()
        end(result)
      }
    begin(ending<Value>(resolve), ending<Error>(reject))
  })
}

/**
 * The result of `work`, or `undefined` if it has none after `timeoutMs`. A timeout does not cancel
 * the work.
 */
export function atMost<Value>(
  clock: Timers,
  timeoutMs: number,
  work: Promise<Value>
): Promise<Value | undefined> {
  return within<Value>(clock, timeoutMs, (resolve, reject) => work.then(resolve, reject))
}

/**
 * The result of `begin`, or `undefined` as soon as one of the signals has aborted. An abort does
 * not cancel work that has begun.
 */
export async function untilAborted<Value>(
  signals: readonly (AbortSignal | undefined)[],
  begin: () => Promise<Value>
): Promise<Value | undefined> {
  if (signals.some(signal => signal?.aborted === true)) return undefined
  const aborted = Promise.withResolvers<undefined>()
  const onAbort = (): void => aborted.resolve(undefined)
  for (const signal of signals) signal?.addEventListener('abort', onAbort)
  try {
    return await Promise.race([begin(), aborted.promise])
  } finally {
    for (const signal of signals) signal?.removeEventListener('abort', onAbort)
  }
}
