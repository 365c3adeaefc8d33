/** The faults end. Each device comes to rest, and the ledger is compared with the servers. */
import { Doc } from 'yjs'
import type { SessionProblem } from '../../../../src/app/session/types.ts'
import { syncDoc } from '../../../../src/entry/yjs.ts'
import type { Peer } from '../../../../src/entry/public.ts'
import { leftUndone, takeOutAgain } from './absence.ts'
import type { Device, World } from './device.ts'
import { spendEvening } from './evening.ts'
import { deleteDrafts } from './full-servers.ts'
import { tokensIn, type Work } from './ledger.ts'
import type { Screen } from './screen.ts'
import { documentKey, entriesOf, lists, tasksOf } from './model.ts'
import {
  checkErased,
  checkTeams,
  fateInTeam,
  pressButtons,
  wrongTeams,
  tokensInTeams
} from './teams/ending.ts'
import { spotOfFile, spotOfKey } from './teams/model.ts'
import { runErrand } from './work.ts'

/** Longer than any timeout and any wait between two attempts. */
const restsWithinMs = 150_000

export async function endDay(world: World): Promise<void> {
  const { scene, ledger, site, servers, devices } = world
  scene.note('', 'the faults end')
  for (const device of devices) device.setLink('up')
  for (const user of site.withheld.keys()) site.renew(user)
  site.withheld.clear()
  const isQuiet = ({ signingOut }: Device): boolean => signingOut?.isOver !== false
  await scene.pass(restsWithinMs, () => !servers.isChanging && devices.every(isQuiet))
  if (servers.isFull) await deleteDrafts(world, restsWithinMs)
  servers.fill('nothing')
  await scene.pass(restsWithinMs, () => devices.every(device => leftUndone(device) === undefined))
  for (const device of devices) takeOutAgain(device)
  // Work must arrive without a reload. Only a restore may be noticed as late as the next start.
  const restWithoutReload = (): Promise<void> =>
    comeToRest(
      world,
      device => device.user ?? device.owner,
      work => work.arrivedAtMs === undefined
    )
  await restWithoutReload()
  const frozen = devices.flatMap(({ pages }) => pages.filter(({ isFrozen }) => isFrozen))
  for (const page of frozen) page.resume()
  if (frozen.length > 0) await restWithoutReload()
  for (let turn = 0; devices.some(({ accounts }) => accounts.size > turn); turn++) {
    const userOf = (device: Device): string => [...device.accounts.keys()][turn] ?? device.owner
    for (const device of devices) {
      const user = userOf(device)
      const isOwed = ledger.heldBy(device.accountOf(user)).some(work => ledger.isAtRisk(work))
      if (isOwed) for (const page of device.pages) page.close('close')
    }
    await comeToRest(world, userOf, work => ledger.isAtRisk(work))
  }
  if (scene.hasTeams) await endTeams(world)
  // Few videos arrive early enough in the day for another device to download them.
  for (const { screen } of devices.flatMap(({ pages }) => pages.slice(0, 1)))
    screen?.page.input(() => scene.watch(runErrand(screen, ['view'])))
  await scene.pass(5000)
  const { backEnd } = servers
  if (backEnd === undefined) return scene.found('BROKE', 'no back end runs')
  await checkEnd(world, backEnd.peer)
  await spendEvening(world, backEnd.peer)
}

/** Compares what the back end's `peer` has with the ledger. */
async function checkEnd(world: World, peer: Peer): Promise<void> {
  const { scene, ledger, site } = world
  const times = await scene.until(timesAt(peer))
  for (const token of await scene.until(tokensInTeams(world, peer)))
    times.set(token, (times.get(token) ?? 0) + 1)
  for (const work of ledger.all) if (site.has(work)) times.set(work.token, 1)
  ledger.checkEnd(times, work => fateInTeam(world, work))
  if (scene.hasRules) await scene.until(world.referee.checkConflicts(peer))
  if (scene.hasTeams) checkErased(world)
}

async function endTeams(world: World): Promise<void> {
  const { scene, devices } = world
  const rest = (): Promise<void> =>
    comeToRest(
      world,
      device => device.user ?? device.owner,
      work => work.arrivedAtMs === undefined
    )
  world.changedPage?.stop()
  await checkTeams(world)
  await rest()
  const screens = (): Screen[] =>
    devices.flatMap(({ pages }) => pages.flatMap(page => page.screen ?? []))
  await scene.pass(restsWithinMs, () => screens().every(screen => !wrongTeams(screen)))
  for (const screen of screens()) screen.page.input(() => pressButtons(screen))
  await rest()
}

/** On each device a user logs in, and waits until it has nothing more to send. */
async function comeToRest(
  world: World,
  userOf: (device: Device) => string,
  isMissing: (work: Work) => boolean
): Promise<void> {
  const { scene, ledger, devices } = world
  const users = new Map(devices.map(device => [device, userOf(device)]))
  const unrest = ([device, user]: readonly [Device, string]): string | undefined => {
    const screens = device.runningPages.flatMap(({ screen }) =>
      screen?.session.user === user ? screen : []
    )
    if (device.user !== user || screens.length === 0)
      return `${device.name} does not open for ${user}`
    for (const screen of screens) {
      const { session, page } = screen
      const [state, problems] = [session.sync().snapshot(), session.problems().snapshot()]
      if (state !== (problems.length > 0 ? 'refused' : 'on the server'))
        return `${page.name} says "${state}", and lists ${problems.length} problems`
      // The state "refused" does not tell whether a change of a team is still to come.
      if (scene.hasTeams && session.actions.live().snapshot().waiting.length > 0)
        return `${page.name} has an action without an answer`
      if (problems.some(problem => lacksGrant(screen, problem)))
        return `${page.name} lists work as forbidden, although ${user} has the grant`
    }
    return undefined
  }
  const isOwed = ([device, user]: readonly [Device, string]): boolean =>
    ledger
      .heldBy(device.accountOf(user))
      .some(work => isMissing(work) && work.listedUntilMs !== Infinity && !fateInTeam(world, work))
  for (let waitedMs = 0; waitedMs < restsWithinMs; waitedMs += 1000) {
    for (const [device, user] of users) device.screenOf(user)
    renewUnlisted(world)
    await scene.pass(1000)
    if ([...users].every(each => unrest(each) === undefined && !isOwed(each))) return
  }
  for (const each of users) {
    const [why, frozen] = [unrest(each), each[0].pages.find(({ isFrozen }) => isFrozen)]
    if (why === undefined) continue
    if (frozen === undefined) scene.found('STUCK', why)
    else scene.found('HELD-UP', `while ${frozen.name} is frozen, ${why}`)
  }
}

/** True for work that is listed as forbidden, although its user has the right to do it. */
function lacksGrant({ page, account }: Screen, problem: SessionProblem): boolean {
  if (problem.kind === 'action' || problem.kind === 'server') return false
  if (problem.error.code !== 'ERR_FORBIDDEN') return false
  const spots =
    problem.kind === 'file'
      ? [spotOfFile(problem.file.path)]
      : (problem.kind === 'write' ? problem.write.keys : [problem.key]).map(spotOfKey)
  const { rights } = page.device.world
  return spots.every(spot => spot === undefined || rights.shows(account.user, 'write', spot))
}

/** Such a device learns of a new grant only when its ticket is due, which takes minutes. */
function renewUnlisted({ scene, site, devices }: World): void {
  for (const { screen } of devices.flatMap(({ runningPages }) => runningPages)) {
    if (
      screen?.session
        .problems()
        .snapshot()
        .some(each => lacksGrant(screen, each)) !== true
    )
      continue
    const { peer } = screen.session
    if (!site.unlistedPeers.has(peer.peerId)) continue
    scene.count('excused: a new grant, for a device that a restore has taken from the list')
    screen.page.input(() => void peer.renewTicket().catch(() => undefined))
  }
}

/** How often each token counts in the entries and in the document. */
async function timesAt(peer: Peer): Promise<Map<string, number>> {
  const times = new Map<string, number>()
  const add = (token: string, count: number): unknown =>
    times.set(token, (times.get(token) ?? 0) + count)
  for (const list of lists)
    for (const { value } of (await entriesOf(peer, list).entries()).entries)
      for (const [token, count] of Object.entries(value)) add(token, count)
  for (const { value } of (await tasksOf(peer).entries()).entries)
    for (const token of tokensIn(Buffer.from(value.title))) add(token, 1)
  const doc = new Doc()
  await syncDoc(peer, documentKey, doc).caughtUp()
  for (const token of tokensIn(Buffer.from(doc.getText().toJSON()))) add(token, 1)
  return times
}
