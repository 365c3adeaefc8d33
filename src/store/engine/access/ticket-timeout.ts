/** Calls an app's `ticket` function with a timeout, because it may never answer. */
import type { TicketSource } from '../../api/access.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'

const answerMsMax = 30_000

/**
 * Calls `source`, the app's function that fetches a ticket, once. Rejects, and aborts the
 * function's signal, after 30 seconds or when `stopped` aborts.
 */
export async function fetchTicketWithTimeout(
  source: TicketSource,
  peerId: string,
  clock: Clock,
  stopped: AbortSignal
): Promise<unknown> {
  if (stopped.aborted) throw new StoreError('ERR_ABORTED', 'the peer has stopped')
  const asking = new AbortController()
  const over = new AbortController()
  const timeout = Promise.withResolvers<never>()
  const giveUp = (): void => {
    timeout.reject(new StoreError('ERR_ABORTED', 'the ticket function did not answer in time'))
    asking.abort()
  }
  const cancel = clock.schedule(answerMsMax, giveUp)
  stopped.addEventListener('abort', giveUp, { signal: over.signal })
  try {
    return await Promise.race([source({ peerId, signal: asking.signal }), timeout.promise])
  } finally {
    cancel()
    over.abort()
  }
}

/**
 * How long a starting peer waits for a fresh ticket if it already holds one. After that it starts
 * with the ticket that it holds.
 */
export const startWaitMs = 500
