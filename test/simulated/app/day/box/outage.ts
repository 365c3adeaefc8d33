/** The outage of a day with a box: the devices reach only the box, and the cloud keeps its majority. */
import { isStoreError } from '../../../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../../../src/dynamo/core/identifiers.ts'
import { collectionsOf } from '../../../../../src/entry/teams.ts'
import type { Process } from '../../rules/stage.ts'
import type { World } from '../device.ts'
import { faults, type Fault } from '../faults.ts'
import { hookFaults } from '../hooks/events.ts'
import { models, team } from '../orders/model.ts'
import type { Screen } from '../screen.ts'

/** The steps of the day at which the story goes on. */
const steps = { cut: 1, removal: 2, firstCheck: 4, kill: 5, lastCheck: 9, return: 10 } as const
export const stepsWithBox = 12
/** Added to each step of the outage, so that it outlasts several tickets. */
const stepMs = 7000
/** The time to dial the cloud again, and for a device to show a new ticket. */
const returnMs = 8000
/** Longer than the longest pause between two requests for a ticket. */
const worksWithinMs = 60_000

export const boxFaults: Readonly<Record<string, Fault>> = {
  reload: faults.reload,
  'app closed': faults['app closed'],
  offline: faults.offline,
  'silent link': faults['silent link'],
  'webhook down': hookFaults['webhook down']
}

export async function playOutage(world: World, step: number): Promise<void> {
  const { scene } = world
  if (step < steps.cut || step > steps.return) return
  if (step === steps.cut) setUplink(world, false)
  else if (step === steps.removal) await removeJoann(world)
  else if (step === steps.kill) await killBox(world)
  else if (step === steps.return) setUplink(world, true)
  else if (step === steps.firstCheck || step === steps.lastCheck) await checkSite(world)
  else if (scene.oneIn(3)) editInCloud(world)
  await scene.pass(step === steps.return ? returnMs + 4000 : stepMs)
}

const cloudOf = ({ scene, servers }: World): Process =>
  scene.stage.process(servers.ids[1] as PeerId) as Process

function setUplink(world: World, isUp: boolean): void {
  const { scene, servers, rights } = world
  const { network, peers } = scene.stage.cluster
  const [cloud, isAbrupt] = [servers.ids.slice(1), scene.oneIn(2)]
  scene.note('', `the uplink is ${isUp ? 'back' : 'cut'}`)
  for (const far of cloud)
    for (const near of peers.filter(peer => !cloud.includes(peer)))
      for (const [from, to] of [[near, far] as const, [far, near] as const])
        if (isUp) network.unblock(from, to)
        else network.block(from, to, isAbrupt)
  const { fromMs, untilMs } = rights.outage
  rights.outage = isUp
    ? { fromMs, untilMs: Math.min(untilMs, scene.nowMs + returnMs) }
    : { fromMs: scene.nowMs, untilMs: scene.nowMs + scene.islandMs }
  if (isUp) setBoxClock(world, 0)
  if (world.changedPage !== undefined) world.changedPage.keepsTicket = isUp
}

/** Joann also has the changed page, which keeps its ticket. */
async function removeJoann(world: World): Promise<void> {
  const { scene, site } = world
  scene.note('', 'the cloud removes joann')
  await scene.until(Promise.resolve(site.teamsAt(cloudOf(world))?.remove(team, 'joann')))
}

function editInCloud(world: World): void {
  const { scene } = world
  const { orders } = collectionsOf(cloudOf(world).peer, models[1]).team(team)
  const id = scene.pick(['kept 1', 'kept 2'])
  scene.count('box: an edit in the cloud')
  const editing = orders.update(id, old => old && { ...old, price: old.price + 1 })
  scene.watch(editing.catch((error: unknown) => isStoreError(error) || Promise.reject(error)))
}

/** On a day with a short lease, the clock is set back while the box is off, or just afterwards. */
async function killBox(world: World): Promise<void> {
  const { scene, servers, ledger } = world
  const [{ cluster }, box] = [scene.stage, servers.ids[0] as PeerId]
  await scene.pass(scene.random.below(400))
  scene.note(box, 'is killed')
  cluster.crash(box)
  ledger.crashedAtMs = scene.nowMs
  await scene.pass(scene.pick([0, 2000, 10_000]))
  if (scene.hasShortLease && scene.oneIn(3)) setBoxClock(world, -45_000)
  cluster.start(box)
  await scene.pass(2000)
  if (scene.hasShortLease) setBoxClock(world, -45_000)
}

function setBoxClock({ scene, servers }: World, skewMs: number): void {
  const { cluster } = scene.stage
  cluster.peer(servers.ids[0] as PeerId).clock.wallSkewMs = cluster.issuerSkewMs = skewMs
}

/** Ann and Bob, whose role has limits, each edit an order. Each must then see what the other has. */
async function checkSite(world: World): Promise<void> {
  const { scene, devices } = world
  if (scene.hasShortLease) return
  const screens = (): readonly (Screen | undefined)[] =>
    devices.slice(0, 2).map(({ runningPages }) => runningPages[0]?.screen)
  for (const screen of screens()) screen?.page.input(() => screen.run(['update an order']))
  for (let waitedMs = 0; waitedMs < worksWithinMs; waitedMs += 1000) {
    await scene.pass(1000)
    if (troubleOf(world, screens()) === undefined) return scene.count('box checked: the site works')
  }
  scene.found('STRANDED', `without the uplink, ${troubleOf(world, screens())}`)
}

function troubleOf(
  { ledger }: World,
  screens: readonly (Screen | undefined)[]
): string | undefined {
  const shown = new Set<string>()
  for (const screen of screens) {
    if (screen?.orders === undefined) return 'a page shows no orders'
    const unsent = ledger
      .heldBy(screen.account)
      .find(
        work => work.kind === 'write' && ledger.isAtRisk(work) && work.listedUntilMs !== Infinity
      )
    if (unsent !== undefined) return `${unsent.token} does not reach the box`
    const { entries, from } = screen.orders.snapshot()
    if (from !== 'owners') return `the orders of ${screen.page.name} are not current`
    shown.add(JSON.stringify(entries.map(({ id, value }) => [id, Object.keys(value.marks).sort()])))
  }
  return shown.size > 1 ? 'two pages show different orders' : undefined
}
