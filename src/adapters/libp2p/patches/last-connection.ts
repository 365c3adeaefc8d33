/**
 * Fixes a leak in Gossipsub, which opens its streams in a loop over a queue. While that loop waits,
 * its variables keep the last connection alive, even a closed one.
 */
import type { GossipSub } from '@libp2p/gossipsub'
import type { PeerId } from '@libp2p/interface'
import { optionalMemberParts } from './member-parts.ts'
import { optionalPart } from './private-parts.ts'

interface StreamQueue {
  readonly outboundInflightQueue: { push(entry: { readonly peerId: PeerId }): unknown }
}

/**
 * Gives the loop an entry without a connection, which overwrites those variables. Gossipsub then
 * skips the entry, because it names this peer itself, which is not among the connected peers.
 */
export function releaseLastConnection(gossip: GossipSub, self: PeerId): void {
  const part = optionalPart<StreamQueue>(optionalMemberParts.gossipQueue, gossip)
  part?.outboundInflightQueue.push({ peerId: self })
}
