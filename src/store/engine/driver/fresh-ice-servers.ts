/**
 * Calls the application's `iceServers` function when WebRTC needs the servers, so that TURN
 * credentials can be short-lived.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Logger } from '../../../dynamo/ports/logger.ts'
import type { IceServer } from '../../../dynamo/ports/network.ts'
import { iceServersIn, iceServersRule, type IceServersOption } from '../input/ice-servers.ts'
import { atMost } from '../../support/wait.ts'

/**
 * `fresh` is how long the function's result is reused. `wait` is how long a new connection waits
 * for the function, before it goes on with the previous result. That wait is short, because a dial
 * by WebRTC has only four seconds in all.
 */
const iceMs = { fresh: 60_000, wait: 2000 } as const

/**
 * Returns a function that gives the current servers, and never rejects. While the app's function
 * fails, the last servers that it gave are used.
 */
export function freshIceServers(
  option: IceServersOption,
  clock: Clock,
  logger: Logger
): () => Promise<readonly IceServer[]> {
  if (typeof option !== 'function') return async () => option
  let servers: readonly IceServer[] = []
  let asked: { readonly atMs: number; readonly done: Promise<void> } | undefined
  const ask = async (): Promise<void> => {
    const given = await Promise.resolve()
      .then(option)
      .then(iceServersIn)
      // The error is dropped and not logged, because it may quote credentials.
      .catch(() => undefined)
    if (given === undefined)
      logger.warn('the function iceServers has failed', { expected: iceServersRule })
    servers = given ?? servers
  }
  return async () => {
    // The age of the result is measured by the wall clock, which goes on while a device sleeps.
    // That clock can also be set back, so a large difference in either direction counts as old.
    if (asked === undefined || Math.abs(clock.wallMs() - asked.atMs) > iceMs.fresh)
      asked = { atMs: clock.wallMs(), done: ask() }
    await atMost(clock, iceMs.wait, asked.done)
    return servers
  }
}
