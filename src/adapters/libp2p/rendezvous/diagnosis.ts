/**
 * Explains why the WebSocket to a relay did not open. A WebSocket does not say why, so this fetches
 * the relay's health route.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Obstacle } from '../../../dynamo/ports/network.ts'
import { unknownCauseText, unreadList } from '../dialling/obstacles.ts'
import { boundedText, unanswered } from '../peer-list.ts'
import { relayService } from '../../../relay-formats/rendezvous.ts'

const timeoutMs = 5000
const upgradeAdvice =
  "A proxy must pass on Upgrade and Connection over HTTP/1.1, and a page's CSP must allow the WebSocket."

/**
 * Resolves to an *obstacle*, which is a reason code with a message for the user, and never rejects.
 * `relay` is the relay's URL, and ends with a slash. `diagnoseDial` asks the platform whether it
 * knows why the dial has failed. If the platform knows, its message is used instead of this file's
 * general ones.
 */
export async function diagnose(
  relay: string,
  clock: Clock,
  stopped: AbortSignal,
  diagnoseDial: (error: unknown) => Promise<Obstacle | undefined>
): Promise<Obstacle> {
  const url = new URL('health', relay)
  const timeout = new AbortController()
  const cancelTimeout = clock.schedule(timeoutMs, () => timeout.abort())
  try {
    const signal = AbortSignal.any([stopped, timeout.signal])
    const response = await fetch(url, { cache: 'no-store', redirect: 'manual', signal })
    const obstacle = obstacleOf(relay, response.status, await boundedText(response))
    if (obstacle.reason !== 'no-upgrade') return obstacle
    // The health request has worked, but a browser may allow HTTP requests and still block the
    // WebSocket. So the platform is asked here too, with `undefined` because there is no error to
    // show it.
    return { ...obstacle, message: (await diagnoseDial(undefined))?.message ?? obstacle.message }
  } catch (error) {
    return (await diagnoseDial(error)) ?? unreadList(unanswered(new URL(relay), error))
  } finally {
    cancelTimeout()
  }
}

function obstacleOf(relay: string, status: number, body: string): Obstacle {
  if (status >= 500)
    return {
      reason: 'no-answer',
      message: `${relay} answers with status ${status}. Check that the relay runs behind its proxy.`
    }
  return isRelayHealth(body)
    ? {
        reason: 'no-upgrade',
        message: `The relay runs, but no WebSocket opens. ${unknownCauseText}`
      }
    : {
        reason: 'wrong-path',
        message: `A server answers at ${relay}, but no relay. Check the URL. ${upgradeAdvice}`
      }
}

function isRelayHealth(body: string): boolean {
  try {
    return (JSON.parse(body) as { readonly service?: unknown }).service === relayService
  } catch {
    return false
  }
}
