/** Ends background work together with its peer. */
import type { Live } from '../../store/support/live.ts'

/** A controller that also aborts when the peer has stopped. */
export function abortOnStop(peer: { stopped(): Live<unknown> }): AbortController {
  const controller = new AbortController()
  const unsubscribe = peer.stopped().subscribe(reason => {
    if (reason !== undefined) controller.abort()
  })
  controller.signal.addEventListener('abort', unsubscribe)
  return controller
}
