/**
 * Lets the storage yield to the event loop while new connections wait. Node.js accepts one in each
 * round of its loop. After a deploy a thousand tabs connect, and the start's own work makes a round
 * take 80 ms. A health check would then wait behind them for ten seconds. That work moves on by
 * scans and commits, so without those the rounds are short.
 *
 * A process has one loop, so all its storages share this state.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setImmediate } from 'node:timers'

const accepted = 'net.server.socket'
/**
 * Requests that need the storage wait too. If those timed out, their repeats would bring ever more
 * connections. So all delays of one start together are shorter than a request's timeout.
 */
const holdMsMax = { one: 500, all: 3000 } as const

/** True from a new connection until a round has had none. A lone one costs an empty round. */
let mayMoreWait = false
let hasAccepted = false
let leftMs = 0
let hold: (PromiseWithResolvers<void> & { readonly sinceMs: number }) | undefined

/** The storages yield until the returned function is called. */
export function giveWayToConnections(): () => void {
  const onConnection = (): void => {
    if (!mayMoreWait) setImmediate(endRound)
    hasAccepted = true
    mayMoreWait = true
  }
  leftMs = holdMsMax.all
  subscribe(accepted, onConnection)
  return () => void unsubscribe(accepted, onConnection)
}

/**
 * A scan awaits this for each page, and a commit before it begins.
 * `undefined` if no connections wait.
 */
export function afterWaitingConnections(): Promise<void> | undefined {
  if (!mayMoreWait || leftMs <= 0) return undefined
  hold ??= { ...Promise.withResolvers<void>(), sinceMs: performance.now() }
  return hold.promise
}

function endRound(): void {
  mayMoreWait = hasAccepted
  hasAccepted = false
  if (mayMoreWait) setImmediate(endRound)
  if (hold === undefined) return
  const heldMs = performance.now() - hold.sinceMs
  if (mayMoreWait && heldMs < Math.min(holdMsMax.one, leftMs)) return
  leftMs -= heldMs
  hold.resolve()
  hold = undefined
}
