/** Gossipsub leaves a timer running when it stops, which keeps a process alive for a second. */
import type { GossipSub } from '@libp2p/gossipsub'
import type { Startable } from '@libp2p/interface'
import { optionalPart } from './private-parts.ts'
import { optionalMemberParts } from './member-parts.ts'

/** The same service; stopping it also cancels its next heartbeat. */
export function withoutLastHeartbeat(gossip: GossipSub): GossipSub {
  const service = gossip as GossipSub & Startable
  const stop = service.stop.bind(service)
  service.stop = () => {
    const status = optionalPart<{ readonly status: unknown }>(
      optionalMemberParts.gossipTimers,
      gossip
    )?.status
    clearTimeout(
      optionalPart<{ readonly heartbeatTimeout: number }>(optionalMemberParts.gossipStatus, status)
        ?.heartbeatTimeout
    )
    return stop()
  }
  return gossip
}
