/**
 * `npm run bench -- browser [--ms 4000]`: puts and gets of a tab that makes a ring with two edge processes, and of one among three tabs
 * that reach each other over WebRTC. The baselines are a raw data channel and IndexedDB alone.
 *
 * `of the slower part` compares with the baselines in one tab. Three tabs of one browser share its processors and its IndexedDB,
 * and a put is written in all three. So `in as many tabs` compares their puts with IndexedDB alone in three tabs at once.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { freePorts } from '../../src/cli/start/listen.ts'
import { createPeer } from '../../src/entry/nodejs.ts'
import { EdgePeer } from '../e2e/fixture/edge-peer.ts'
import { serveTabPage } from '../e2e/fixture/tab-page.ts'
import { bareBrowser, type BareBrowser, type BareTab } from './browser/bare-browser.ts'
import type { benchmark, Rate } from './browser/page.ts'

type Functions = typeof benchmark

const { values } = parseArgs({ options: { ms: { type: 'string', default: '4000' } } })
const durationMs = Number(values.ms)
const atOnce = [1, 32]
const folder = await mkdtemp(join(tmpdir(), 'dynamesh-browser-'))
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
  while (!(await isSo())) await new Promise(resolve => setTimeout(resolve, 50))
}

/** The first round is not counted: it runs code that was not compiled yet. */
async function measured(name: string, rate: (atOnce: number) => Promise<Rate>): Promise<void> {
  await rate(Math.max(...atOnce))
  for (const number of atOnce) rates.push({ name, number, rate: await rate(number) })
}

const rates: { readonly name: string; readonly number: number; readonly rate: Rate }[] = []

async function openTabs(browser: BareBrowser, url: string, count: number): Promise<readonly BareTab[]> {
  return Promise.all(
    Array.from({ length: count }, async () => {
      const page = await browser.open(url)
      await until(async () => (await page.evaluate('typeof benchmark')) === 'object')
      return page
    })
  )
}

/** The parts alone: a data channel between two tabs, and the database of one. */
async function parts(browser: BareBrowser, url: string): Promise<void> {
  const tabs = await openTabs(browser, url, 3)
  const [one, other] = tabs as [BareTab, BareTab]
  let answer: RTCSessionDescriptionInit | undefined = await call(other, 'echo', await call(one, 'offer'))
  await measured('data channel alone', async number => {
    const rate = await call(one, 'dataChannel', answer, number, durationMs)
    answer = undefined
    return rate
  })
  await measured('IndexedDB alone', number => call(one, 'indexedDb', number, durationMs))
  await measured('IndexedDB in three tabs', async number => {
    const each = await Promise.all(tabs.map(tab => call(tab, 'indexedDb', number, durationMs)))
    return each.reduce((fastest, rate) => (rate.perSecond > fastest.perSecond ? rate : fastest))
  })
  await Promise.all(tabs.map(tab => tab.close()))
}

async function edgesAndTab(browser: BareBrowser, url: string): Promise<void> {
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
  const [tab] = (await openTabs(browser, url, 1)) as [BareTab]
  await call(tab, 'start', 'edges', edges[0]?.addresses('websocket') ?? [])
  await until(async () => (await call(tab, 'members')) === 3)
  await measured('put, a tab and two edges', number => call(tab, 'put', number, durationMs))
  await measured('get, a tab and two edges', number => call(tab, 'get', number, durationMs))
  await tab.close()
}

/** The tabs meet through a peer that stores nothing. */
async function threeTabs(browser: BareBrowser, url: string): Promise<void> {
  const meeting = await createPeer({ cluster: 'tabs', storage: 'memory', weight: 0, relay: true, listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
  ends.push(() => meeting.stop())
  const tabs = await openTabs(browser, url, 3)
  for (const tab of tabs) await call(tab, 'start', 'tabs', meeting.status().addresses)
  const isMeshed = async (tab: BareTab): Promise<boolean> => (await call(tab, 'links')).filter(link => link === 'webrtc').length === 2
  await until(async () => (await Promise.all(tabs.map(isMeshed))).every(Boolean))
  const [first] = tabs as [BareTab]
  await until(async () => (await call(first, 'members')) >= 3)
  await measured('put, three tabs', number => call(first, 'put', number, durationMs))
  await measured('get, three tabs', number => call(first, 'get', number, durationMs))
}

try {
  const page = await serveTabPage(new URL('browser/page.ts', import.meta.url))
  ends.push(() => page.close())
  const browser = bareBrowser(join(folder, 'browser'))
  ends.push(() => browser.close())
  await parts(browser, page.url)
  await edgesAndTab(browser, page.url)
  await threeTabs(browser, page.url)
  const slowest = (number: number, of = ''): number =>
    Math.min(
      ...rates
        .filter(
          ({ name, number: other }) =>
            (name.endsWith('alone') || (name === 'IndexedDB in three tabs' && of === 'put, three tabs')) && other === number
        )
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
      'in as many tabs': (rate.perSecond / slowest(number, name)).toFixed(2)
    }))
  )
} finally {
  for (const end of ends.reverse()) await end()
}
