/**
 * `npm run bench -- lockout [--rounds 3]`: what a lockout costs with 3 groups and with 30, in
 * Chromium, and what a removal costs with 10 people and with 100, on the simulator's network.
 */
import { parseArgs } from 'node:util'
import { chromium, type Page } from 'playwright'
import { inviteLink } from '../../src/entry/nodejs.ts'
import { startRelay } from '../../src/entry/relay.ts'
import { ownIdIn } from '../../src/groups/people/records/membership.ts'
import { folderUntilExit } from '../setup/folders.ts'
import { launchOptions } from '../setup/launch.ts'
import { serveTabPage } from '../setup/tab-page.ts'
import { printMedians } from '../setup/table.ts'
import { PeopleWorld } from '../stories/people/people-world.ts'

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '3' } } })
const rounds = Number(values.rounds)
const titles = {
  peers: 'peers started',
  requests: 'requests',
  cpuMs: 'CPU time, ms',
  timeMs: 'time, ms'
}
type Costs = Partial<Record<keyof typeof titles, number>>
type Column = readonly [name: string, rounds: readonly Costs[]]

const mailboxes = folderUntilExit('lockout')
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
const site = await serveTabPage(new URL('../e2e/groups/people/page.ts', import.meta.url))
const browser = await chromium.launch(launchOptions())
try {
  printMedians('a lockout', titles, [await lockouts(3), await lockouts(30)])
} finally {
  site.close()
  await Promise.all([browser.close(), relay.stop()])
}
printMedians('a removal', titles, [await removals(10), await removals(100)])

async function newDevice(): Promise<Page> {
  const page = await browser.newPage()
  await page.goto(site.url)
  return page
}

/** Ada owns a third of her groups, and is a member of Ben's others. */
async function lockouts(groupCount: number): Promise<Column> {
  const [ada, ben] = [await newDevice(), await newDevice()]
  for (let count = 0; count < groupCount; count++) {
    const owner = count % 3 === 0 ? ada : ben
    const { id, invite } = await owner.evaluate(
      relays => peopleTab.groups.create({ relays }),
      relay.url
    )
    await owner.evaluate(given => peopleTab.visit(given, 'tea'), id)
    if (owner === ben)
      await ada.evaluate(
        async link => peopleTab.visit((await peopleTab.groups.join(link))?.id ?? ''),
        inviteLink(site.url, invite)
      )
  }
  await ada.evaluate(() => peopleTab.groups.people.deviceLink(location.href))
  await ben.close()
  const costs: Costs[] = []
  for (let round = 0; round < rounds; round++) costs.push(await lockOut(ada))
  await ada.close()
  return [`${groupCount} groups`, costs]
}

async function lockOut(page: Page): Promise<Costs> {
  await page.reload()
  const session = await page.context().newCDPSession(page)
  await session.send('Performance.enable', { timeDomain: 'threadTicks' })
  const cpuMsNow = async (): Promise<number> => {
    const { metrics } = await session.send('Performance.getMetrics')
    return 1000 * (metrics.find(({ name }) => name === 'ThreadTime')?.value ?? Number.NaN)
  }
  let requests = 0
  const count = (): void => void requests++
  page.on('request', count)
  const [cpuBeforeMs, startMs] = [await cpuMsNow(), performance.now()]
  await page.evaluate(() => peopleTab.groups.people.lockOut())
  const timeMs = performance.now() - startMs
  page.off('request', count)
  const peers = await page.evaluate(() => peopleTab.startedGroups.length)
  return { peers, requests, cpuMs: (await cpuMsNow()) - cpuBeforeMs, timeMs }
}

/** The CPU time includes the relay's. The time is virtual, and so is that of the network alone. */
async function removals(peopleCount: number): Promise<Column> {
  const world = new PeopleWorld('a removal')
  const url = 'https://relay.example'
  const ada = await world.join('Ada', world.newInvite([url]), 'owner')
  const ids: string[] = []
  for (let count = 1; count < peopleCount; count++)
    ids.push(ownIdIn((await world.join(`person ${count}`, ada.group.invite)).group) ?? '')
  const { requests } = world.relayAt(url)
  const costs: Costs[] = []
  for (const id of ids.slice(0, rounds)) {
    await world.arrive(ada)
    requests.clear()
    const [cpu, startMs] = [process.threadCpuUsage(), world.cluster.time.nowMs]
    await world.settled(ada.person.remove(ada.group.id, id))
    const { user, system } = process.threadCpuUsage(cpu)
    costs.push({
      requests: [...requests.values()].reduce((sum, each) => sum + each, 0),
      cpuMs: (user + system) / 1000,
      timeMs: world.cluster.time.nowMs - startMs
    })
    await world.closeAll(1000)
  }
  return [`${peopleCount} people`, costs]
}
