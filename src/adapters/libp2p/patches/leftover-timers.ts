/**
 * Cancels a timer that libp2p leaves running when it stops. The timer would keep a Node.js process
 * alive for another second. `last-heartbeat.ts` does the same for a timer of gossipsub.
 */
import type { Startable } from '@libp2p/interface'
import { optionalPart, optionalParts } from './private-parts.ts'

/** The part of libp2p's address manager that holds a timer. */
interface AddressUpdater {
  _updatePeerStoreAddresses: (() => void) & { stop?(): void }
}

/**
 * A libp2p service whose `stop` cancels the debounced update of the node's own addresses. It also
 * replaces the update by a no-op, because each listener that closes would schedule it again.
 */
export function addressUpdateStopper({
  addressManager
}: {
  readonly addressManager: unknown
}): Startable {
  return {
    start: () => {},
    stop: () => {
      const updater = optionalPart<AddressUpdater>(optionalParts.addressManager, addressManager)
      if (updater === undefined) return
      updater._updatePeerStoreAddresses.stop?.()
      updater._updatePeerStoreAddresses = () => {}
    }
  }
}
