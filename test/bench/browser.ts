/**
 * `npm run bench -- browser [--ms 1500] [--rounds 3]`: puts and gets of a tab that makes a ring
 * with two edge processes, and of one among three tabs that reach each other over WebRTC. The
 * baselines are a raw data channel and IndexedDB alone, each in one tab. The limit is a bare
 * program that only stores each value in two tabs of three.
 *
 * The contenders take turns, because the speed of a machine drifts. Rates are over all rounds, so
 * they include checkpoints. Each tab has an origin of its own, as if it were a device: Chromium
 * commits to all databases of an origin in one queue.
 */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { freePorts } from '../../src/cli/start/listen.ts'
import { createPeer } from '../../src/entry/nodejs.ts'
import { newFolder } from '../setup/folders.ts'
import { PeerProcess } from '../setup/processes/peer-process.ts'
import { pollEvery } from '../setup/poll.ts'
import { serveTabPage } from '../setup/tab-page.ts'
import { median } from '../setup/table.ts'
import { bareBrowser, type BareBrowser, type BareTab } from './browser/bare-browser.ts'
import type { benchmark, Rate } from './browser/page.ts'

type Functions = typeof benchmark

const { values } = parseArgs({
  options: { ms: { type: 'string', default: '1500' }, rounds: { type: 'string', default: '3' } }
})
const durationMs = Number(values.ms)
/** Until then the rate of a peer rises, while its code is compiled. */
const warmUpMs = 8000
const atOnce = [1, 32, 128]
const folder = newFolder('browser')
const ends: (() => unknown)[] = [() => rm(folder, { recursive: true, force: true })]

async function call<Name extends keyof Functions>(
  page: BareTab,
  name: Name,
  ...input: Parameters<Functions[Name]>
): Promise<Awaited<ReturnType<Functions[Name]>>> {
  const texts = input.map(value => (value === undefined ? 'undefined' : JSON.stringify(value)))
  const answer = await page.evaluate(`benchmark.${name}(${texts.join()})`)
  return answer as Awaited<ReturnType<Functions[Name]>>
}

async function until(isSo: () => Promise<boolean>): Promise<void> {
  await pollEvery(50, 'the tabs', isSo)
}

type Contenders = Readonly<Record<string, (atOnce: number, durationMs: number) => Promise<Rate>>>

async function openTabs(browser: BareBrowser, count: number): Promise<readonly BareTab[]> {
  return Promise.all(
    Array.from({ length: count }, async () => {
      const served = await serveTabPage(new URL('browser/page.ts', import.meta.url))
      ends.push(() => served.close())
      const page = await browser.open(served.url)
      await until(async () => (await page.evaluate('typeof benchmark')) === 'object')
      return page
    })
  )
}

async function parts(browser: BareBrowser): Promise<Contenders> {
  const [first, ...others] = (await openTabs(browser, 3)) as [BareTab, ...BareTab[]]
  for (const other of others)
    await call(first, 'accept', await call(other, 'echo', await call(first, 'offer')))
  return {
    'data channel alone': (...load) => call(first, 'dataChannel', ...load),
    'IndexedDB alone': (...load) => call(first, 'indexedDb', ...load),
    'limit, three tabs': (...load) => call(first, 'limit', ...load)
  }
}

function calls(setting: string, tab: BareTab): Contenders {
  return {
    [`put, ${setting}`]: (...load) => call(tab, 'put', ...load),
    [`get, ${setting}`]: (...load) => call(tab, 'get', ...load)
  }
}

async function edgesAndTab(browser: BareBrowser): Promise<Contenders> {
  const ports = await freePorts('127.0.0.1', 4)
  const edges: PeerProcess[] = []
  for (const number of [0, 1]) {
    const [port = 0, webSocketPort = 0] = ports.slice(number * 2)
    const others = edges.flatMap(edge => edge.addresses('tcp'))
    const edge = new PeerProcess({
      name: `edge-${number}`,
      cluster: 'edges',
      folder: join(folder, `${number}`),
      port,
      webSocketPort
    })
    ends.push(() => edge.end())
    await edge.start(others)
    edges.push(edge)
  }
  const [tab] = (await openTabs(browser, 1)) as [BareTab]
  await call(tab, 'start', 'edges', edges[0]?.addresses('websocket') ?? [])
  await until(async () => (await call(tab, 'members')) === 3)
  return calls('a tab and two edges', tab)
}

/** The tabs meet through a peer that stores nothing. */
async function threeTabs(browser: BareBrowser): Promise<Contenders> {
  const meeting = await createPeer({
    cluster: 'tabs',
    storage: 'memory',
    weight: 0,
    relay: true,
    listen: ['/ip4/127.0.0.1/tcp/0/ws']
  })
  ends.push(() => meeting.stop())
  const tabs = await openTabs(browser, 3)
  for (const tab of tabs) await call(tab, 'start', 'tabs', meeting.status().addresses)
  const isMeshed = async (tab: BareTab): Promise<boolean> =>
    (await call(tab, 'links')).filter(link => link === 'webrtc').length === 2
  await until(async () => (await Promise.all(tabs.map(isMeshed))).every(Boolean))
  const [first] = tabs as [BareTab]
  await until(async () => (await call(first, 'members')) >= 3)
  return calls('three tabs', first)
}

async function inTurns(contenders: Contenders, number: number): Promise<readonly object[]> {
  const samples = new Map<string, readonly Rate[]>()
  for (let round = 0; round < Number(values.rounds); round++)
    for (const [name, run] of Object.entries(contenders))
      samples.set(name, [...(samples.get(name) ?? []), await run(number, durationMs)])
  const figures = (name: string, figure: keyof Rate): number[] =>
    samples.get(name)?.map(rate => rate[figure]) ?? []
  const sum = (list: readonly number[]): number => list.reduce((a, b) => a + b, 0)
  const medianOf = (list: readonly number[]): number => Number(median(list).toFixed(1))
  const perSecond = (name: string): number =>
    (1000 * sum(figures(name, 'count'))) / sum(figures(name, 'tookMs'))
  const slower = Math.min(perSecond('data channel alone'), perSecond('IndexedDB alone'))
  return [...samples.keys()].map(name => ({
    '': name,
    'at once': number,
    'per second': Math.round(perSecond(name)),
    'p50 ms': medianOf(figures(name, 'p50Ms')),
    'p99 ms': medianOf(figures(name, 'p99Ms')),
    'of the slower part': Number((perSecond(name) / slower).toFixed(2))
  }))
}

try {
  const browser = bareBrowser(join(folder, 'browser'))
  ends.push(() => browser.close())
  const [bare, peers] = [
    await parts(browser),
    { ...(await edgesAndTab(browser)), ...(await threeTabs(browser)) }
  ]
  for (const run of Object.values(bare)) await run(32, durationMs)
  for (const run of Object.values(peers)) await run(32, warmUpMs)
  for (const number of atOnce) console.table(await inTurns({ ...bare, ...peers }, number))
} finally {
  for (const end of ends.reverse()) await end()
}
