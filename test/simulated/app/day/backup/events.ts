/** What happens to a machine with a backup stream. */
import type { Device, World } from '../device.ts'
import type { Fault } from '../faults.ts'
import { inChange } from '../teams/events.ts'
import type { Told } from './invoices.ts'

function lose({ scene, servers, site }: World): boolean {
  if (scene.isEnding || servers.isChanging || servers.machine?.isBackedUp !== true) return false
  scene.note('', 'the machine is lost')
  scene.count('stream: a machine is lost')
  site.unlistPeers(scene.nowMs - 2000)
  scene.watch(servers.loseMachine())
  return true
}

const afterNext =
  (told: Told): Fault =>
  (world, device) => {
    const { scene, servers } = world
    const { invoices } = servers
    if (invoices.onTold !== undefined) return false
    invoices.onTold = what => {
      if (what !== told) return
      invoices.onTold = undefined
      scene.after(
        scene.pick([0, 0, 200]),
        () => lose(world) && scene.count(`stream: lost after the ${told}`)
      )
    }
    const screen = scene.pick(device.runningPages)?.screen
    screen?.page.input(() => screen.run(['submit']))
    return true
  }

export const streamFaults = {
  /** The errand of this step has just begun, and has its acknowledgements by then. */
  'machine lost'(world) {
    world.scene.after(world.scene.random.below(1200), () => lose(world))
    return true
  },
  'machine lost after the next number': afterNext('number'),
  'machine lost after the next mail': afterNext('mail'),
  'machine lost after the next answer': afterNext('answer'),
  'machine lost in the next change': inChange('the machine is lost', lose),

  'bucket away'({ scene, servers: { machine, isChanging } }) {
    if (machine === undefined || isChanging || machine.bucket.isAway) return false
    scene.note('', 'the bucket is away')
    machine.bucket.isAway = true
    scene.after(500 + scene.random.below(5000), () => (machine.bucket.isAway = false))
    return true
  }
} satisfies Record<string, Fault>

/** Each day loses a machine at least once, just after its users' last work. */
export async function loseAtLast(world: World, work: (device: Device) => void): Promise<void> {
  const { scene, servers } = world
  const mayLose = (): boolean => !servers.isChanging && servers.machine?.isBackedUp === true
  if (!(await scene.pass(120_000, mayLose)))
    return scene.found('STUCK', 'the stream does not catch up')
  // Open actions hurry the pieces, and guests need time to join.
  await scene.pass(scene.pick([3000, 15_000]))
  for (let round = 0; round < 3; round++) {
    for (const device of world.devices) work(device)
    await scene.pass(100 + scene.random.below(500))
  }
  const takeNumber = async (): Promise<void> => {
    const { backEnd, invoices, isFull } = servers
    let isTaken = false
    if (backEnd === undefined || isFull) return
    scene.watch(invoices.nextNumber(backEnd).then(() => (isTaken = true)))
    await scene.pass(10_000, () => isTaken || backEnd.isOver())
  }
  // A number takes the users' work into its piece, so most days end without one.
  if (scene.oneIn(3)) await takeNumber()
  lose(world)
  await scene.pass(120_000, () => !servers.isChanging)
  await takeNumber()
}
