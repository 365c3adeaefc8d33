/**
 * The steps of a story. Each overlaps a fault with another event, then waits, often too briefly for
 * the cluster to recover before the next step.
 */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Callers } from './callers.ts'
import type { Scene } from './scene.ts'

export type Step = (scene: Scene, callers: Callers) => Promise<void>

const outage: Step = async scene => {
  const forMs = scene.drawOutageMs()
  scene.takeAway(scene.anyMember(), forMs)
  if (scene.isOneIn(2)) await scene.cluster.run(forMs)
  else await scene.runUpTo(20_000)
}

/** The ring changes, and while copies move somebody is away: often the one that joins or leaves. */
const outageInAChange: Step = async scene => {
  const moving = scene.isOneIn(2) ? scene.join() : scene.leave()
  await scene.runUpTo(3000)
  scene.takeAway(moving === undefined || scene.isOneIn(2) ? scene.anyMember() : moving)
  await scene.runUpTo(20_000)
}

/** Two join, one leaves, and a disk is lost before any of it has ended. */
const lostDiskInAChange: Step = async scene => {
  scene.join()
  scene.join()
  await scene.runUpTo(2000)
  scene.leave()
  await scene.runUpTo(2000)
  scene.loseDisk()
  await scene.runUpTo(30_000)
}

/**
 * Three groups that cannot reach each other: two meet first, the third later. Some are away again
 * before they have handed off their writes.
 */
const partition: Step = async scene => {
  const { cluster } = scene
  const groups: readonly [PeerId[], PeerId[], PeerId[]] = [[], [], []]
  for (const peer of scene.members()) groups[scene.random.below(3)]?.push(peer)
  scene.writes.disturbed()
  cluster.partition(...groups)
  scene.tell(`partition: ${groups.map(group => group.join(' ') || 'nobody').join(' | ')}`)
  if (scene.isOneIn(3)) scene.leave()
  if (scene.isOneIn(3)) scene.join()
  if (scene.isOneIn(3)) scene.loseDisk()
  await cluster.run(scene.drawOutageMs())
  const [first, second, third] = groups
  for (const one of first)
    for (const other of second) {
      cluster.network.unblock(one, other)
      cluster.network.unblock(other, one)
    }
  scene.tell('the first two groups meet')
  await cluster.run(scene.drawOutageMs())
  cluster.heal()
  scene.tell('all meet')
  if (scene.isOneIn(3)) {
    await scene.meetBriefly()
    const forMs = scene.drawLongOutageMs()
    for (const peer of third) scene.takeAway(peer, forMs)
  }
  await scene.runUpTo(20_000)
}

/**
 * A new peer starts isolated and accepts writes. It meets the others briefly, then is away again.
 */
const loneNewcomer: Step = async scene => {
  const peer = scene.isOneIn(2) ? scene.join() : (scene.loseDisk(0) ?? scene.join())
  const aloneMs = scene.drawOutageMs()
  scene.cutOff(peer, aloneMs)
  scene.tell(`${peer} reaches nobody`)
  await scene.cluster.run(aloneMs)
  scene.tell(`${peer} meets the others`)
  await scene.meetBriefly()
  scene.takeAway(peer, scene.drawLongOutageMs())
  await scene.runUpTo(20_000)
}

const lostDisk: Step = async scene => {
  scene.loseDisk()
  await scene.runUpTo(20_000)
}

const change: Step = async scene => {
  scene.leave()
  if (scene.isOneIn(2)) scene.join()
  await scene.runUpTo(60_000)
}

/** An operator gives a peer another weight or zone, or makes a durable peer non-durable. */
const otherProfile: Step = async scene => {
  const { cluster, setting, random } = scene
  const peer = scene.anyMember()
  scene.writes.disturbed()
  await cluster.stop(peer)
  const profile = setting.changedProfile(random)
  const { durable = true, weight = 1, zone = 'no zone' } = profile
  cluster.peer(peer).parts.profile = profile
  cluster.start(peer)
  scene.tell(`${peer} restarts as a ${durable ? 'server' : 'tab'} of weight ${weight} in ${zone}`)
  await scene.runUpTo(20_000)
}

/** Evicts a peer that is only temporarily away. */
const eviction: Step = async scene => {
  const { cluster } = scene
  const peer = scene.members().find(member => !cluster.peer(member).isRunning) ?? scene.anyMember()
  if (cluster.peer(peer).isRunning) scene.takeAway(peer)
  await cluster.run(3000)
  const by = scene.anyoneBut(peer)
  if (by !== undefined) {
    scene.tell(`${by} evicts ${peer}`)
    scene.writes.disturbed()
    cluster.peer(by).evict(peer)
  }
  await scene.runUpTo(40_000)
}

/**
 * One peer is away, so others stand in for it. Then a second goes with its hints, or the two stay
 * in touch with each other. Both are evicted, the writes are deleted, and the tombstones are reaped
 * before the two are back.
 */
export const deletesWithoutThem: Step = async (scene, callers) => {
  const { cluster } = scene
  const awayMs = scene.drawReapingOutageMs()
  const first = scene.anyMember()
  const second = scene.anyoneBut(first) ?? first
  const others = (): readonly PeerId[] =>
    scene.members().filter(peer => peer !== first && peer !== second)
  const writeSome = async (): Promise<readonly string[]> => {
    const keys = Array.from({ length: 4 }, () => callers.writeQuietKey())
    await scene.runUpTo(5000)
    return keys
  }
  const keys = [...(await writeSome())]
  const areTogether = scene.isOneIn(3)
  if (!areTogether) scene.takeAway(first, awayMs)
  keys.push(...(await writeSome()))
  if (areTogether) scene.cutOffTogether([first, second], awayMs)
  else scene.takeAway(second, awayMs)
  await cluster.run(6000)
  const deleter = others().find(
    peer => cluster.peer(peer).ringPeer?.status === 'up' && !cluster.peer(peer).isPaused
  )
  if (deleter === undefined) return
  scene.tell(`${deleter} evicts ${first} and ${second}, and deletes ${keys.length} keys`)
  for (const peer of [first, second]) cluster.peer(deleter).evict(peer)
  await cluster.run(5000)
  for (const key of keys) callers.delete(deleter, key)
  await cluster.run(awayMs / 2)
  if (scene.isOneIn(2)) scene.join()
  if (scene.isOneIn(2)) scene.leave()
  await cluster.run(awayMs / 2)
}

const rest: Step = async scene => {
  await scene.rest()
  await scene.runUpTo(20_000)
}

/** The more often a step is here, the more often it happens. */
export const steps: readonly Step[] = [
  outage,
  outage,
  outageInAChange,
  outageInAChange,
  lostDiskInAChange,
  partition,
  partition,
  loneNewcomer,
  lostDisk,
  change,
  otherProfile,
  eviction,
  deletesWithoutThem,
  rest,
  rest
]
