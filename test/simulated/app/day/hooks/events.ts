/** The further faults of a day with a history and a hook. */
import { faults, type Fault } from '../faults.ts'

export const hookFaults = {
  'webhook down'({ scene, afterWrites }) {
    if (afterWrites === undefined) return false
    afterWrites.downUntilMs = scene.nowMs + scene.pick([500, 3000, 15_000])
    return true
  },

  /** The errand of this step has just begun, so the crash often meets its write. */
  'server killed'(world) {
    const { scene, servers } = world
    const { cluster } = scene.stage
    scene.after(scene.random.below(400), () => {
      if (scene.isEnding || servers.isChanging) return
      if (scene.hasStream) return void faults.deploy(world)
      const server = scene.pick(servers.ids)
      scene.note(server, 'is killed, and starts again')
      cluster.crash(server)
      world.ledger.crashedAtMs = scene.nowMs
      cluster.start(server)
    })
    return true
  }
} satisfies Record<string, Fault>

/** The further faults of a day with derived lists. */
export const derivedFaults = {
  'row damaged'({ scene, servers, derivedLists }) {
    const peer = servers.backEnd?.peer
    if (derivedLists === undefined || peer === undefined) return false
    scene.watch(derivedLists.damageRow(peer))
    return true
  },

  /** Both back ends run long enough to save checkpoints, and to overwrite each other's rows. */
  'rolling deploy'({ scene, servers }) {
    if (servers.isChanging) return false
    const how = scene.pick(['stop', 'kill'] as const)
    scene.note('', `a rolling deploy, which ends the old back end by a ${how}`)
    scene.watch(servers.deploy(scene.pick([3000, 8000]), how))
    return true
  }
} satisfies Record<string, Fault>
