/** One day in the life of an app, decided by its seed. `README.md` in this folder explains it. */
import { Device, type World } from './device.ts'
import { endDay } from './ending.ts'
import { faults, type FaultName } from './faults.ts'
import { Ledger, tokensIn } from './ledger.ts'
import { inRealm, installRealms } from './realm.ts'
import { Scene } from './scene.ts'
import { Servers } from './servers.ts'
import { Site } from './site.ts'
import { errands, runErrand } from './work.ts'

const steps = 24
const users = ['ann', 'bob'] as const

export interface Day {
  readonly problems: readonly string[]
  readonly counts: Readonly<Record<string, number>>
  /** What the users did and saw, and what happened to them. */
  readonly trace: readonly string[]
}

export async function runDay(seed: number, tracesMessages = false): Promise<Day> {
  const scene = new Scene(seed, tracesMessages)
  const ledger = new Ledger(scene)
  const servers = new Servers(scene, ledger)
  const site = new Site(scene, ledger, servers)
  const removeRealms = installRealms()
  try {
    await inRealm(scene.realm, () => play({ scene, ledger, servers, site, devices: [] }))
  } catch (error) {
    scene.found('BROKE', error instanceof Error ? (error.stack ?? '') : String(error))
  } finally {
    removeRealms()
    site.remove()
  }
  return { problems: [...scene.problems.values()], counts: scene.counts, trace: scene.trace.lines }
}

async function play(world: World): Promise<void> {
  const { scene, ledger, servers, devices } = world
  scene.stage.cluster.observer = {
    threw: (peer, error) => scene.found('BROKE', `${peer}: ${String(error)}`),
    becameDurable: (peer, batch) => {
      for (const operation of servers.includes(peer) ? batch : [])
        for (const token of operation.type === 'put' ? tokensIn(operation.value) : [])
          ledger.arrived(ledger.named(token))
    }
  }
  await servers.start(scene.pick([1, 1, 1, 3]))
  devices.push(new Device(world, 'phone', 'ann', 2))
  devices.push(new Device(world, 'tablet', scene.pick(users), scene.pick([1, 1, 2])))
  if (scene.oneIn(4)) devices.push(new Device(world, 'laptop', 'bob', 1))
  for (const device of devices) device.logIn(device.owner)
  await scene.pass(2000)
  // A day has half of the kinds of faults, so that some days have many of the same kind.
  const kinds = (Object.keys(faults) as FaultName[]).filter(() => scene.oneIn(2))
  kinds.push('offline')
  const later = (act: () => void): void =>
    scene.after(500 + scene.random.below(10_000), () => scene.isEnding || act())
  for (let step = 0; step < steps; step++) {
    for (const device of devices) comeBack(device)
    const [device, kind] = [scene.pick(devices), scene.pick(kinds)]
    work(device)
    if (!scene.oneIn(3) && faults[kind](world, device, later)) scene.count(`fault: ${kind}`)
    await scene.pass(scene.pick([10, 100, 400, 1000, 3000]))
  }
  scene.isEnding = true
  await endDay(world)
}

/** After a while somebody logs in to a device that has no login: its owner, or a guest. */
function comeBack(device: Device): void {
  const { scene } = device.world
  if (device.signingOut?.isOver === true) [device.signingOut, device.isLeaving] = [undefined, false]
  if (device.user !== undefined || device.link !== 'up' || device.signingOut !== undefined) return
  if (device.absence !== undefined || !scene.oneIn(3)) return
  const user = scene.oneIn(4) ? scene.pick(users) : device.owner
  scene.count(`login: of ${user === device.owner ? 'the owner' : 'a guest'}`)
  device.logIn(user)
}

function work(device: Device): void {
  const { scene } = device.world
  const screen = scene.pick(device.runningPages)?.screen
  const errand = scene.pick(errands)
  screen?.page.input(() => scene.watch(runErrand(screen, errand)))
}
