/**
 * Byzantine faults (*lies*) that exhaust resources: the lying member sends more hints, siblings and
 * keys than a peer may hold. Honest writes must still be accepted.
 *
 * `scene.target()` picks a key whose owners are the liar and the honest `first` and `second`. The
 * `outsider` owns none of it. `expectReported` checks that a peer has reported the liar.
 */
import { heldSiblingsMax } from '../../../src/dynamo/core/limits.ts'
import { repairMs, smallLimits, type LieScene } from './lie-scene.ts'

/** Sends a fallback more hints for an isolated owner than it may keep for one peer. */
export async function hintFlood(scene: LieScene): Promise<void> {
  const { cluster, liar, random } = scene
  const { key, first, second, outsider } = await scene.target()
  const value = 'h'.repeat(4000)
  const count = Math.ceil((1.2 * smallLimits.hintBytesMax) / value.length)
  const keys = Array.from({ length: 10 + random.below(20) }, () =>
    scene.freshKey([second], outsider)
  )
  cluster.network.isolate(second)
  await cluster.run(5000)
  for (let sent = 0; sent < count; sent++)
    liar.replicate(outsider, keys[sent % keys.length] ?? key, liar.record(1, value), [second])
  await cluster.run(1000)
  const bytes = cluster.peer(outsider).ringPeer?.member?.hints.targets.get(second)?.bytes ?? 0
  scene.expect(
    bytes <= smallLimits.hintBytesMax,
    `${outsider} keeps more than ${smallLimits.hintBytesMax} bytes of hints for a peer`
  )
  const { hinted } = await cluster.put(first, key, value, { quorum: 3 })
  scene.expect(
    hinted.includes(outsider),
    'BLOCKED: after a flood of hints, the fallback takes no honest write'
  )
  scene.expectReported('hint-flood', 'via')
  cluster.network.reconnect(second)
  await cluster.run(repairMs)
}

/**
 * Sends each honest owner different siblings of one key, first in large records and then one by
 * one. Then it answers a read with more siblings than a reply may have.
 */
export async function siblingFlood(scene: LieScene): Promise<void> {
  const { cluster, liar } = scene
  const { key, first, second, outsider } = await scene.target()
  for (const owner of [first, second]) {
    for (const share of [0.92, 0.2]) {
      liar.handOff(owner, key, liar.record(Math.floor(smallLimits.heldSiblingsMax * share)))
      await cluster.run(100)
    }
    for (let sent = 0; sent < smallLimits.heldSiblingsMax / 12; sent++)
      liar.replicate(owner, key, liar.record())
  }
  await cluster.run(100)
  scene.expectReported('sibling-flood', 'via')
  const record = liar.record(heldSiblingsMax + 1)
  liar.alters = message => (message.type === 'fetched' ? { ...message, record } : undefined)
  await scene.overwrite(outsider, key, 'after a flood of siblings')
  scene.expectReported('sibling-flood', 'culprit')
}

/** Sends each honest owner different keys, more than it may hold. They then replicate them. */
export async function keyFlood(scene: LieScene): Promise<void> {
  const { cluster, liar, random } = scene
  const { first, second } = await scene.target()
  const fresh = (): string => scene.freshKey([first, second, liar.peer])
  const later = fresh()
  for (const owner of [first, second])
    for (let sent = 0; sent < smallLimits.keysMax * 1.2; sent++) {
      if (random.below(2) === 0) liar.handOff(owner, fresh(), liar.record())
      else liar.replicate(owner, fresh(), liar.record())
    }
  await cluster.run(repairMs)
  const { status } = await cluster.put(first, later, 'new', { sloppy: false, quorum: 3 })
  scene.expect(status === 'ok', `BLOCKED: after a flood of keys, the put of a new key is ${status}`)
  scene.expectReported('key-flood', 'via')
}
