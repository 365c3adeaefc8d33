/**
 * What it costs to open an app again, counted in rows and bytes. The tests share one device, so each
 * needs those before it.
 */
import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Page } from 'playwright'
import { build, type Rolldown } from 'vite'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { idleCheckpointBytes } from '../../../src/dynamo/core/limits.ts'
import { startServer, type Peer } from '../../../src/entry/server.ts'
import { newFolder } from '../../setup/folders.ts'
import { openProfile } from '../../setup/launch.ts'
import { patienceMs } from '../../setup/patience.ts'
import { long } from '../../setup/sample.ts'
import { rowsShown, rules, tasksOf } from './reopening/model.ts'
import type { Reopened } from './reopening/page.ts'

declare const reopened: Promise<Reopened>

const ends: (() => unknown)[] = []
const site = { url: '', isOnline: true, isLoggedIn: true }
let server: Peer
let team: string
let page: Page
let tasks = 0

async function scriptsOfPage(): Promise<ReadonlyMap<string, string>> {
  const rolldownOptions = {
    input: fileURLToPath(new URL('reopening/page.ts', import.meta.url)),
    output: { entryFileNames: '[name].js', chunkFileNames: '[name].js' }
  }
  const { output } = (await build({
    configFile: false,
    logLevel: 'error',
    define: { 'process.env.NODE_ENV': '"production"' },
    build: { write: false, minify: false, modulePreload: false, rolldownOptions }
  })) as Rolldown.RolldownOutput
  return new Map(output.map(file => [`/${file.fileName}`, 'code' in file ? file.code : '']))
}

beforeAll(async () => {
  const folder = newFolder('reopening')
  ends.push(() => rm(folder, { recursive: true, force: true, maxRetries: 5 }))
  const mesh = await startServer({
    cluster: 'tasks',
    data: join(folder, 'server'),
    login: () => (site.isLoggedIn ? { user: 'ada' } : undefined),
    teams: rules,
    peer: { timeoutMs: patienceMs }
  })
  ends.push(mesh.stop)
  server = mesh.peer
  team = await mesh.teams.found('ada', 'Office')
  const backEnd = createServer((_, response) => response.end(String((site.isLoggedIn = false))))
  mesh.attach(backEnd)
  const scripts = await scriptsOfPage()
  // Offline it serves the page alone, as a service worker would.
  const front = createServer((request, response) => {
    const { pathname } = new URL(request.url ?? '', site.url)
    const script = scripts.get(pathname)
    if (script !== undefined)
      response
        .writeHead(200, { 'content-type': 'text/javascript', 'cache-control': 'max-age=86400' })
        .end(script)
    else if (!['/mesh', '/log-out'].some(path => pathname.startsWith(path)))
      response
        .writeHead(200, { 'content-type': 'text/html' })
        .end('<body><script type="module" src="/page.js"></script>')
    else if (site.isOnline) backEnd.emit('request', request, response)
    else request.destroy()
  }).on('upgrade', (request, socket, head) =>
    site.isOnline ? backEnd.emit('upgrade', request, socket, head) : socket.destroy()
  )
  await once(front.listen(0, '127.0.0.1'), 'listening')
  ends.push(() => front.close().closeAllConnections())
  site.url = `http://127.0.0.1:${(front.address() as AddressInfo).port}/`
  const browser = await openProfile(join(folder, 'browser'))
  ends.push(() => browser.close())
  page = await browser.newPage()
}, 120_000)

afterAll(async () => {
  for (const end of ends.toReversed()) await end()
})

const idOf = (number: number): string => `${number}`.padStart(6, '0')
const titleOf = (number: number): string => `Task ${number}`.padEnd(200, '.')

/** The bytes in the write-ahead log. Runs in the page. */
async function loggedBytes(): Promise<number> {
  const done = <Result>(request: IDBRequest<Result>): Promise<Result> =>
    new Promise(resolve => request.addEventListener('success', () => resolve(request.result)))
  const database = await done(indexedDB.open('dynamesh:tasks-ada'))
  const entries = await done(database.transaction('log').objectStore('log').getAll())
  database.close()
  return (entries as Uint8Array[]).reduce((sum, { length }) => sum + length, 0)
}

/** Fills the list up to so many tasks, and lets the device download all of them. */
async function growTo(size: number): Promise<void> {
  const list = tasksOf(server, team)
  for (let from = tasks; from < size; from += 5000)
    await server.batch(batch => {
      for (let at = from; at < Math.min(from + 5000, size); at++)
        batch.put(list, idOf(at), { title: titleOf(at) })
    })
  tasks = size
  await page.goto(site.url)
  await page.evaluate(async all => (await reopened).keepAll(all), size)
}

/** Leaves an edit in the log and in the outbox, and returns the rows that the next page reads. */
async function rowsOfReopening(isOnline: boolean): Promise<number> {
  const title = `Unsent, with ${tasks} tasks, ${isOnline ? 'online' : 'offline'}`
  await page.evaluate(async edit => (await reopened).editOffline(...edit), [
    idOf(1),
    title
  ] as const)
  await expect
    .poll(() => page.evaluate(loggedBytes), { timeout: patienceMs, interval: 100 })
    .toBeLessThan(idleCheckpointBytes)
  site.isOnline = isOnline
  await page.goto(`${site.url}?fast`)
  const first = await page.evaluate(async () => {
    const { titles, rowsRead } = await reopened
    return { titles, rowsRead }
  })
  site.isOnline = true
  expect(first.titles).toEqual(
    Array.from({ length: rowsShown }, (_, at) => titleOf(at)).with(1, title)
  )
  return first.rowsRead
}

async function rowsWith(size: number): Promise<readonly number[]> {
  await growTo(size)
  return [await rowsOfReopening(false), await rowsOfReopening(true)]
}

let rowsWithFew: readonly number[] = []

async function expectAsFewRowsWith(size: number): Promise<void> {
  const all = [...rowsWithFew, ...(await rowsWith(size))]
  expect(Math.max(...all)).toBeLessThanOrEqual(2 * Math.min(...all))
}

test('a page with 1,000 tasks shows the first 50 and its unsent edit before it has read all', async () => {
  rowsWithFew = await rowsWith(1000)
  expect(Math.min(...rowsWithFew)).toBeGreaterThan(rowsShown)
  expect(Math.max(...rowsWithFew)).toBeLessThan(1000)
}, 120_000)

test(
  'a page with 3,000 tasks reads as few rows for that, within twice',
  () => expectAsFewRowsWith(3000),
  120_000
)

test('so does a page with 100,000 tasks', { ...long, timeout: 900_000 }, () =>
  expectAsFewRowsWith(100_000)
)

test('a reload writes at most 100 kB', async () => {
  const written: number[] = []
  while (written.length < 3) {
    await page.reload()
    written.push(await page.evaluate(async () => (await reopened).bytesWritten()))
  }
  // One of them may take the log past its bound, and then moves the rows of earlier visits.
  const [, second, most] = written.toSorted((a, b) => a - b)
  expect(second).toBeLessThanOrEqual(100_000)
  expect(most).toBeLessThan(1_000_000)
}, 300_000)

test('after a sign-out, a page shows no row offline, and its tab does not name the user', async () => {
  await page.evaluate(async () => (await reopened).signOut())
  site.isOnline = false
  await page.reload()
  await page.waitForFunction(() => document.body.textContent !== '')
  expect(await page.evaluate(() => document.body.textContent)).toBe('ERR_NETWORK')
  expect(await page.evaluate(() => JSON.stringify(sessionStorage))).not.toContain('ada')
})
