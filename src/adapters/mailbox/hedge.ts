/**
 * Hedged requests, for `bounded-fetch.ts`: if an answer is late, copies of the request are sent,
 * and the first answer wins.
 *
 * Say that Ada's phone goes from Wi-Fi to mobile data. The browser's pool still has a connection
 * over the Wi-Fi, which is dead, and `fetch` may send her request on it. While that request waits
 * for its answer, it occupies the dead connection. So a copy of the request takes another
 * connection, and gets through.
 *
 * This serves the callers that have no WebSocket to the relay: a first visit, the check for new
 * edits in a group whose peer is not running, and a member whose relay offers no WebSocket.
 */
import type { Clock } from '../../dynamo/ports/clock.ts'

/**
 * When each copy is sent, counted from the original request. There are several, because the pool
 * may hold more than one dead connection.
 */
const copiesAfterMs = [1500, 3000, 8000] as const

/**
 * Resolves with the first answer, and aborts the other attempts. It rejects if the original request
 * fails before any answer has come. The failure of a copy is ignored.
 */
export async function hedged(
  send: (signal: AbortSignal) => Promise<Response>,
  signal: AbortSignal,
  clock: Clock
): Promise<Response> {
  const first = Promise.withResolvers<readonly [AbortController, Response]>()
  const losers = new Set<AbortController>()
  const attempt = async (): Promise<void> => {
    const controller = new AbortController()
    losers.add(controller)
    signal.addEventListener('abort', () => controller.abort())
    first.resolve([controller, await send(controller.signal)])
  }
  attempt().catch(first.reject)
  const cancels = copiesAfterMs.map(ms => clock.schedule(ms, () => void attempt().catch(() => {})))
  try {
    const [winner, response] = await first.promise
    losers.delete(winner)
    return response
  } finally {
    for (const cancel of cancels) cancel()
    for (const loser of losers) loser.abort()
  }
}
