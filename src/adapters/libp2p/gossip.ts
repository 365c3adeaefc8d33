/**
 * Gossipsub on one topic per cluster, for updates that may get lost.
 *
 * The settings matter in small clusters. By default, gossipsub lowers the score of peers that share
 * an IP address, so that nothing is delivered among 14 tabs on one laptop. It also throws if a
 * message is published while no other peer subscribes. Both defaults are turned off here.
 * Gossipsub's own signatures are off, because the content of each message is already signed by its
 * author.
 */
import { gossipsub, StrictNoSign, TopicValidatorResult, type GossipSub } from '@libp2p/gossipsub'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { gossipBytesMax, gossipLazyMin, gossipLazyShare } from '../../dynamo/core/limits.ts'
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { requiredPart } from './patches/private-parts.ts'
import { requiredMemberParts } from './patches/member-parts.ts'

type GossipFactory = ReturnType<typeof gossipsub>

/** Validates a message that `from` forwarded. */
export type GossipValidator = (from: PeerId, bytes: Uint8Array) => 'accept' | 'ignore' | 'reject'

const results = {
  accept: TopicValidatorResult.Accept,
  ignore: TopicValidatorResult.Ignore,
  reject: TopicValidatorResult.Reject
} as const

/** The topic of a cluster. It is a hash, to hide the cluster's name from relays. */
export function gossipTopic(cluster: string): string {
  return `/dynamesh/gossip/1/${toHex(sha256(encodeUtf8(cluster)).subarray(0, 16))}`
}

/**
 * The score of a peer that is not admitted yet. It is below gossipsub's threshold for sending to a
 * peer (-50), so the peer is told nothing. It is above the threshold for ignoring a peer (-80), so
 * its subscription is recorded, and counts once it is admitted.
 */
const unauthenticatedScore = -60
/**
 * The score of a client. A negative score keeps it out of gossipsub's mesh, the few neighbours to
 * which each message is forwarded. A client forwards nothing, so there it would take the place of a
 * peer that does. Clients have no need for gossip. If one subscribes all the same, this score still
 * lets it get the messages that this peer itself publishes.
 */
const clientScore = -1

/** The part of gossipsub that takes a peer's messages. */
interface RpcHandler {
  handleReceivedRpc(
    from: { toString(): string },
    rpc: Record<'subscriptions' | 'messages', readonly unknown[]>
  ): Promise<void>
}

/**
 * Creates libp2p's gossipsub service. It takes part in `topic` only, and tells nothing to peers
 * that are not admitted.
 */
export function gossipService(
  topic: string,
  isAdmitted: (peer: PeerId) => boolean,
  isClient: (peer: PeerId) => boolean,
  heartbeatMs = 1000
): GossipFactory {
  const create = gossipsub({
    allowPublishToZeroTopicPeers: true,
    ignoreDuplicatePublishError: true,
    globalSignaturePolicy: StrictNoSign,
    msgIdFn: message => sha256(message.data),
    emitSelf: false,
    fallbackToFloodsub: false,
    floodPublish: true,
    Dlazy: gossipLazyMin,
    gossipFactor: gossipLazyShare,
    doPX: false,
    heartbeatInterval: heartbeatMs,
    runOnLimitedConnection: true,
    allowedTopics: [topic],
    maxInboundDataLength: gossipBytesMax,
    scoreParams: {
      decayInterval: heartbeatMs,
      IPColocationFactorWeight: 0,
      appSpecificWeight: 1,
      appSpecificScore: peer => {
        if (isClient(peer as PeerId)) return clientScore
        return isAdmitted(peer as PeerId) ? 0 : unauthenticatedScore
      }
    }
  })
  return components => withMuteClients(create(components), isClient)
}

/**
 * Drops the messages that a client publishes, before gossipsub sees them. Its subscriptions pass.
 * Ignoring a client's messages in the validator would be too late, because gossipsub remembers each
 * message for minutes, even an ignored one. A client could then fill the memory. It could also send
 * a member's message first, so that the member's own copy would be dropped as a duplicate.
 */
function withMuteClients(service: GossipSub, isClient: (peer: PeerId) => boolean): GossipSub {
  const handler = requiredPart<RpcHandler>(requiredMemberParts.gossip, service)
  const handle = handler.handleReceivedRpc.bind(handler)
  handler.handleReceivedRpc = (from, rpc) =>
    handle(
      from,
      isClient(from.toString() as PeerId) ? { subscriptions: rpc.subscriptions, messages: [] } : rpc
    )
  return service
}

/** Subscribes to the topic, with `validator` deciding what is passed on. */
export function joinGossip(service: GossipSub, topic: string, validator: GossipValidator): void {
  service.topicValidators.set(
    topic,
    (from, message) => results[validator(from.toString() as PeerId, message.data)]
  )
  service.subscribe(topic)
}
