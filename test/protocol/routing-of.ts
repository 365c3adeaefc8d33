/** A peer's view of a static ring in which all members are reachable. */
import type { PeerId } from '../../src/core/identifiers.ts'
import type { Ring } from '../../src/core/ring/ring.ts'
import type { Routing } from '../../src/protocol/partition/routing.ts'

export function routingOf(self: PeerId, ring: Ring, isReachable: Routing['isReachable'] = () => true): Routing {
  return {
    self,
    ring: () => ring,
    rings: () => ({ serving: ring, next: ring }),
    isReachable,
    isDurable: () => true,
    isJoining: () => false,
    isLeaving: () => false,
    isClosed: () => false
  }
}
