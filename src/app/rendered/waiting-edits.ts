/**
 * The queue of edits that a user makes on a server-rendered page before its peer has loaded. It
 * does not belong to a component, because the user may go on to another screen meanwhile.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'

interface WaitingEdit {
  readonly cluster: string
  readonly make: (peer: Peer) => void
}

/**
 * The most edits that may wait. When the peer has loaded, they all become calls at once, and a peer
 * refuses calls with `ERR_OVERLOADED` if it has too many.
 */
export const waitingMax = 500

const waiting = /* @__PURE__ */ new Set<WaitingEdit>()

/** The queue is only in memory, so the browser asks the user before she leaves the page. */
const warnBeforeUnload = (event: Event): void => event.preventDefault()

/** @throws `ERR_OVERLOADED` */
export function waitForPeer(edit: WaitingEdit): void {
  if (waiting.size >= waitingMax)
    throw new StoreError(
      'ERR_OVERLOADED',
      `${waitingMax} edits wait for the page to load. Make this one again when it has loaded.`
    )
  waiting.add(edit)
  if (typeof addEventListener === 'function') addEventListener('beforeunload', warnBeforeUnload)
}

/** Makes the edits of the peer's cluster, in their order. */
export function makeWaitingEdits(peer: Peer): void {
  for (const edit of waiting) {
    if (edit.cluster !== peer.cluster) continue
    waiting.delete(edit)
    edit.make(peer)
  }
  if (waiting.size === 0 && typeof removeEventListener === 'function')
    removeEventListener('beforeunload', warnBeforeUnload)
}
