/**
 * Pauses storage work while new connections wait to be accepted. Node.js accepts one connection in
 * each iteration (*round*) of its event loop. Say that a thousand tabs reconnect after a deploy,
 * while the server's startup work makes a round take 80 ms. The connection of a health check would
 * then wait in the backlog for ten seconds or more. The startup work runs on the results of the
 * storage's scans and commits, so pausing those keeps the rounds short.
 *
 * A process has one loop, so all its storages share this state.
 *
 * An app's server turns the pauses on while it starts, with `giveWayToConnections`.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setImmediate } from 'node:timers'

/** The diagnostics channel on which Node.js reports each accepted connection. */
const acceptChannel = 'net.server.socket'
/**
 * The longest single pause, and the longest total. Requests that need the storage wait too, and if
 * they timed out, their retries would bring ever more connections. So the total is shorter than a
 * request's timeout.
 */
const pauseMsMax = { one: 500, all: 3000 } as const

/** True from a new connection until a round has accepted none. */
let mayHaveBacklog = false
let hasAcceptedInRound = false
/** What is left of the longest total of pauses. */
let budgetMs = 0
let pause: (PromiseWithResolvers<void> & { readonly sinceMs: number }) | undefined

/** Makes all storages pause for waiting connections, until the returned function is called. */
export function giveWayToConnections(): () => void {
  const onConnection = (): void => {
    if (!mayHaveBacklog) setImmediate(endRound)
    hasAcceptedInRound = true
    mayHaveBacklog = true
  }
  budgetMs = pauseMsMax.all
  subscribe(acceptChannel, onConnection)
  return () => void unsubscribe(acceptChannel, onConnection)
}

/**
 * Resolves when the waiting connections are accepted, or returns `undefined` if none wait. A scan
 * awaits this for each page, and a commit before it begins.
 */
export function afterWaitingConnections(): Promise<void> | undefined {
  if (!mayHaveBacklog || budgetMs <= 0) return undefined
  pause ??= { ...Promise.withResolvers<void>(), sinceMs: performance.now() }
  return pause.promise
}

/** Runs after each round. It ends the pause once the backlog is gone, or the time is used up. */
function endRound(): void {
  mayHaveBacklog = hasAcceptedInRound
  hasAcceptedInRound = false
  if (mayHaveBacklog) setImmediate(endRound)
  if (pause === undefined) return
  const pausedMs = performance.now() - pause.sinceMs
  if (mayHaveBacklog && pausedMs < Math.min(pauseMsMax.one, budgetMs)) return
  budgetMs -= pausedMs
  pause.resolve()
  pause = undefined
}
