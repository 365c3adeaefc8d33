/**
 * `npm run bench -- browser [--ms 4000]`: puts and gets of a tab that makes a ring with two edge processes, and of one among three tabs
 * that reach each other over WebRTC. The baselines are a raw data channel and IndexedDB alone.
 *
 * `of the slower part` compares with one row in one database. `of the limit` compares a put with its own rows in IndexedDB alone: a record
 * and an index row in each tab, and the tabs of one machine share a disk.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { chromium, type BrowserContext, type Page } from 'playwright'
import { freePorts } from '../../src/cli/start/listen.ts'
import { createPeer } from '../../src/entry/nodejs.ts'
import { EdgePeer } from '../e2e/fixture/edge-peer.ts'
import { serveTabPage } from '../e2e/fixture/tab-page.ts'
import { chromiumFlags, findBrowser } from '../setup/browser.ts'
import type { benchmark, Rate } from './browser/page.ts'

type Functions = typeof benchmark

const { values } = parseArgs({ options: { ms: { type: 'string', default: '4000' } } })
const durationMs = Number(values.ms)
const atOnce = [1, 32]
const folder = await mkdtemp(join(tmpdir(), 'dynamesh-browser-'))
const ends: (() => unknown)[] = [() => rm(folder, { recursive: true, force: true })]

async function call<Name extends keyof Functions>(
  page: Page,
  name: Name,
  ...input: Parameters<Functions[Name]>
): Promise<Awaited<ReturnType<Functions[Name]>>> {
  const answer: unknown = await page.evaluate(run, { name, input })
  return answer as Awaited<ReturnType<Functions[Name]>>
}

/** Runs in the tab. */
function run({ name, input }: { readonly name: string; readonly input: readonly unknown[] }): unknown {
  const functions = Reflect.get(globalThis, 'benchmark') as Readonly<Record<string, (...given: readonly unknown[]) => unknown>>
  return functions[name]?.(...input)
}

async function until(isSo: () => Promise<boolean>): Promise<void> {
  while (!(await isSo())) await new Promise(resolve => setTimeout(resolve, 50))
}

/** The first round is not counted: it runs code that was not compiled yet. */
async function measured(name: string, rate: (atOnce: number) => Promise<Rate>): Promise<void> {
  await rate(Math.max(...atOnce))
  for (const number of atOnce) rates.push({ name, number, rate: await rate(number) })
}

const rates: { readonly name: string; readonly number: number; readonly rate: Rate }[] = []

async function openTabs(browser: BrowserContext, url: string, count: number): Promise<readonly Page[]> {
  return Promise.all(
    Array.from({ length: count }, async () => {
      const page = await browser.newPage()
      await page.goto(url)
      await page.waitForFunction('globalThis.benchmark !== undefined')
      return page
    })
  )
}

/** The parts alone: a data channel between two tabs, and the database of one. */
async function parts(browser: BrowserContext, url: string): Promise<void> {
  const tabs = await openTabs(browser, url, 3)
  const [one, other] = tabs as [Page, Page]
  let answer: RTCSessionDescriptionInit | undefined = await call(other, 'echo', await call(one, 'offer'))
  await measured('data channel alone', async number => {
    const rate = await call(one, 'dataChannel', answer, number, durationMs)
    answer = undefined
    return rate
  })
  await measured('IndexedDB alone', number => call(one, 'indexedDb', number, durationMs, false))
  await measured('rows of a put, a tab and two edges', number => call(one, 'indexedDb', number, durationMs, true))
  await measured('rows of a put, three tabs', async number => {
    const each = await Promise.all(tabs.map(tab => call(tab, 'indexedDb', number, durationMs, true)))
    return each.reduce((fastest, rate) => (rate.perSecond > fastest.perSecond ? rate : fastest))
  })
  await Promise.all(tabs.map(tab => tab.close()))
}

async function edgesAndTab(browser: BrowserContext, url: string): Promise<void> {
  const ports = await freePorts('127.0.0.1', 4)
  const edges: EdgePeer[] = []
  for (const number of [0, 1]) {
    const [port = 0, webSocketPort = 0] = ports.slice(number * 2)
    const others = edges.flatMap(edge => edge.addresses('tcp'))
    const edge = await EdgePeer.start({
      name: `edge-${number}`,
      cluster: 'edges',
      folder: join(folder, `${number}`),
      port,
      webSocketPort,
      join: others
    })
    ends.push(() => edge.end())
    edges.push(edge)
  }
  const [tab] = (await openTabs(browser, url, 1)) as [Page]
  await call(tab, 'start', 'edges', edges[0]?.addresses('websocket') ?? [])
  await until(async () => (await call(tab, 'members')) === 3)
  await measured('put, a tab and two edges', number => call(tab, 'put', number, durationMs))
  await measured('get, a tab and two edges', number => call(tab, 'get', number, durationMs))
  await tab.close()
}

/** The tabs meet through a peer that stores nothing. */
async function threeTabs(browser: BrowserContext, url: string): Promise<void> {
  const meeting = await createPeer({ cluster: 'tabs', storage: 'memory', weight: 0, relay: true, listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
  ends.push(() => meeting.stop())
  const tabs = await openTabs(browser, url, 3)
  for (const tab of tabs) await call(tab, 'start', 'tabs', meeting.status().addresses)
  const isMeshed = async (tab: Page): Promise<boolean> => (await call(tab, 'links')).filter(link => link === 'webrtc').length === 2
  await until(async () => (await Promise.all(tabs.map(isMeshed))).every(Boolean))
  const [first] = tabs as [Page]
  await until(async () => (await call(first, 'members')) >= 3)
  await measured('put, three tabs', number => call(first, 'put', number, durationMs))
  await measured('get, three tabs', number => call(first, 'get', number, durationMs))
}

try {
  const page = await serveTabPage(new URL('browser/page.ts', import.meta.url))
  ends.push(() => page.close())
  const executablePath = findBrowser()
  const browser = await chromium.launchPersistentContext(join(folder, 'browser'), {
    args: [...chromiumFlags],
    ...(executablePath === undefined ? {} : { executablePath })
  })
  ends.push(() => browser.close())
  await parts(browser, page.url)
  await edgesAndTab(browser, page.url)
  await threeTabs(browser, page.url)
  const slowest = (number: number, of = ''): number =>
    Math.min(
      ...rates
        .filter(({ name, number: other }) => (name.endsWith('alone') || name === `rows of a ${of}`) && other === number)
        .map(({ rate }) => rate.perSecond)
    )
  console.table(
    rates.map(({ name, number, rate }) => ({
      '': name,
      'at once': number,
      'per second': Math.round(rate.perSecond),
      'p50 ms': rate.p50Ms.toFixed(1),
      'p99 ms': rate.p99Ms.toFixed(1),
      'of the slower part': (rate.perSecond / slowest(number)).toFixed(2),
      'of the limit': (rate.perSecond / slowest(number, name)).toFixed(2)
    }))
  )
} finally {
  for (const end of ends.reverse()) await end()
}
