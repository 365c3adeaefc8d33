/**
 * The faults of simulated disks: slow, failing and full disks, data loss, rollback, torn writes and
 * bit flips. `faults.ts` calls each when its time in the schedule has come.
 *
 * A fault gets the `scene`, which has the cluster and the fault's own random generator. It returns
 * its description for the trace, or `undefined` if it is not possible now. `undoLater` schedules
 * the end of a fault, and returns its duration as a text. All faults that destroy data hit the same
 * peer of a run, its *victim*, so that a write with two copies always keeps one.
 */
import { OpenLoad } from './open-load.ts'
import {
  drawRunning,
  shuffled,
  startAgain,
  undoLater,
  type FaultAction,
  type FaultScene
} from './fault-kinds.ts'
import type { SimulatedPeer } from '../cluster/simulated-peer.ts'
import type { StorageSnapshot } from '../cluster/simulated-storage.ts'
import { keyText } from '../cluster/trace.ts'

export const slowDisk: FaultAction = scene =>
  onDisk(scene, ({ storage }) => {
    storage.slowness = 10 + scene.random.below(200)
    const duration = undoLater(scene, () => {
      storage.slowness = 1
    })
    return `${storage.slowness} times ${duration}`
  })

/**
 * An overload. The disks of all servers get slow, while callers on those servers put two to five
 * times as many values as the disks can store.
 */
export const burst: FaultAction = ({ cluster, random }) => {
  const servers = cluster.running().filter(({ parts }) => parts.profile.durable !== false)
  if (servers.length === 0 || servers.some(({ storage }) => storage.bytesPerMs < Infinity))
    return undefined
  const [valueBytes, diskPerSecond] = [1000, 3]
  const load = 2 + random.below(4)
  const forMs = 3000 + random.below(7000)
  for (const { storage } of servers) {
    storage.bytesPerMs = (diskPerSecond * valueBytes) / 1000
    cluster.time.after(forMs, () => (storage.bytesPerMs = Infinity))
  }
  const callers = servers.map(({ peer }) => peer)
  const puts = new OpenLoad(cluster, `burst ${random.uint32()}`, callers, valueBytes)
  // The capacity is estimated for three copies of each value: that of one disk for every three
  // servers.
  puts.offer(load * diskPerSecond * Math.max(servers.length / 3, 1), forMs)
  return `${load} times the capacity for ${forMs} ms`
}

export const diskErrorOnce: FaultAction = scene =>
  onDisk(scene, ({ storage }) => {
    storage.failuresLeft = Math.max(storage.failuresLeft, 1)
    return ''
  })

export const diskErrorLasting: FaultAction = scene =>
  onDisk(scene, ({ storage }) => {
    storage.failuresLeft = Number.POSITIVE_INFINITY
    return undoLater(scene, () => {
      storage.failuresLeft = 0
    })
  })

/** Fills one disk, or all of them at once, so that a write has nowhere to go. */
export const diskFull: FaultAction = scene => {
  const one = drawRunning(scene)
  const drawn = one === undefined ? [] : [one]
  const full = scene.random.below(4) === 0 ? scene.cluster.running() : drawn
  if (full.length === 0) return undefined
  for (const { storage } of full) storage.isFull = true
  const duration = undoLater(scene, () => {
    for (const { storage } of full) storage.isFull = false
  })
  return `${full.map(({ peer }) => peer).join()} ${duration}`
}

/** Wipes a disk. The peer later starts again under the same peer id, with no rows. */
export const diskLoss: FaultAction = scene =>
  onVictim(scene, peer => {
    peer.crash()
    peer.storage.wipe()
    return undoLater(scene, () => startAgain(scene.cluster, peer.peer))
  })

/**
 * The disk is taken away from under the running peer. In half of the cases its rows are lost, as
 * when site data is cleared or a folder is deleted. Otherwise it comes back with its rows, as an
 * unmounted disk does.
 */
export const diskGone: FaultAction = scene =>
  onVictim(scene, ({ storage }) => {
    const isKept = scene.random.below(2) === 0
    storage.unplug(isKept)
    return `${isKept ? 'with its rows' : 'for good'} ${undoLater(scene, () => storage.plugIn())}`
  })

/** The disk goes back to what it was a while ago, as when a backup is restored. */
export const diskRollback: FaultAction = scene =>
  onVictim(scene, peer => {
    // A folder can be rolled back, but a browser's database cannot.
    if (!peer.mayRollBack) return undefined
    const before = peer.storage.snapshot()
    const isStopped = scene.random.below(2) === 0
    return undoLater(scene, () => {
      if (scene.isOver() || scene.cluster.departed.has(peer.peer)) return
      // The peer stops gracefully or crashes, and then gets its old disk. During a graceful stop,
      // another fault may have crashed and restarted it. A running peer is not rolled back.
      if (isStopped)
        void peer.stop().then(() => (peer.isRunning ? undefined : rollBack(scene, peer, before)))
      else {
        peer.crash()
        rollBack(scene, peer, before)
      }
    })
  })

function rollBack({ cluster }: FaultScene, peer: SimulatedPeer, before: StorageSnapshot): void {
  peer.storage.restore(before)
  startAgain(cluster, peer.peer)
}

/** The power goes in the middle of a write, whose rows cannot be read afterwards. */
export const tornWrite: FaultAction = scene =>
  onVictim(scene, peer => {
    peer.crash('torn')
    return undoLater(scene, () => startAgain(scene.cluster, peer.peer))
  })

/** Flips single bits. Each kind of row is equally likely, however few rows it has. */
export const bitFlip: FaultAction = scene =>
  onVictim(scene, ({ storage }) => {
    const all = shuffled(scene.random, storage.rows(new Uint8Array(0)))
    // The first byte of a row's key says its kind.
    const oneOfEach = [...new Map(all.map(row => [row.key[0], row])).values()]
    const rows = shuffled(scene.random, oneOfEach).slice(0, 1 + scene.random.below(3))
    for (const { key } of rows) storage.flip(key)
    return rows.length === 0 ? undefined : `in ${rows.map(({ key }) => keyText(key)).join(', ')}`
  })

/** Ends every fault of a disk. */
export function healDisk({ storage }: SimulatedPeer): void {
  storage.slowness = 1
  storage.bytesPerMs = Infinity
  storage.failuresLeft = 0
  storage.isFull = false
  storage.plugIn()
}

/** Injects a fault at a random running peer, and returns its description. */
function onDisk(scene: FaultScene, act: (peer: SimulatedPeer) => string): string | undefined {
  const peer = drawRunning(scene)
  return peer === undefined ? undefined : `${peer.peer} ${act(peer)}`
}

/** Injects a fault that destroys data. All such faults of a run hit one peer, the *victim*. */
function onVictim(
  scene: FaultScene,
  act: (peer: SimulatedPeer) => string | undefined
): string | undefined {
  const peer = scene.victim()
  const what = peer?.isRunning === true ? act(peer) : undefined
  return what === undefined ? undefined : `${peer?.peer} ${what}`
}
