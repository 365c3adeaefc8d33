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
