/**
 * Measures false suspicions while tabs are frozen, throttled or on slow links. Runs under virtual
 * time, with reads through all peers.
 *
 * It counts overdue replies, each of which would be a suspicion without a second check, and the
 * suspicions that remain after a ping.
 */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { prng } from '../../../src/dynamo/core/prng.ts'
import { Cluster } from '../../../src/simulation/cluster/cluster.ts'

export interface SuspicionOptions {
  readonly seed: number | string
  readonly peers: number
  readonly minutes: number
}

export interface Suspicions {
  /** Of peers that ran and could be reached. */
  readonly false: { readonly overdue: number; readonly suspected: number }
  /** Of peers that were frozen. */
  readonly true: { readonly overdue: number; readonly suspected: number }
}

/** Time after a pause in which a reply may still be late because of it. */
const aftermathMs = 3000

export async function countSuspicions({
  seed,
  peers,
  minutes
}: SuspicionOptions): Promise<Suspicions> {
  const random = prng(`suspicions ${seed}`)
  const cluster = new Cluster({ seed, peers, partitions: 256, trace: false })
  await cluster.comeUp()
  const pausedUntilMs = new Map<PeerId, number>()
  const counts = { false: { overdue: 0, suspected: 0 }, true: { overdue: 0, suspected: 0 } }
  const count = (about: PeerId, what: 'overdue' | 'suspected'): void => {
    const isAway =
      (pausedUntilMs.get(about) ?? Number.NEGATIVE_INFINITY) + aftermathMs > cluster.time.nowMs
    counts[isAway ? 'true' : 'false'][what] += 1
  }
  cluster.observer = {
    reported: (_peer, event) => {
      if (event.type === 'reply-overdue') count(event.peer, 'overdue')
      else if (event.type === 'reachability' && !event.reachable) count(event.peer, 'suspected')
    }
  }
  // A quarter of the peers are tabs in the background, and another quarter on home links.
  for (const [index, peer] of cluster.peers.entries()) {
    if (index % 4 === 1) cluster.peer(peer).timerGrainMs = index % 8 === 1 ? 1000 : 60_000
    if (index % 4 === 2)
      cluster.network.lines.set(peer, { bytesPerMs: 125, distanceMs: 50 + random.below(700) })
  }
  const tabs = cluster.peers.filter((_peer, index) => index % 4 === 1)
  for (let second = 0; second < minutes * 60; second++) {
    for (const peer of cluster.peers)
      cluster.startGet(peer, `key-${random.below(1000)}`, { quorum: 2 }, () => undefined)
    const tab = tabs[random.below(tabs.length)]
    if (second % 5 === 0 && tab !== undefined && !cluster.peer(tab).isPaused) {
      const forMs = 1000 + random.below(30_000)
      pausedUntilMs.set(tab, cluster.time.nowMs + forMs)
      cluster.peer(tab).pause(forMs)
    }
    await cluster.run(1000)
  }
  return counts
}
