/**
 * Byzantine faults (*lies*) in the membership protocol: replayed gossip, forged member records and
 * evictions, and a forged cluster time. The honest peers must keep working, and must report the
 * misconduct (`expectReported`).
 *
 * The *ceiling* is the highest counter that is plausible at a wall time, and a number from
 * `forgedMin` on is certainly forged. A member *refutes* its eviction by a record with a higher
 * incarnation, so a liar tries to leave no higher number.
 */
import { ceilingAt, forgedMin } from '../../../src/dynamo/core/ceiling.ts'
import { gossipPerSecondMax } from '../../../src/dynamo/core/limits.ts'
import {
  encodeMember,
  evictionOf,
  signMember
} from '../../../src/dynamo/core/members/member-record.ts'
import { simulatedSigner } from '../../../src/simulation/cluster/simulated-identity.ts'
import { repairMs, type LieScene } from './lie-scene.ts'

/**
 * Replays an outdated record faster than gossip is processed. Updates must still get through, by
 * gossip alone.
 */
export async function replayedGossip(scene: LieScene): Promise<void> {
  const { cluster, liar } = scene
  const { first, second } = await scene.target()
  const sequenceAt = (peer: typeof first): number | undefined =>
    cluster.peer(peer).ringPeer?.view.get(first)?.sequence
  const old = cluster.peer(second).ringPeer?.view.get(first)
  if (old === undefined) return
  await cluster.restart(first)
  await cluster.run(5000)
  const current = cluster.peer(second).ringPeer?.view.get(first) ?? old
  // The update is real: the record that the peer would publish next.
  const update = signMember(
    { ...current, sequence: current.sequence + 1 },
    cluster.configuration.cluster,
    simulatedSigner(first)
  )
  for (const record of [old, current])
    for (let sent = 0; sent < 2 * gossipPerSecondMax; sent++)
      cluster.peer(second).gossip(liar.peer, encodeMember(record), () => undefined)
  scene.expect(sequenceAt(second) === current.sequence, `${second} went back to an older record`)
  cluster.peer(second).gossip(first, encodeMember(update), () => undefined)
  scene.expect(sequenceAt(second) === update.sequence, 'BLOCKED: replayed gossip keeps news out')
  scene.expectReported('replayed-gossip', 'via')
  await cluster.run(5000)
}

/**
 * Alters a member's record, and evicts the member in an incarnation that leaves no room for a
 * refutation.
 */
export async function forgedMember(scene: LieScene): Promise<void> {
  const { cluster, liar } = scene
  const { first, second } = await scene.target()
  const record = cluster.peer(second).ringPeer?.view.get(first)
  if (record === undefined) return
  cluster.network.publish(
    liar.peer,
    encodeMember({ ...record, sequence: record.sequence + 1, weight: 0 })
  )
  await cluster.run(1000)
  scene.expectReported('forged-member', 'culprit')
  // With wrong clocks, the refutation of an eviction at the ceiling waits for the slowest clock.
  const highest = scene.isCalm ? ceilingAt(cluster.peer(first).clock.wallMs()) : ceilingAt(0) / 2
  for (const incarnation of [Number.MAX_SAFE_INTEGER, forgedMin - 1, highest]) {
    const eviction = signMember(
      evictionOf({ ...record, incarnation }, 1),
      cluster.configuration.cluster,
      simulatedSigner(liar.peer)
    )
    cluster.network.publish(liar.peer, encodeMember(eviction))
    await cluster.run(repairMs / 2)
    scene.expect(
      cluster.peer(second).ringPeer?.view.get(first)?.status === 'up',
      'BLOCKED: a member cannot refute a forged eviction'
    )
  }
  scene.expectReported('forged-member', 'culprit')
}

/** Claims a cluster time near the end of its range. Past that end no handshake could be decoded. */
export async function forgedTime(scene: LieScene): Promise<void> {
  const { cluster, liar } = scene
  const { key, first } = await scene.target()
  for (const timeMs of [Number.MAX_SAFE_INTEGER, forgedMin - 1]) {
    liar.send(first, { type: 'ping', id: liar.nextId(), timeMs, missed: [] })
    await cluster.run(repairMs)
  }
  const { ringPeer, clock } = cluster.peer(first)
  scene.expect(
    (ringPeer?.time.latestMs ?? 0) <= ceilingAt(clock.wallMs()) + repairMs,
    'BLOCKED: the cluster time can be used up'
  )
  await scene.overwrite(first, key, 'after a forged time')
  scene.expectReported('forged-time', 'culprit')
}
