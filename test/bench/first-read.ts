/**
 * `npm run bench -- first-read [--devices 5]`: the time from `createPeer` to the first answered
 * `get` on a new device. The cluster has a secret, an edge peer with 200 keys, and one other tab.
 * Each device is a new browser profile.
 */
import { randomBytes } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { parseArgs } from 'node:util'
import { chromium, type Page } from 'playwright'
import { createPeer } from '../../src/entry/nodejs.ts'
import { newFolder } from '../setup/folders.ts'
import { serveTabPage } from '../setup/tab-page.ts'
import { chromiumFlags, findBrowser } from '../setup/browser.ts'

const { values } = parseArgs({ options: { devices: { type: 'string', default: '5' } } })
const folder = newFolder('first-read')
const ends: (() => unknown)[] = [() => rm(folder, { recursive: true, force: true })]

try {
  const [cluster, secret] = ['first-read', randomBytes(32).toString('base64url')]
  const edge = await createPeer({
    cluster,
    secret,
    storage: folder,
    relay: true,
    listen: ['/ip4/127.0.0.1/tcp/0/ws']
  })
  ends.push(() => edge.stop())
  await Promise.all(
    Array.from({ length: 200 }, (_, number) => edge.put(`key-${number}`, null, 'milk'))
  )
  const site = await serveTabPage(new URL('browser/page.ts', import.meta.url))
  ends.push(() => site.close())
  const executablePath = findBrowser()
  const browser = await chromium.launch({
    args: [...chromiumFlags],
    ...(executablePath === undefined ? {} : { executablePath })
  })
  ends.push(() => browser.close())

  const open = async (members: number): Promise<{ readonly page: Page; readonly ms: number }> => {
    const page = await browser.newPage()
    await page.goto(site.url)
    await page.waitForFunction('globalThis.benchmark !== undefined')
    const ms = await page.evaluate<number>(
      `benchmark.firstRead(...${JSON.stringify([cluster, edge.status().addresses, secret, 'key-7'])})`
    )
    await page.waitForFunction(`benchmark.members() === ${members}`, undefined, { polling: 100 })
    return { page, ms: Math.round(ms) }
  }
  console.log(`the first tab: ${(await open(2)).ms} ms`)
  const timesMs: number[] = []
  for (let device = 0; device < Number(values.devices); device++) {
    const { page, ms } = await open(3)
    timesMs.push(ms)
    await page.evaluate('benchmark.leave()')
    await page.close()
  }
  console.log(`a new device beside that tab: ${timesMs.join(', ')} ms; the goal is 1500`)
} finally {
  for (const end of ends.reverse()) await end()
}
