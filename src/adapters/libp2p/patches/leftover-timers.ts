/**
 * A timer that libp2p leaves running when it stops. It would keep a Node.js process alive for
 * another second. `last-heartbeat.ts` ends one of gossipsub.
 */
import type { Startable } from '@libp2p/interface'
import { optionalPart, optionalParts } from './private-parts.ts'

/** The part of libp2p's address manager that holds a timer. */
interface AddressUpdater {
  _updatePeerStoreAddresses: (() => void) & { stop?(): void }
}

/**
 * A service that ends the debounced update of the host's own addresses. Each closing listener would
 * start it again.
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
