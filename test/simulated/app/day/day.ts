/** One day in the life of an app, decided by its seed. `README.md` in this folder explains it. */
import { Device, type World } from './device.ts'
import { endDay } from './ending.ts'
import { faults, type Fault } from './faults.ts'
import { AfterWrites } from './hooks/after-writes.ts'
import { DerivedLists } from './hooks/derived-lists.ts'
import { derivedFaults, hookFaults } from './hooks/events.ts'
import { Ledger, tokensIn } from './ledger.ts'
import { openOffice, orderFaults } from './orders/events.ts'
import { Referee } from './orders/referee.ts'
import { orderErrands } from './orders/steps.ts'
import { inRealm, installRealms } from './realm.ts'
import { Scene } from './scene.ts'
import { Servers } from './servers.ts'
import { Site } from './site.ts'
import { loseAtLast, streamFaults } from './backup/events.ts'
import { boxFaults, playOutage, stepsWithBox } from './box/outage.ts'
import { ChangedPage } from './teams/changed-page.ts'
import { changeByBackEnd, foundOffice, teamFaults } from './teams/events.ts'
import { Rights } from './teams/rights.ts'
import { teamErrands } from './teams/steps.ts'
import { Traffic } from './teams/traffic.ts'
import { errands, runErrand } from './work.ts'
import { singlesOf } from '../../../setup/dynamo/singles.ts'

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
  const rights = new Rights(scene)
  const traffic = new Traffic(scene, rights)
  const servers = new Servers(scene, ledger, rights)
  const referee = new Referee(scene, ledger, rights)
  const parts = { scene, ledger, servers, rights, traffic, referee }
  const site = new Site(parts)
  const world = { ...parts, site, devices: [], links: [] }
  const removeRealms = installRealms()
  try {
    await inRealm(scene.realm, () => play(world))
  } catch (error) {
    scene.found('BROKE', error instanceof Error ? (error.stack ?? '') : String(error))
  } finally {
    removeRealms()
    site.remove()
  }
  return { problems: [...scene.problems.values()], counts: scene.counts, trace: scene.trace.lines }
}

async function play(world: World): Promise<void> {
  const { scene, ledger, servers, devices, rights, traffic, referee } = world
  scene.stage.cluster.observer = {
    threw: (peer, error) => scene.found('BROKE', `${peer}: ${String(error)}`),
    becameDurable: (peer, batch) => {
      for (const operation of servers.includes(peer) ? batch : []) {
        if (operation.type !== 'put') continue
        for (const token of tokensIn(operation.value)) ledger.arrived(ledger.named(token))
        if (scene.hasTeams) rights.stored(operation.key, operation.value)
        world.afterWrites?.stored(operation.key, operation.value)
        if (scene.hasRules) referee.stored(operation.key, operation.value)
        if (scene.hasStream) servers.invoices.stored(operation.key)
      }
    },
    sent: (from, to, message) => {
      for (const single of singlesOf(message)) {
        if (scene.hasTeams) traffic.sent(from, to, single)
        if (scene.hasRules) referee.sent(from, to, single)
      }
    }
  }
  addBackgroundWork(world)
  await servers.start(scene.hasHooks ? 3 : scene.pick(scene.hasRules ? [1, 3] : [1, 1, 1, 3]))
  if (scene.hasRules) await openOffice(world)
  else if (scene.hasTeams) await foundOffice(world)
  addDevices(world)
  await scene.pass(2000)
  const kinds = faultsOfDay(scene)
  const later = (act: () => void): void =>
    scene.after(500 + scene.random.below(10_000), () => scene.isEnding || act())
  for (let step = 0; step < (scene.hasBox ? stepsWithBox : steps); step++) {
    for (const device of devices) comeBack(device)
    const [device, [kind, fault]] = [scene.pick(devices), scene.pick(kinds)]
    restoreOften(world, step, later)
    work(device)
    // Rules are hardest to judge where edits meet.
    if (scene.hasRules) work(scene.pick(devices))
    else if (scene.hasTeams && scene.oneIn(4)) changeByBackEnd(world)
    if (scene.hasBox) await playOutage(world, step)
    if (!scene.oneIn(3) && fault(world, device, later)) scene.count(`fault: ${kind}`)
    await scene.pass(scene.pick([10, 100, 400, 1000, 3000]))
    // Otherwise most of the day would pass without a server.
    if (scene.hasStream && servers.isChanging && scene.oneIn(2)) await scene.pass(6000)
  }
  if (scene.hasStream) await loseAtLast(world, work)
  scene.isEnding = true
  await endDay(world)
  world.referee.dayEnds()
  await world.afterWrites?.dayEnds()
  await world.derivedLists?.dayEnds()
}

function addBackgroundWork(world: World): void {
  const { scene, ledger, servers } = world
  if (scene.hasHooks) world.afterWrites = new AfterWrites(scene, ledger, servers)
  if (scene.hasDerived) world.derivedLists = new DerivedLists(scene, servers)
}

function restoreOften(world: World, step: number, later: (act: () => void) => void): void {
  const { scene, devices } = world
  if (!scene.hasManyRestores || step % 6 !== 0) return
  if (faults['servers restored'](world, devices[0] as Device, later))
    scene.count('fault: servers restored')
}

function addDevices(world: World): void {
  const { scene, devices } = world
  devices.push(new Device(world, 'phone', 'ann', 2))
  devices.push(
    new Device(world, 'tablet', scene.hasTeams ? 'bob' : scene.pick(users), scene.pick([1, 1, 2]))
  )
  if (scene.hasRules) devices.push(new Device(world, 'laptop', 'joann', 1))
  else if (scene.oneIn(4))
    devices.push(new Device(world, 'laptop', scene.hasTeams ? 'ann' : 'bob', 1))
  for (const device of devices) device.logIn(device.owner)
  if (scene.hasRules) world.changedPage = new ChangedPage(world, 'joann')
  else if (scene.hasTeams)
    world.changedPage = new ChangedPage(world, scene.pick(['joann', 'joann', 'ann']))
}

/** A day has only some of the kinds of faults, so that some days have many of the same kind. */
function faultsOfDay(scene: Scene): readonly (readonly [string, Fault])[] {
  if (scene.hasBox) return Object.entries(boxFaults)
  const kinds = Object.entries(faults).filter(() => scene.oneIn(scene.hasTeams ? 3 : 2))
  kinds.push(['offline', faults.offline])
  if (scene.hasRules) kinds.push(...Object.entries(orderFaults).filter(() => !scene.oneIn(3)))
  else if (scene.hasTeams) kinds.push(...Object.entries(teamFaults).filter(() => scene.oneIn(2)))
  if (scene.hasStream) kinds.push(...Object.entries(streamFaults).filter(() => scene.oneIn(2)))
  if (scene.hasHooks) kinds.push(...Object.entries(hookFaults), ...Object.entries(hookFaults))
  if (scene.hasDerived)
    kinds.push(...Object.entries(derivedFaults), ...Object.entries(derivedFaults))
  return kinds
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
  const inTeams = scene.hasTeams && !scene.oneIn(4) ? teamErrands : errands
  const errand = scene.pick(scene.hasRules ? orderErrands : inTeams)
  screen?.page.input(() => scene.watch(runErrand(screen, errand)))
}
