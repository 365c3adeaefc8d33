/** Stored indexes in real tabs: reloads, several tabs, a new link, a lost database, and forgetting. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Page } from 'playwright'
import { build, preview, type Plugin } from 'vite'
import { afterAll, expect, test } from 'vitest'
import { startRelay } from '../../../src/entry/relay.ts'
import { newFolder } from '../../setup/folders.ts'
import { startBrowser } from '../../setup/launch.ts'
import { until } from '../../setup/until.ts'

const folder = newFolder('indexes')
const mailboxes = join(folder, 'mailboxes')
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
// The page is built as an app's is, so that the engine is a script of its own.
const config = {
  root: fileURLToPath(new URL('.', import.meta.url)),
  configFile: false,
  logLevel: 'error',
  build: { outDir: join(folder, 'site') }
} as const
await build(config)
/** While this is set, a request for the engine calls it, and gets no answer. */
let onEngineHeld: (() => void) | undefined
const holdingEngine: Plugin = {
  name: 'hold-engine',
  configurePreviewServer: ({ middlewares }) =>
    void middlewares.use((request, _response, next) =>
      request.url?.includes('browser-engine') === true && onEngineHeld ? onEngineHeld() : next()
    )
}
const site = await preview({
  ...config,
  plugins: [holdingEngine],
  preview: { host: '127.0.0.1', port: 0, headers: { 'cache-control': 'no-store' } }
})
const url = site.resolvedUrls?.local[0] ?? ''
const browser = await startBrowser()
afterAll(async () => {
  await Promise.all([browser.close(), site.close(), relay.stop()])
  rmSync(folder, { recursive: true })
})

test('an index is built once for all visits, tabs and links, and goes with its group', async () => {
  const device = await browser.newContext()
  const errors: unknown[] = []
  device.on('weberror', error => errors.push(error.error()))
  const newPage = async () => {
    const page = await device.newPage()
    await page.goto(url)
    return page
  }
  const visit = async (version = 1) => {
    const page = await newPage()
    return { page, tab: await page.evaluateHandle(each => indexTab.open(each), version) }
  }
  type Visit = Awaited<ReturnType<typeof visit>>
  const last = ({ tab }: Visit) => tab.evaluate(each => each.last())
  const indexed = ({ tab }: Visit) => tab.evaluate(each => each.indexed())
  const current = ({ tab }: Visit) => tab.evaluate(({ index }) => index.current())
  const add = ({ tab }: Visit, at: number) =>
    tab.evaluate(async (each, time) => {
      await each.log.put(`e${time}`, { at: time })
      return each.last()
    }, at)

  const home = await newPage()
  await home.evaluate(relays => indexTab.groups.create({ relays }), relay.url)
  const first = await visit()
  await first.tab.evaluate(({ peer, log }) =>
    peer.batch(batch => {
      for (let at = 0; at < 1000; at++) batch.put(log, `e${at}`, { at })
    })
  )
  expect(await last(first)).toBe('e999')
  await current(first)
  await first.page.close()

  // Two tabs share the stored index, and a third has another version of it.
  const [one, two, other] = [await visit(), await visit(), await visit(2)]
  await two.tab.evaluate(({ live }) => void live.subscribe(() => undefined))
  expect(await last(other)).toBe('e0')
  for (let at = 1000; at < 1006; at++) {
    const writer = at % 2 === 0 ? one : two
    expect(await add(writer, at)).toBe(`e${at}`)
    await until(() =>
      two.tab.evaluate(({ live }, id) => live.snapshot().entries[0]?.id === id, `e${at}`)
    )
    await current(writer)
  }
  expect(await last(other)).toBe('e0')
  expect(await one.tab.evaluate(({ index }) => index.count())).toBe(1006)

  await one.tab.evaluate(({ id }) => indexTab.groups.replaceLink(id))
  expect(await add(two, 2000)).toBe('e2000')
  await current(two)
  for (const each of [one, two]) expect(await indexed(each)).toBeLessThan(500)
  await Promise.all([one, two, other].map(({ page }) => page.close()))

  // The stored rows are shown while the engine's script is still on its way.
  const engineAsked = Promise.withResolvers<void>()
  onEngineHeld = engineAsked.resolve
  const { page: early, tab: earlyTab } = await visit()
  await earlyTab.evaluate(({ live }) => void live.subscribe(() => undefined))
  await until(() => earlyTab.evaluate(({ live }) => live.snapshot().entries[0]?.id === 'e2000'))
  await engineAsked.promise
  onEngineHeld = undefined
  await early.close()

  const later = await visit()
  expect(await last(later)).toBe('e2000')
  expect(await indexed(later)).toBeLessThan(500)

  // The indexes are deleted under a running page, as when they give way on a full disk.
  await home.evaluate(async () => {
    for (const name of await indexTab.databases()) indexedDB.deleteDatabase(name)
  })
  await until(async () => (await home.evaluate(() => indexTab.databases())).length === 0)
  expect(await add(later, 2001)).toBe('e2001')
  await current(later)
  expect(await later.tab.evaluate(({ index }) => index.count())).toBe(1008)
  await later.page.close()

  // A start deletes the indexes of a storage that has gone.
  await home.evaluate(
    () =>
      new Promise(resolve => {
        const opening = indexedDB.open('dynamesh-indexes:dynamesh:gone')
        opening.onsuccess = () => resolve(opening.result.close())
      })
  )
  const final = await visit()
  await current(final)
  await until(
    async () => !(await home.evaluate(() => indexTab.databases())).join().includes(':gone')
  )
  expect(await home.evaluate(() => indexTab.databases())).toHaveLength(1)
  const id = await final.tab.evaluate(each => each.id)
  await final.page.close()

  // The page that forgets the group has never used an index.
  await home.evaluate(group => indexTab.groups.forget(group, { force: true }), id)
  expect(await home.evaluate(() => indexTab.databases())).toEqual([])
  expect(errors).toEqual([])
})

test('two tabs whose closures agree at first each keep their own results', async () => {
  const device = await browser.newContext()
  const [one, two] = [await device.newPage(), await device.newPage()]
  await Promise.all([one.goto(url), two.goto(url)])
  await one.evaluate(relays => indexTab.groups.create({ relays }), relay.url)
  const up = await one.evaluateHandle(() => indexTab.openSigned(1))
  await up.evaluate(({ log }) => log.put('a', { at: 1 }))
  expect(await up.evaluate(({ keys }) => keys())).toEqual([1])
  const down = await two.evaluateHandle(() => indexTab.openSigned(-1))
  expect(await down.evaluate(({ keys }) => keys())).toEqual([1])
  const added: number[] = []
  for (const [turn, writer] of [up, down, up].entries()) {
    added.push(100 + turn)
    await writer.evaluate(({ log }, at) => log.put(`e${at}`, { at }), 100 + turn)
    expect(await up.evaluate(({ keys }) => keys())).toEqual([1, ...added])
    expect(await down.evaluate(({ keys }) => keys())).toEqual([
      ...added.map(at => -at).reverse(),
      1
    ])
  }
  await device.close()
})

test('an erasure takes its words from a search that is not opened again, also at a friend', async () => {
  const newDevice = async () => (await browser.newContext()).newPage()
  const [ada, ben] = [await newDevice(), await newDevice()]
  const visit = async (page: Page, link?: string) => {
    await page.goto(url)
    return page.evaluateHandle(given => indexTab.openNotes(...given), [relay.url, link] as const)
  }
  const hasWord = async (page: Page) =>
    (await page.evaluate(() => indexTab.storedIndexes())).includes('swordfish')
  const own = await visit(ada)
  await own.evaluate(({ notes }) => notes.put('bank', 'swordfish'))
  const his = await visit(ben, await own.evaluate(({ link }) => link))
  for (const tab of [own, his])
    await until(() => tab.evaluate(({ search }) => search().count('sword')))
  for (const page of [ada, ben]) await until(() => hasWord(page))

  await ben.goto(url)
  const later = await visit(ada)
  await later.evaluate(async ({ notes }) => {
    await notes.delete('bank')
    await notes.history.emptyBin()
  })
  await until(async () => !(await hasWord(ada)))
  await visit(ben)
  await until(async () => !(await hasWord(ben)))
  await Promise.all([ada, ben].map(page => page.context().close()))
})

test('indexes give way to a write on a full disk, and go on in memory', async () => {
  const page = await (await browser.newContext()).newPage()
  await page.goto(url)
  const session = await page.context().newCDPSession(page)
  const origin = new URL(url).origin
  await session.send('Storage.overrideQuotaForOrigin', { origin, quotaSize: 6_000_000 })
  await page.evaluate(relays => indexTab.groups.create({ relays }), relay.url)
  expect(await page.evaluate(() => indexTab.fillDisk())).toEqual({ hadIndexes: true, count: 21 })
})
