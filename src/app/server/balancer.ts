/** Connection draining and keep-alive behind a load balancer, so that no visitor gets a 502. */
import type { Server } from 'node:http'

/** The shortest time for which a machine goes on serving requests after it is told to stop. */
export const drainMsMin = 3000
/**
 * How long a machine goes on serving if its balancer makes health checks. Even at its fastest
 * setting, Amazon's balancer routes to a machine until two checks have failed, which are five
 * seconds apart.
 */
const drainMsWithHealthChecks = 12_000
/** If no health check has come for this long, the balancer is assumed to make none. */
const healthCheckIntervalMsMax = 60_000
/** Amazon's balancer keeps an idle connection for a minute, and Google's for ten. */
const keepAliveMs = 620_000
const nodejsDefaultKeepAliveMs = 5000

/** How long a machine serves after its readiness check has begun to fail. */
export const drainMsOf = (sinceLastCheckMs: number): number =>
  sinceLastCheckMs < healthCheckIntervalMsMax ? drainMsWithHealthChecks : drainMsMin

/**
 * Makes the server keep idle connections for longer than a balancer does. If the server closed an
 * idle connection first, the balancer might just have sent a request into it. A `keepAliveTimeout`
 * that the app has set is left alone. Returns a function that undoes the change.
 */
export function extendKeepAlive(server: Server): () => void {
  if (server.keepAliveTimeout !== nodejsDefaultKeepAliveMs) return () => {}
  server.keepAliveTimeout = keepAliveMs
  return () => void (server.keepAliveTimeout = nodejsDefaultKeepAliveMs)
}
