/**
 * The check at the end of a simulation that a converged cluster, to which nobody sends calls,
 * really is idle. It makes no repairs, moves no copies, has no work that never ends, and keeps no
 * structure above its limit. A violation would cost a real cluster traffic or memory for ever.
 *
 * A peer's `ringPeer` is its protocol state, which this check reads directly.
 */
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import {
  hintBytesPerTargetMax,
  rememberedRequestsMax,
  rowCacheMax
} from '../../dynamo/core/limits.ts'
import type { ProtocolEvent } from '../../dynamo/protocol/machine/effect.ts'
import type { RingPeer } from '../../dynamo/protocol/ring-peer.ts'
import type { Cluster } from '../cluster/cluster.ts'

/** Time for abandoned gets and puts to finish. */
const calmMs = 20_000
/**
 * The virtual time for which the cluster is observed. It covers several rounds of every periodic
 * task.
 */
const quietMs = 40_000
const lookEveryMs = 500
/** Pending events allowed per peer: timers and messages of periodic tasks. */
const eventsPerPeerMax = 500

const UNDER_WAY = ['storage', 'puts', 'calls', 'gets'] as const

/** Observes an idle cluster and returns the problems found. */
export async function quietProblems(cluster: Cluster): Promise<readonly string[]> {
  // A get does its read repair only when its last reply has come, and a slow link may still be
  // carrying that reply. So the observation begins only after the links' queues have drained.
  const queuedMs = Math.max(cluster.network.lines.emptyAtMs - cluster.time.nowMs, 0)
  await cluster.run(queuedMs + calmMs)
  const found = new Set<string>()
  const { observer } = cluster
  // Moving copies is allowed after a ring change. One can still happen now, because the simulated
  // operator evicts a lost member only some time after the faults have stopped.
  let hasRingChanged = false
  cluster.observer = {
    ...observer,
    reported: (peer, event) => {
      hasRingChanged ||= event.type === 'ring-changed'
      if (!hasRingChanged && isWork(event))
        found.add(`${peer} still works without traffic: ${event.type}`)
      observer.reported?.(peer, event)
    }
  }
  for (const problem of await sampledProblems(cluster)) found.add(problem)
  cluster.observer = observer
  return [...found]
}

function isWork(event: ProtocolEvent): boolean {
  return (
    event.type === 'difference-found' ||
    event.type === 'repair-sent' ||
    event.type === 'hint-stored' ||
    event.type === 'hint-delivered' ||
    event.type === 'key-changed'
  )
}

/**
 * Samples the idle cluster. Periodic tasks keep a peer busy now and then, so a kind of work, such
 * as one peer's gets, counts as endless only if it is under way in every sample. No sample may
 * exceed a limit.
 */
async function sampledProblems(cluster: Cluster): Promise<readonly string[]> {
  const busy = new Map<string, number>()
  const seenIdle = new Set<string>()
  const exceeded: string[] = []
  for (let ms = 0; ms < quietMs; ms += lookEveryMs) {
    await cluster.run(lookEveryMs)
    for (const [peer, ringPeer] of ringPeers(cluster)) {
      exceeded.push(...exceededLimits(peer, ringPeer))
      for (const name of UNDER_WAY) {
        const count = countUnderWay(cluster, peer, ringPeer, name)
        if (count === 0) seenIdle.add(`${peer}: ${name}`)
        busy.set(`${peer}: ${name}`, count)
      }
    }
  }
  const endless = [...busy]
    .filter(([name]) => !seenIdle.has(name))
    .map(([name, count]) => `${count} never end without traffic at ${name}`)
  const waiting = cluster.time.waiting
  const tooManyEvents =
    waiting > eventsPerPeerMax * cluster.peers.length
      ? [`${waiting} events wait in a quiet cluster`]
      : []
  return [...endless, ...tooManyEvents, ...new Set(exceeded)]
}

function countUnderWay(
  cluster: Cluster,
  peer: PeerId,
  ringPeer: RingPeer,
  kind: (typeof UNDER_WAY)[number]
): number {
  if (kind === 'storage') return cluster.peer(peer).storage.underWay
  if (kind === 'puts') return ringPeer.member?.coordinator.open.size ?? 0
  return kind === 'calls' ? ringPeer.puts.size : ringPeer.reads.byCall.size
}

function exceededLimits(peer: PeerId, ringPeer: RingPeer): readonly string[] {
  if (ringPeer.member === undefined) return []
  const remembered = ringPeer.coordinator.remembered.size
  const cached = ringPeer.replica.cached
  const found: string[] = []
  if (remembered > rememberedRequestsMax)
    found.push(`${peer} remembers more than ${rememberedRequestsMax} requests`)
  if (cached > rowCacheMax) found.push(`${peer} keeps more than ${rowCacheMax} rows in memory`)
  for (const { target, bytes } of ringPeer.hints.waiting())
    if (bytes > hintBytesPerTargetMax)
      found.push(`${peer} keeps more than ${hintBytesPerTargetMax} bytes of hints for ${target}`)
  return found
}

function ringPeers(cluster: Cluster): readonly (readonly [PeerId, RingPeer])[] {
  return cluster
    .running()
    .flatMap(({ peer, ringPeer }) => (ringPeer === undefined ? [] : [[peer, ringPeer] as const]))
}
