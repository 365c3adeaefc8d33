/** Simulated browsers with full replication, whose pages are open only for a visit. */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Peer } from '../../../src/entry/public.ts'
import { Cluster, type ClusterOptions } from '../../../src/simulation/cluster/cluster.ts'
import type { PeerProfile } from '../../../src/simulation/cluster/peer-dependencies.ts'

export const dayMs = 86_400_000

export class VisitingGroup {
  readonly cluster: Cluster
  /** How long the pages are open before the call, and again after it. */
  stayMs = 500
  /** The time from one visit to the next. */
  pauseMs = dayMs / 4

  constructor(options: ClusterOptions = {}) {
    this.cluster = new Cluster({ peers: 0, replicas: 'all', trace: false, ...options })
  }

  /** A browser that has the link, and has not opened it yet. */
  invite(profile: PeerProfile = {}): PeerId {
    const friend = this.cluster.add({ durable: false, isEntrance: false, ...profile })
    this.cluster.crash(friend)
    return friend
  }

  /** The friends are online together, and the first one makes the call. Their tabs say no goodbye. */
  async visit<Answer>(
    friends: readonly [PeerId, ...PeerId[]],
    call: (peer: Peer) => Promise<Answer>,
    stayMs = this.stayMs
  ): Promise<Answer> {
    const { cluster } = this
    for (const friend of friends) cluster.start(friend)
    cluster.network.introduce(friends)
    await cluster.run(stayMs)
    const answer = await cluster.ask(friends[0], call)
    await cluster.run(stayMs)
    for (const friend of friends) cluster.crash(friend)
    await cluster.run(this.pauseMs)
    return answer
  }

  /** A visit of twenty seconds without a call. */
  meet(...friends: [PeerId, ...PeerId[]]): Promise<void> {
    return this.visit(friends, async () => undefined, 10_000)
  }
}

export function threeFriends(options?: ClusterOptions) {
  const group = new VisitingGroup(options)
  const [ada, ben, cy] = [group.invite(), group.invite(), group.invite()]
  return { group, cluster: group.cluster, ada, ben, cy }
}
