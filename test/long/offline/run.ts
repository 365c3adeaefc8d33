/**
 * `npm run long -- offline`: a page in Chromium keeps 20 lists with 100,000 entries offline, over a
 * link that breaks after each megabyte. The browser is then started again without a server.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import { chromium, type Page } from 'playwright'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { createPeer, text } from '../../../src/entry/nodejs.ts'
import { newFolder } from '../../setup/folders.ts'
import { launchOptions } from '../../setup/launch.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import type { OfflinePage } from './page.ts'

const lists = Array.from({ length: 20 }, (_, index) => `parts-${index}`)
const entries = 100_000
const breakEveryBytes = 1_000_000

const [port = 0, linkPort = 0] = await freePorts('127.0.0.1', 2)
const server = await createPeer({
  cluster: 'parts',
  storage: 'memory',
  durable: true,
  timeoutMs: 120_000,
  listen: [`/ip4/127.0.0.1/tcp/${port}/ws`],
  announce: [`/ip4/127.0.0.1/tcp/${linkPort}/ws`]
})
const sockets = new Set<Socket>()
let [fetchedBytes, breaks] = [0, 0]
const link = createServer({ noDelay: true }, near => {
  const far = connect({ port, host: '127.0.0.1', noDelay: true })
  sockets.add(near)
  near.on('error', () => undefined).on('close', () => far.destroy())
  far.on('error', () => undefined).on('close', () => near.destroy())
  near.pipe(far)
  far.on('data', (data: Uint8Array) => {
    if (!sockets.has(near)) return
    fetchedBytes += data.length
    near.write(data)
    if (fetchedBytes < (breaks + 1) * breakEveryBytes) return
    breaks++
    for (const socket of sockets) socket.destroySoon()
    sockets.clear()
  })
}).listen(linkPort, '127.0.0.1')
await once(link, 'listening')

const storedBytes = await fill()
console.log(`the server has ${entries} entries, whose ids and values take ${storedBytes} bytes`)
const served = await serveTabPage(new URL('page.ts', import.meta.url))
const profile = newFolder('offline')

const ready = await inBrowser('the first download', async page => {
  const json = { join: server.status().addresses }
  await page.route(`${served.url}mesh/dynamesh.json`, route => route.fulfill({ json }))
  return page.evaluate(given => (globalThis as unknown as OfflinePage).keep(given), lists)
})
const ratio = fetchedBytes / storedBytes
console.log(`fetched ${fetchedBytes} bytes, ${ratio.toFixed(2)} times theirs, in ${breaks} breaks`)
link.close()
await server.stop()
const offline = await inBrowser('the start without a server', page =>
  page.evaluate(given => (globalThis as unknown as OfflinePage).count(given), lists)
)
rmSync(profile, { recursive: true })
assert.deepEqual([ready.isReady, ready.lists, offline.lists], [true, lists.length, lists.length])
assert.ok(breaks > 0 && ratio <= 1.3, 'too much was fetched, or the link never broke')
assert.equal(offline.shown, entries)
console.log('1 passed, 0 failed')
process.exit(0)

/** Returns the bytes of the ids and the stored values. The text is random, and so packs badly. */
async function fill(): Promise<number> {
  const collections = lists.map(list => server.collection(list, { of: text() }))
  const numbers = Array.from({ length: entries }).keys()
  const work = async (): Promise<void> => {
    for (const number of numbers) {
      const value = `part-${number} ${randomBytes(66).toString('base64')}`
      await collections[number % lists.length]?.put(`part-${number}`, value)
    }
  }
  await Promise.all(Array.from({ length: 200 }, work))
  let bytes = 0
  for (const list of lists)
    for await (const { changes, isCurrent } of server.changes(list)) {
      for (const { item, values } of changes) bytes += item.length + (values[0]?.length ?? 0)
      if (isCurrent) break
    }
  return bytes
}

async function inBrowser<Result>(
  what: string,
  act: (page: Page) => Promise<Result>
): Promise<Result> {
  const browser = await chromium.launchPersistentContext(profile, launchOptions([]))
  try {
    const page = await browser.newPage()
    await page.goto(served.url)
    await page.waitForFunction(() => 'keep' in globalThis)
    const beginMs = performance.now()
    const result = await act(page)
    console.log(`${what} took ${Math.round((performance.now() - beginMs) / 1000)} s:`, result)
    return result
  } finally {
    await browser.close()
  }
}
