/**
 * Membership churn as faults: joins, leaves, long absences and peers that vanish, at any moment.
 *
 * Each fault returns its description, or `undefined` if it is not possible now. A *durable* peer
 * stands for a server, and any other for a browser tab. A *frozen* peer is paused; if it is
 * *asleep*, its monotonic clock stops too. In a *step*, a peer handles one input and carries out
 * the resulting *effects*, such as sends and disk writes.
 */
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { prefixes } from '../../dynamo/protocol/machine/storage-layout.ts'
import {
  drawDuration,
  drawRunning,
  shuffled,
  startAgain,
  undoLater,
  type FaultAction,
  type FaultScene
} from './fault-kinds.ts'
import type { PeerProfile } from '../cluster/peer-dependencies.ts'
import type { SimulatedPeer } from '../cluster/simulated-peer.ts'

/**
 * The shortest isolation in `leaveDeserted`. It is long enough for the leaving peer to lose its
 * *successors*, the members that are to take over its data, and to try to finish leaving.
 */
const desertedAtLeastMs = 5000
/**
 * How much longer than `evictAfterMs` an absence lasts at least. The other members take a while to
 * notice that they may evict the absent one.
 */
const evictionMarginMs = 60_000
/** Peers vanish only if they would be evicted within the time that a run has to settle. */
const vanishWithinMs = 100_000

export const join: FaultAction = ({ cluster, profile }) =>
  cluster.peers.length >= profile.membersMax ? undefined : cluster.add()

/** A peer joins, and while copies move somebody crashes in the middle of a step. */
export const crashAtJoin: FaultAction = scene => {
  const { cluster, random } = scene
  const joined = join(scene)
  const peer = drawRunning(scene)
  if (joined === undefined || peer === undefined) return undefined
  const afterMs = random.below(400)
  const effects = random.below(12)
  const forMs = 1 + random.below(3000)
  cluster.time.after(afterMs, () => {
    if (!scene.isOver())
      peer.crashBeforeEffect(effects, () =>
        cluster.time.after(forMs, () => startAgain(cluster, peer.peer))
      )
  })
  return `${joined}, and ${peer.peer} crashes ${afterMs} ms later`
}

export const newWeight: FaultAction = scene =>
  restartWith(scene, { weight: 1 + scene.random.below(16) })

export const newZone: FaultAction = scene =>
  restartWith(scene, { zone: `zone ${scene.random.below(3)}` })

/**
 * Restarts a server with another weight or zone. The operator does not wait for earlier changes,
 * not even for those of the same server.
 */
function restartWith(scene: FaultScene, change: PeerProfile): string | undefined {
  const server = drawRunning(scene)
  if (server === undefined || server.run?.isAskedToLeave === true) return undefined
  const { profile } = server.parts
  if (profile.durable === false || profile.weight === 0) return undefined
  server.crash()
  server.parts.profile = { ...profile, ...change }
  scene.cluster.time.after(scene.random.below(1000), () => startAgain(scene.cluster, server.peer))
  return `${server.peer} restarts with ${JSON.stringify(change)}`
}

/** A peer goes for good, while enough others stay. */
export const leave: FaultAction = scene => {
  const peer = drawLeaver(scene)
  peer?.leave()
  return peer?.peer
}

/**
 * A peer is cut off as it begins to leave. Its operator then tells this peer to evict all other
 * members, so that it seems to be the last one. It must still not finish leaving until its
 * successors are back and can take its data.
 */
export const leaveDeserted: FaultAction = scene => {
  const { cluster, random } = scene
  const owners = cluster.running().filter(isActiveOwner)
  const [peer] = shuffled(random, owners)
  if (peer === undefined || peer.isPaused) return undefined
  // This fault needs a peer that has to wait for its successors. A peer with no data, or with no
  // successor that stays, may finish leaving at once. Since it is cut off, the others would never
  // hear that it has left, and would list it until an operator evicts it.
  if (peer.storage.rows(prefixes.row).length === 0) return undefined
  if (!hasStayingSuccessor(peer, owners)) return undefined
  const durationMs = desertedAtLeastMs + drawDuration(scene)
  peer.leave()
  cutOff(cluster, peer.peer, durationMs)
  cluster.time.after(random.below(desertedAtLeastMs), () => {
    if (scene.isOver()) return
    for (const other of peer.ringPeer?.view.present ?? [])
      if (other !== peer.peer) peer.evict(other)
  })
  return `${peer.peer} for ${durationMs} ms`
}

/** True for a member that is up, and whose weight gives it a share of the ring. */
function isActiveOwner({ ringPeer }: SimulatedPeer): boolean {
  return ringPeer?.status === 'up' && (ringPeer.membership.record?.weight ?? 0) > 0
}

function drawLeaver({ cluster, random, profile }: FaultScene): SimulatedPeer | undefined {
  const up = cluster
    .running()
    .filter(({ peer }) => profile.isDevice?.(peer) !== true)
    .filter(isActiveOwner)
  const peer = up[random.below(Math.max(up.length, 1))]
  if (peer === undefined || up.length <= profile.membersMin || peer.isPaused) return undefined
  // A peer whose view has no staying member takes itself for the last one, and leaves without
  // handing off its data. If that view is stale, the data is lost to the others. The protocol does
  // not promise to prevent that, so this fault must not cause it. The peer is chosen only if it
  // knows a successor, or really is the last one.
  return up.length === 1 || hasStayingSuccessor(peer, up) ? peer : undefined
}

/**
 * True if the peer's own ring, which may be stale, has a member of `up` to hand off to. A member
 * that was asked to leave does not count. Its status is still `up` while it sends its own writes,
 * but it will go too.
 */
function hasStayingSuccessor(
  { peer, ringPeer }: SimulatedPeer,
  up: readonly SimulatedPeer[]
): boolean {
  const staying = up.filter(({ run }) => run?.isAskedToLeave === false)
  const members = ringPeer?.ring().members ?? []
  return members.some(
    ({ peerId }) => peerId !== peer && staying.some(other => other.peer === peerId)
  )
}

/** A non-durable peer disappears silently, like a closed tab, and returns after it was evicted. */
export const absence: FaultAction = ({ cluster, random, isOver }) => {
  const tabs = cluster
    .running()
    .filter(
      ({ ringPeer }) => ringPeer?.status === 'up' && !(ringPeer.membership.record?.durable ?? true)
    )
  const tab = tabs[random.below(Math.max(tabs.length, 1))]
  // Skip a lone peer: no member would evict it, and clients would mostly wait.
  if (tab === undefined || tab.isPaused || cluster.running().length === 1) return undefined
  const durationMs = cluster.evictAfterMs + evictionMarginMs + random.below(60_000)
  const isCutOff = random.below(2) === 0
  if (isCutOff) cutOff(cluster, tab.peer, durationMs)
  else {
    tab.crash()
    cluster.time.after(durationMs, () => (isOver() ? undefined : startAgain(cluster, tab.peer)))
  }
  return `${tab.peer} for ${durationMs} ms${isCutOff ? ', cut off' : ''}`
}

/**
 * Any peer is off, frozen or cut off for longer than the tombstone grace period. A frozen one may
 * find the same connections when it wakes up.
 */
export const longAbsence: FaultAction = scene => {
  const { cluster, random, profile } = scene
  const peer = drawRunning(scene)
  if (peer === undefined || peer.isPaused) return undefined
  const durationMs = profile.longAbsenceMs + random.below(profile.longAbsenceMs)
  const how =
    (['off', 'frozen', 'cut off', 'frozen and cut off', 'asleep and cut off'] as const)[
      random.below(5)
    ] ?? 'off'
  if (how.includes('frozen')) peer.pause(durationMs)
  if (how.includes('asleep')) peer.pause(durationMs, 'asleep')
  if (how.includes('cut off')) cutOff(cluster, peer.peer, durationMs)
  if (how === 'off') {
    peer.crash()
    cluster.time.after(durationMs, () => startAgain(cluster, peer.peer))
  }
  return `${peer.peer} ${how} for ${durationMs} ms`
}

/** The peer keeps running in isolation, unaware of its eviction. */
function cutOff({ network, time }: Cluster, peer: PeerId, forMs: number): void {
  network.isolate(peer)
  time.after(forMs, () => network.reconnect(peer))
}

/**
 * A peer that is not durable is gone for good, disk and all: the others have to find out, and to do
 * without it.
 */
export const vanish: FaultAction = ({ cluster, victim }) => {
  const tab = victim()
  const isTab = tab?.ringPeer?.status === 'up' && tab.ringPeer.membership.record?.durable === false
  if (tab === undefined || !isTab || tab.isPaused || cluster.evictAfterMs > vanishWithinMs)
    return undefined
  const isLastMemberUp = cluster
    .running()
    .every(({ peer, ringPeer }) => peer === tab.peer || ringPeer?.status !== 'up')
  if (isLastMemberUp) return undefined
  tab.crash()
  cluster.departed.add(tab.peer)
  cluster.vanished.add(tab.peer)
  return tab.peer
}

/** A peer with another number of partitions or owners tries to join. */
export const mixedConfiguration: FaultAction = scene => {
  const { cluster, random } = scene
  const { partitions, replicas } = cluster.configuration
  const other =
    random.below(2) === 0
      ? { partitions: partitions * 2, replicas }
      : { partitions, replicas: replicas + 1 }
  const stranger = cluster.addStranger(other)
  return (
    `${stranger.peer} with ${other.partitions} partitions, ${other.replicas} owners ` +
    undoLater(scene, () => void stranger.stop())
  )
}
