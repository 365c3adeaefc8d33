/**
 * The example app on three devices and one edge peer, with the library's defaults. React's
 * development build runs StrictMode's checks.
 */
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Browser, BrowserContext, Locator, Page } from 'playwright'
import { build, preview } from 'vite'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { freePorts } from '../../src/cli/start/listen.ts'
import { newFolder } from '../setup/folders.ts'
import { startBrowser } from '../setup/launch.ts'
import { long } from '../setup/sample.ts'
import { PeerProcess } from '../setup/peer-process.ts'
import { isPictureBlocked } from './picture-policy.ts'

const at = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url))
const root = at('web/examples/shopping-list')
const patient = { timeout: 60_000, interval: 250 }
const ends: (() => Promise<void>)[] = []
const complaints: string[] = []
let browser: Browser
let edge: PeerProcess
let url: string
let ada: Page
let ben: Page
let cyd: Page

beforeAll(async () => {
  const folder = newFolder('lists')
  ends.push(() => rm(folder, { recursive: true, force: true }))
  const [port = 0, webSocketPort = 0] = await freePorts('127.0.0.1', 2)
  edge = new PeerProcess({
    name: 'edge',
    cluster: 'family',
    folder: join(folder, 'edge'),
    port,
    webSocketPort
  })
  ends.push(() => edge.end())
  const config = {
    root,
    configFile: at('vite.config.ts'),
    logLevel: 'error',
    build: { outDir: join(folder, 'app') }
  } as const
  await build({ ...config, define: { 'process.env.NODE_ENV': '"development"' } })
  const server = await preview({ ...config, preview: { host: '127.0.0.1', port: 0 } })
  ends.push(() => server.close())
  browser = await startBrowser()
  ends.push(() => browser.close())
  await edge.start()
  url = `${server.resolvedUrls?.local[0] ?? ''}?join=${edge.addresses('websocket')[0] ?? ''}`
  ada = await open('Ada')
  ben = await open('Ben')
  cyd = await open('Cyd')
})

afterAll(async () => {
  for (const end of ends.toReversed()) await end()
})

async function open(name: string, device?: BrowserContext): Promise<Page> {
  const page = await (device ?? (await browser.newContext())).newPage()
  page.setDefaultTimeout(patient.timeout)
  page.on('pageerror', error => complaints.push(String(error)))
  page.on(
    'console',
    line =>
      line.type() === 'error' &&
      !line.text().startsWith('WebSocket') &&
      complaints.push(line.text())
  )
  await page.addInitScript(countDirectLinks)
  await page.goto(`${url}&name=${name}`)
  return page
}

/** Runs in the page. A link counts once its peers have talked over it. */
function countDirectLinks(): void {
  const links = new Set<RTCPeerConnection>()
  globalThis.RTCPeerConnection = class extends RTCPeerConnection {
    constructor(configuration?: RTCConfiguration) {
      super(configuration)
      this.addEventListener('datachannel', ({ channel }) =>
        channel.addEventListener('message', () => links.add(this))
      )
    }
  }
  Object.assign(globalThis, {
    directLinks: () => [...links].filter(link => link.connectionState === 'connected').length
  })
}

async function answer(page: Page, label: string, text: string): Promise<void> {
  await page.getByLabel(label).fill(text)
  await page.getByLabel(label).press('Enter')
}

const row = (page: Page, title: string): Locator =>
  page.getByRole('listitem').filter({ hasText: title })
const press = (page: Page, title: string, name: string): Promise<void> =>
  row(page, title).getByRole('button', { name }).click()

async function rename(page: Page, from: string, to: string): Promise<void> {
  await press(page, from, 'Rename')
  await answer(page, 'New title', to)
}

async function show(pages: readonly Page[], ...items: readonly string[]): Promise<void> {
  const itemsOf = (page: Page) =>
    page
      .locator('li label')
      .evaluateAll(labels =>
        labels.map(label => label.textContent + (label.querySelector(':checked') ? ' done' : ''))
      )
  for (const page of pages) await expect.poll(() => itemsOf(page), patient).toEqual(items)
}

async function say(pages: readonly Page[], text: string): Promise<void> {
  for (const page of pages) await page.getByText(text, { exact: true }).waitFor()
}

test('the app has at most 150 lines', async () => {
  expect((await readFile(join(root, 'main.tsx'), 'utf8')).split('\n').length).toBeLessThanOrEqual(
    150
  )
})

test('the page may load no picture from another origin', async () => {
  const page = await browser.newPage()
  await page.goto(url.split('?')[0] ?? '')
  expect(await isPictureBlocked(page)).toBe(true)
  await page.close()
})

test('three devices see each other and one list, and StrictMode starts no second peer', async () => {
  await say([ada, ben, cyd], 'Here: Ada, Ben, Cyd')
  await answer(ada, 'New list', 'Groceries')
  await cyd.getByRole('heading', { name: 'Groceries' }).waitFor()
  await answer(ada, 'New item', 'milk')
  await answer(ben, 'New item', 'tea')
  await answer(cyd, 'New item', 'jam')
  await show([ada, ben, cyd], '1 milk', '1 tea', '1 jam')
  expect(await edge.members()).toHaveLength(4)
})

test('edits of one item at the same time all count', async () => {
  await Promise.all([ada, ben, cyd].map(page => press(page, 'milk', 'More')))
  await Promise.all([
    rename(ada, 'tea', 'green tea'),
    row(ben, 'tea').getByRole('checkbox').click()
  ])
  await show([ada, ben, cyd], '4 milk', '1 green tea done', '1 jam')
  await say([ada, ben, cyd], 'on the server')
})

test('with the edge peer killed, the tabs go on with each other', async () => {
  for (const page of [ada, ben, cyd])
    await expect.poll(() => page.evaluate('directLinks()'), patient).toBeGreaterThanOrEqual(2)
  await edge.kill()
  await press(ada, 'milk', 'More')
  await show([ada, ben, cyd], '5 milk', '1 green tea done', '1 jam')
  await say([ada], 'waiting for the network')
})

test('reloaded offline, each device shows the list and takes edits', long, async () => {
  // Without a relay, reloaded tabs cannot find each other.
  for (const page of [ada, ben, cyd]) await page.reload()
  await rename(ada, 'milk', 'oat milk')
  await press(ada, 'tea', 'Remove')
  await press(ada, 'jam', 'Remove')
  await row(ben, 'milk').getByRole('checkbox').click()
  for (const page of [ben, cyd]) await press(page, 'milk', 'More')
  await press(cyd, 'jam', 'More')
  await answer(cyd, 'New item', 'eggs')
  await show([ada], '5 oat milk')
  await show([ben], '6 milk done', '1 green tea done', '1 jam')
  await show([cyd], '6 milk', '1 green tea done', '2 jam', '1 eggs')
  await say([ada, ben, cyd], 'waiting for the network')
})

const merged = ['7 oat milk done', '2 jam', '1 eggs']

test(
  'the offline edits outlast the closing of all tabs, and merge when the edge peer is back',
  long,
  async () => {
    for (const page of [ada, ben, cyd]) await page.close()
    await edge.start()
    ada = await open('Ada', ada.context())
    ben = await open('Ben', ben.context())
    cyd = await open('Cyd', cyd.context())
    await show([ada, ben, cyd], ...merged)
    await say([ada, ben, cyd], 'on the server')
  }
)

test(
  'a closed tab is gone from the room, and a new device gets everything from the edge peer alone',
  long,
  async () => {
    await say([ada], 'Here: Ada, Ben, Cyd')
    for (const page of [ben, cyd]) await page.close()
    await say([ada], 'Here: Ada')
    await ada.close()
    const dee = await open('Dee')
    await show([dee], ...merged)
    await say([dee], 'Here: Dee')
    expect(complaints).toEqual([])
  }
)
