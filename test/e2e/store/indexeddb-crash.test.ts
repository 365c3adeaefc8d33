import { spawn, type ChildProcess } from 'node:child_process'
import { existsSync } from 'node:fs'
import { readdir, rm, stat, truncate } from 'node:fs/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { chromium, type Browser, type Page } from 'playwright'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createServer, type ViteDevServer } from 'vite'
import { prng } from '../../../src/dynamo/core/prng.ts'
import { chromiumFlags, findBrowser } from '../../setup/browser.ts'
import { newFolder } from '../../setup/folders.ts'
import { sample } from '../../setup/sample.ts'
import type { CrashPage } from './crash-page.ts'

declare const crashPage: CrashPage

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const PAGE =
  '<!doctype html><title>crash test</title><script type="module" src="/test/e2e/store/crash-page.ts"></script>'
const ROUNDS = Number(process.env['DYNAMESH_BROWSER_CRASH_ROUNDS'] ?? sample(8))

let place: string
let server: ViteDevServer
let address: string
/** Browsers that a failed test left behind are ended, too. */
const running = new Set<RunningBrowser>()

beforeAll(async () => {
  place = newFolder('browser-crash')
  server = await createServer({
    root: ROOT,
    configFile: false,
    logLevel: 'error',
    appType: 'custom',
    cacheDir: join(place, 'vite'),
    optimizeDeps: { entries: [] },
    server: { host: '127.0.0.1', port: 0, hmr: false, ws: false, watch: null },
    plugins: [
      {
        name: 'crash-page',
        configureServer: ({ middlewares }) => void middlewares.use('/crash', servePage)
      }
    ]
  })
  await server.listen()
  const bound = server.httpServer?.address()
  address = `http://127.0.0.1:${typeof bound === 'object' && bound !== null ? bound.port : 0}/crash`
})

afterAll(async () => {
  await Promise.all([...running].map(kill))
  await server.close()
  await rm(place, { recursive: true, force: true, maxRetries: 5 })
})

function servePage(_request: IncomingMessage, response: ServerResponse): void {
  response.setHeader('content-type', 'text/html').end(PAGE)
}

/**
 * A browser of its own, with its profile on the disk: an ordinary test context would keep its
 * databases in memory.
 */
interface RunningBrowser {
  readonly process: ChildProcess
  readonly browser: Browser
  readonly page: Page
}

async function start(profile: string): Promise<RunningBrowser> {
  const path = findBrowser()
  if (path === undefined) throw new Error('there is no Chromium: run npm test, which installs one')
  const flags = [
    '--headless',
    '--remote-debugging-port=0',
    `--user-data-dir=${profile}`,
    ...chromiumFlags,
    'about:blank'
  ]
  const process = spawn(path, flags, { stdio: ['ignore', 'ignore', 'pipe'], detached: true })
  const browser = await chromium.connectOverCDP(await debuggingAddress(process))
  const page = await (browser.contexts()[0] ?? (await browser.newContext())).newPage()
  await page.goto(address)
  const started = { process, browser, page }
  running.add(started)
  return started
}

async function debuggingAddress(process: ChildProcess): Promise<string> {
  if (process.stderr === null) throw new Error('the browser has no standard error')
  for await (const line of createInterface({ input: process.stderr })) {
    const match = /DevTools listening on (ws:\/\/\S+)/.exec(line)
    if (match?.[1] !== undefined) return match[1]
  }
  throw new Error('the browser ended before it could be used')
}

/** Kills the browser and all that it started, at once. */
async function kill(started: RunningBrowser): Promise<void> {
  const { process: child, browser } = started
  running.delete(started)
  const ended = new Promise(resolve => child.once('exit', resolve))
  if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL')
  await ended
  await browser.close()
}

/** Writes in the page until `count` more numbers were acknowledged, and goes on writing. */
async function writeUntil(
  page: Page,
  first: number,
  count: number,
  acknowledged: Set<number>,
  isFilling = false
): Promise<void> {
  const limit = acknowledged.size + count
  await new Promise<void>((resolve, reject) => {
    const collect = (number: number): void => {
      acknowledged.add(number)
      if (acknowledged.size === limit) resolve()
    }
    const writing = page
      .exposeFunction('acknowledged', collect)
      .then(async () =>
        page.evaluate(async input => crashPage.writeForever(...input), [first, isFilling] as const)
      )
    writing.catch(reject)
  })
}

async function expectAllThere(page: Page, acknowledged: ReadonlySet<number>): Promise<void> {
  const { numbers, isAccounted } = await page.evaluate(async () => crashPage.writtenNumbers())
  const found = new Set(numbers)
  expect([...acknowledged].filter(number => !found.has(number))).toEqual([])
  expect(isAccounted).toBe(true)
}

/** Shuts the browser down cleanly, so that its profile is flushed to disk. */
async function quit({ process: child, browser }: RunningBrowser): Promise<void> {
  const ended = new Promise(resolve => child.once('exit', resolve))
  const session = await browser.newBrowserCDPSession()
  await session.send('Browser.close')
  await ended
}

/** A profile that already has its origins recorded on disk. */
async function settledProfile(name: string): Promise<string> {
  const profile = join(place, name)
  const first = await start(profile)
  await expectAllThere(first.page, new Set())
  running.delete(first)
  await quit(first)
  return profile
}

test(
  `a browser killed in the middle of writing loses nothing that it acknowledged (${ROUNDS} rounds)`,
  async () => {
    const random = prng('browser crash')
    const acknowledged = new Set<number>()
    const profile = await settledProfile('killed')
    for (let round = 0; round < ROUNDS; round++) {
      const writing = await start(profile)
      await expectAllThere(writing.page, acknowledged)
      await writeUntil(writing.page, round * 1_000_000, 250 + random.below(300), acknowledged, true)
      await kill(writing)
    }
    const last = await start(profile)
    await expectAllThere(last.page, acknowledged)
    await kill(last)
  },
  30_000 + ROUNDS * 20_000
)

test("a torn record at the end of the browser's log loses nothing more at the second start", async () => {
  const profile = await settledProfile('torn')
  const acknowledged = new Set<number>()
  const writing = await start(profile)
  await writeUntil(writing.page, 0, 100, acknowledged)
  await kill(writing)
  const torn = await tearLog(profile)
  const first = await start(profile)
  // The deletion of a database nearly always begins a new log too. That would hide a precaution
  // which writes too little, in all but one run of fifty.
  await first.page.evaluate(`indexedDB.deleteDatabase = () => { throw new Error('not today') }; 0`)
  const { numbers } = await first.page.evaluate(async () => crashPage.writtenNumbers())
  // Only what the torn record itself held may be gone.
  const kept = new Set([...acknowledged].filter(number => numbers.includes(number)))
  expect(acknowledged.size - kept.size).toBeLessThanOrEqual(16)
  await gone(torn)
  await kill(first)
  const second = await start(profile)
  await expectAllThere(second.page, kept)
  await kill(second)
}, 60_000)

/** Opens the storage, and returns whether that has begun the precaution against a torn log. */
async function takesPrecaution(page: Page, outcome: 'ends' | 'fails' = 'ends'): Promise<boolean> {
  return page.evaluate(async isFailing => {
    let hasBegun = false
    const open = indexedDB.open.bind(indexedDB)
    indexedDB.open = (name, version) => {
      hasBegun ||= name === 'dynamesh-new-log'
      if (hasBegun && isFailing) throw new Error('not today')
      return open(name, version)
    }
    await crashPage.open()
    return hasBegun
  }, outcome === 'fails')
}

test('a reload is not taken for a crash, and a tab that is restored after one is not taken for reloaded', async () => {
  const profile = await settledProfile('restored')
  const acknowledged = new Set<number>()
  const writing = await start(profile)
  expect(await takesPrecaution(writing.page)).toBe(false)
  await writing.page.reload()
  expect(await takesPrecaution(writing.page)).toBe(false)
  await writing.page.reload()
  const session = await writing.page.evaluate(() => Object.entries(sessionStorage))
  expect(session).toHaveLength(1)
  await writeUntil(writing.page, 0, 100, acknowledged)
  await kill(writing)
  const torn = await tearLog(profile)

  const first = await start(profile)
  // Chromium closes its files two seconds after their last use, and then reads the log again.
  const other = await first.page.context().newPage()
  await other.goto(address)
  await other.evaluate(
    `new Promise(resolve => (window.held = indexedDB.open('other')).onsuccess = () => resolve(0))`
  )
  await first.page.evaluate(
    notes => notes.forEach(note => sessionStorage.setItem(...(note as [string, string]))),
    session
  )
  await first.page.reload()
  expect(await takesPrecaution(first.page, 'fails')).toBe(true)
  // A page whose precaution has not ended vouches for nothing.
  await first.page.reload()
  expect(await takesPrecaution(first.page)).toBe(true)
  await gone(torn)
  await kill(first)
  const second = await start(profile)
  const { numbers } = await second.page.evaluate(async () => crashPage.writtenNumbers())
  // Only what the torn record itself held may be gone.
  expect([...acknowledged].filter(number => !numbers.includes(number)).length).toBeLessThanOrEqual(
    16
  )
  await kill(second)
}, 90_000)

/** Cuts some bytes off the newest log of the origin's databases; returns its path. */
async function tearLog(profile: string): Promise<string> {
  const databases = join(profile, 'Default', 'IndexedDB')
  const folder = (await readdir(databases)).find(name => name.endsWith('.leveldb')) ?? ''
  const logs = (await readdir(join(databases, folder)))
    .filter(name => name.endsWith('.log'))
    .toSorted()
  const log = join(databases, folder, logs.at(-1) ?? '')
  const { size } = await stat(log)
  expect(size).toBeGreaterThan(1000)
  await truncate(log, size - 7)
  return log
}

/** Resolves once the file is no longer there. */
async function gone(file: string): Promise<void> {
  await expect.poll(() => existsSync(file), { timeout: 20_000, interval: 50 }).toBe(false)
}

test('a page that is reloaded while it writes opens its storage again and finds all that was acknowledged', async () => {
  const reloading = await start(join(place, 'reloaded'))
  const acknowledged = new Set<number>()
  await writeUntil(reloading.page, 0, 100, acknowledged)
  await reloading.page.reload()
  await expectAllThere(reloading.page, acknowledged)
  await kill(reloading)
}, 60_000)

test('an exhausted quota refuses a write entirely; reads and deletes continue, and writes resume once there is room', async () => {
  const started = await start(join(place, 'quota'))
  const { page } = started
  const session = await page.context().newCDPSession(page)
  const { origin } = new URL(address)
  await session.send('Storage.overrideQuotaForOrigin', { origin, quotaSize: 2 * 1024 * 1024 })
  const refused = await page.evaluate(async () => crashPage.writeUntilRefused())
  expect(refused).toMatchObject({ code: 'ERR_QUOTA', outcome: 'none' })
  expect(refused.rows).toBeGreaterThan(2)
  expect(
    await page.evaluate(async rows => crashPage.deleteAndGoOn(rows, false), refused.rows)
  ).toBe(refused.rows - 1)
  await session.send('Storage.overrideQuotaForOrigin', { origin })
  expect(await page.evaluate(async rows => crashPage.deleteAndGoOn(rows, true), refused.rows)).toBe(
    refused.rows - 1
  )
  // A full disk can tear Chromium's log, so such a page vouches for none of its storages.
  await takesPrecaution(page)
  await page.reload()
  expect(await takesPrecaution(page)).toBe(true)
  await kill(started)
}, 60_000)

test('a write that the quota refuses before its transaction begins ends with an error', async () => {
  const started = await start(join(place, 'quota of a queued write'))
  const session = await started.page.context().newCDPSession(started.page)
  await session.send('Storage.overrideQuotaForOrigin', {
    origin: new URL(address).origin,
    quotaSize: 2 * 1024 * 1024
  })
  expect(await started.page.evaluate(() => crashPage.writeTooMuchWhileQueued())).toBe('ERR_QUOTA')
  await kill(started)
}, 60_000)

test('at the quota, the reserve makes room to delete small rows', async () => {
  const started = await start(join(place, 'quota of small rows'))
  const session = await started.page.context().newCDPSession(started.page)
  await session.send('Storage.overrideQuotaForOrigin', {
    origin: new URL(address).origin,
    quotaSize: 2 * 1024 * 1024
  })
  const [before, after] = await started.page.evaluate(async () => crashPage.fillAndDelete())
  expect(before).toBeGreaterThan(1000)
  expect(after).toBe(0)
  await kill(started)
}, 60_000)

test('a write ends with an error when the data of the site is cleared while it commits', async () => {
  const started = await start(join(place, 'cleared'))
  const { page } = started
  const session = await page.context().newCDPSession(page)
  // The dialog stops the page, so it begins its transaction on a connection that the browser has
  // closed.
  await page.evaluate(`globalThis.beforeWrite = () => { const { transaction } = IDBDatabase.prototype
    IDBDatabase.prototype.transaction = function (...input) { if (input[0][0] === 'log') alert(); return transaction.apply(this, input) } }; 0`)
  const [shown, written] = [
    page.waitForEvent('dialog'),
    page.evaluate(async () => crashPage.writeOnce())
  ]
  const dialog = await shown
  await session.send('Storage.clearDataForOrigin', {
    origin: new URL(address).origin,
    storageTypes: 'indexeddb'
  })
  await session.send('Storage.getUsageAndQuota', { origin: new URL(address).origin })
  await dialog.dismiss()
  expect(await written).toMatch(/^ERR_(STORE_EVICTED|IDB_CONNECTION_LOST)$/)
  await kill(started)
})
