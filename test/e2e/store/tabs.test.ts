/** The page of `docs/guides/peers.md`, with `tabs: 'each'`, in several tabs of one browser. */
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Browser, BrowserContext, Page } from 'playwright'
import { build, preview, type PreviewServer } from 'vite'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { newFolder } from '../../setup/folders.ts'
import { readmeBlocks } from '../../setup/readme-blocks.ts'
import { startBrowser } from '../../setup/launch.ts'
import { PeerProcess } from '../../setup/processes/peer-process.ts'

const patient = { timeout: 60_000, interval: 250 }
const entry = fileURLToPath(new URL('../../../src/entry/browser-split.ts', import.meta.url))

let folder: string
let server: PreviewServer
let edge: PeerProcess
let browser: Browser
let context: BrowserContext
let left: Page
let right: Page
const complaints: string[] = []

beforeAll(async () => {
  folder = newFolder('tabs')
  ;[server, edge, browser] = await Promise.all([
    servePage(folder),
    startEdge(join(folder, 'edge')),
    startBrowser()
  ])
  context = await browser.newContext()
  await context.addInitScript(`{
    const request = navigator.locks?.request.bind(navigator.locks)
    globalThis.endedLocks = new Set()
    if (request) navigator.locks.request = (name, ...rest) => request(name, ...rest).finally(() => endedLocks.add(name))
  }`)
  left = await openTab()
  right = await openTab()
})

afterAll(async () => {
  await browser?.close()
  await edge?.end()
  await server?.close()
  await rm(folder, { recursive: true, force: true })
})

/**
 * Bundles the code of the guide as its reader would, with the library's sources instead of an
 * installed package.
 */
async function servePage(root: string): Promise<PreviewServer> {
  for (const { file, text } of readmeBlocks().filter(block =>
    ['index.html', 'main.js'].includes(block.file)
  ))
    await writeFile(
      join(root, file),
      text
        .replace("cluster: 'shop',", "$& tabs: 'each', settleMs: 0,")
        .replace('const cart =', 'globalThis.peerState = () => peer.status().state\n$&')
    )
  const common = { root, configFile: false, logLevel: 'error' } as const
  await build({ ...common, resolve: { alias: { dynamesh: entry } }, build: { target: 'es2023' } })
  return preview({ ...common, preview: { host: '127.0.0.1', port: 0 } })
}

async function startEdge(data: string): Promise<PeerProcess> {
  const [port = 0, webSocketPort = 0] = await freePorts('127.0.0.1', 2)
  const started = new PeerProcess({
    name: 'edge',
    cluster: 'shop',
    folder: data,
    port,
    webSocketPort
  })
  await started.start()
  return started
}

async function openTab(): Promise<Page> {
  const page = await context.newPage()
  page.on('pageerror', error => complaints.push(error.stack ?? error.message))
  const query = edge.addresses('websocket').map(address => `join=${encodeURIComponent(address)}`)
  await page.goto(`${server.resolvedUrls?.local[0] ?? ''}?${query.join('&')}`)
  return started(page)
}

/** The README enables the button when the peer runs. */
async function started(page: Page): Promise<Page> {
  await page.locator('#add button:enabled').waitFor(patient)
  return page
}

async function addItem(page: Page, item: string): Promise<void> {
  await page.getByLabel('Item').fill(item)
  await page.getByRole('button').click()
}

async function showsCart(page: Page, ...items: readonly string[]): Promise<void> {
  await expect.poll(() => page.locator('#cart li').allInnerTexts(), patient).toEqual(items)
}

/** All peers that the edge peer has met and not seen leave, except itself. */
const tabPeers = async (): Promise<readonly string[]> =>
  (await edge.members())
    .map(({ peerId }) => peerId)
    .filter(peerId => peerId !== edge.peerId)
    .toSorted()

/**
 * Chromium never answers a question that was asked while the data of the site was being cleared.
 */
const databases = (page: Page): Promise<readonly string[]> =>
  page.evaluate(async () => {
    const unanswered = new Promise<IDBDatabaseInfo[]>(resolve =>
      setTimeout(() => resolve([]), 2000)
    )
    return (await Promise.race([indexedDB.databases(), unanswered]))
      .map(({ name }) => name ?? '')
      .toSorted()
  })

/** Which database the tab has, according to its sessionStorage. */
const numberOf = (page: Page): Promise<string | null> =>
  page.evaluate(() => sessionStorage.getItem('dynamesh:tab:shop-data'))

describe('two tabs of one browser', () => {
  test('are two peers with a database each, and see one cart', async () => {
    await expect.poll(async () => (await tabPeers()).length, patient).toBe(2)
    expect(await databases(left)).toEqual(['dynamesh:shop-data', 'dynamesh:shop-data~2'])
    expect(await Promise.all([left, right].map(numberOf))).toEqual(['1', '2'])
    await addItem(left, 'milk')
    await showsCart(right, 'milk')
    await addItem(right, 'eggs')
    await showsCart(left, 'eggs', 'milk')
  })

  test('are the same peers after both were reloaded', async () => {
    const before = await tabPeers()
    await Promise.all([left.reload(), right.reload()])
    await Promise.all([left, right].map(started))
    expect(await Promise.all([left, right].map(numberOf))).toEqual(['1', '2'])
    await addItem(right, 'bread')
    for (const page of [left, right]) await showsCart(page, 'bread', 'eggs', 'milk')
    expect(await tabPeers()).toEqual(before)
  })

  test('wait after a reload for their own database, which the page before may be slow to release', async () => {
    await left.evaluate(
      () =>
        void navigator.locks.request(
          'dynamesh:shop-data~2',
          () => new Promise(resolve => (onmessage = resolve))
        )
    )
    await right.reload()
    await expect
      .poll(() => left.evaluate(async () => (await navigator.locks.query()).pending), patient)
      .toHaveLength(1)
    // Longer than a duplicated tab waits.
    await left.evaluate(() => void setTimeout(() => postMessage('release'), 1200))
    await started(right)
    expect(await numberOf(right)).toBe('2')
  })

  test('leave their databases to later tabs: a closed tab and a new one are the same peer', async () => {
    const before = await tabPeers()
    // Once it is connected, a tab looks for unsent writes in the other databases. If that met the
    // closed tab's, it would hold it for a moment, and the new tab would take a third one.
    await right.waitForFunction(`endedLocks.has('dynamesh:shop-data')`, undefined, patient)
    await left.close()
    await right.evaluate(() => navigator.locks.request('dynamesh:shop-data', () => undefined))
    left = await openTab()
    await showsCart(left, 'bread', 'eggs', 'milk')
    expect(await numberOf(left)).toBe('1')
    expect(await databases(left)).toEqual(['dynamesh:shop-data', 'dynamesh:shop-data~2'])
    expect(await tabPeers()).toEqual(before)
  })

  test('become three when one is duplicated, which copies its session', async () => {
    const before = await tabPeers()
    const [copy] = await Promise.all([
      context.waitForEvent('page'),
      left.evaluate(() => void window.open(location.href))
    ])
    await started(copy)
    expect(await numberOf(copy)).toBe('3')
    expect(await numberOf(left)).toBe('1')
    await expect.poll(tabPeers, patient).toHaveLength(3)
    expect(await tabPeers()).toEqual(expect.arrayContaining([...before]))
    await addItem(copy, 'tea')
    for (const page of [left, right]) await showsCart(page, 'bread', 'eggs', 'milk', 'tea')
  })

  test('are the same peers on new databases when the data of the site is cleared, and the edge peer fills them', async () => {
    const before = await tabPeers()
    const devtools = await context.newCDPSession(left)
    await devtools.send('Storage.clearDataForOrigin', {
      origin: new URL(left.url()).origin,
      storageTypes: 'all'
    })
    // A tab at rest notices at its next read, which its watch makes once a minute.
    await expect
      .poll(() => databases(left), { timeout: 120_000 })
      .toEqual(['dynamesh:shop-data', 'dynamesh:shop-data~2', 'dynamesh:shop-data~3'])
    // A database exists before its peer runs again, and the page shows the old cart meanwhile.
    for (const page of [left, right])
      await expect.poll(() => page.evaluate('peerState()'), patient).not.toBe('storage-lost')
    for (const page of [left, right]) await showsCart(page, 'bread', 'eggs', 'milk', 'tea')
    await addItem(right, 'salt')
    for (const page of [left, right]) await showsCart(page, 'bread', 'eggs', 'milk', 'salt', 'tea')
    expect(await tabPeers()).toEqual(before)
  })

  test('have logged no errors', () => {
    expect(complaints).toEqual([])
  })
})
