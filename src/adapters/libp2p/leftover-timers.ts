/** Two timers that libp2p and gossipsub leave running when they stop. They would keep a Node.js process alive for another second. */
import type { GossipSub } from '@libp2p/gossipsub'

export interface TimerOwners {
  readonly addressManager: { getAddresses(): unknown; readonly _updatePeerStoreAddresses?: { stop?(): void } }
}

/** The same service; stopping it also cancels its next heartbeat. */
export function withoutLastHeartbeat(gossip: GossipSub): GossipSub {
  const service = gossip as unknown as { readonly status: { readonly heartbeatTimeout?: number }; stop(): Promise<void> }
  const stop = service.stop.bind(service)
  service.stop = () => {
    clearTimeout(service.status.heartbeatTimeout)
    return stop()
  }
  return gossip
}

/** A service that ends the debounced update of the host's own addresses. Each closing listener would start it again. */
export function addressUpdateStopper({ addressManager }: TimerOwners): { start(): void; stop(): void } {
  return {
    start: () => {},
    stop: () => {
      addressManager._updatePeerStoreAddresses?.stop?.()
      Object.assign(addressManager, { _updatePeerStoreAddresses: () => {} })
    }
  }
}
