/** Connection draining and keep-alive behind a load balancer, so that no visitor gets a 502. */
import type { Server } from 'node:http'

/** A machine that stops serves at least so long, also behind a balancer without health checks. */
export const drainMsMin = 3000
/**
 * Amazon's balancer stops routing to a machine after two failed checks at best, which are five
 * seconds apart.
 */
const checkedDrainMs = 12_000
const checksApartMsMax = 60_000
/** Amazon's balancer keeps an idle connection for a minute, and Google's for ten. */
const keepAliveMs = 620_000
const keepAliveMsOfNode = 5000

/** How long a machine serves after its readiness check has begun to fail. */
export const drainMsOf = (sinceLastCheckMs: number): number =>
  sinceLastCheckMs < checksApartMsMax ? checkedDrainMs : drainMsMin

/**
 * If the server closed an idle connection first, the balancer might just have sent a request into
 * it. A time that the app has chosen stays. Returns a function that undoes the change.
 */
export function extendKeepAlive(server: Server): () => void {
  if (server.keepAliveTimeout !== keepAliveMsOfNode) return () => {}
  server.keepAliveTimeout = keepAliveMs
  return () => void (server.keepAliveTimeout = keepAliveMsOfNode)
}
