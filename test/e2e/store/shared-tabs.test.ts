/**
 * Tabs and workers of one real Chromium share a peer. `npm run long -- tabs` is the long form, with
 * times.
 */
import type { Page } from 'playwright'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { isLong } from '../../setup/sample.ts'
import { deaths, Site } from '../../setup/shared-tabs/site.ts'

const site = new Site()
const patient = { timeout: 60_000, interval: 250 }

beforeAll(() => site.start())
afterAll(() => site.stop())
afterEach(() => {
  expect(site.errors.splice(0)).toEqual([])
})

/** The live list of each of so many tabs has reported that its peer has stopped. */
async function expectStopped(tabs: number): Promise<void> {
  await expect
    .poll(() => site.errors.map(error => error.split(' ')[0]), patient)
    .toEqual(Array(tabs).fill('ERR_CLOSED'))
  site.errors.length = 0
}

async function closeAll(): Promise<void> {
  await Promise.all([...site.tabs].map(page => page.close()))
  site.tabs.clear()
}

test.each([
  'closed',
  'crashed',
  'frozen',
  ...(isLong ? (['navigated', 'hanging'] as const) : [])
] as const)('four tabs write while their leader is %s, and every write counts once', async way => {
  while (site.tabs.size < 4) await site.open()
  await site.inAll(() => app.write(100))
  await site.killLeader(way)
  await site.verify()
  await site.leader()
  expect(new Set(await site.inAll(() => app.peer.peerId)).size).toBe(1)
  expect(site.edge.members().length).toBeLessThanOrEqual(2)
})

test('a page shows local data before the engine has arrived, and the contexts of those reads are good', async () => {
  const before = await (
    await site.leader()
  ).evaluate(async () => {
    await app.peer.put('note', null, 'old')
    await app.peer.stop()
    return app.list.snapshot().entries
  })
  await expectStopped(1)
  await closeAll()
  const engine = Promise.withResolvers<void>()
  site.engine = engine.promise
  const page = await site.open()
  await page.evaluate(() => app.drawnMs)
  expect(await page.evaluate(() => app.list.snapshot())).toMatchObject({
    entries: before,
    from: 'kept'
  })
  const read = await page.evaluateHandle(() => app.peer.get('note'))
  const written = read.evaluate(({ context, texts }) =>
    app.peer.put('note', context, `${texts.join()} and new`, { w: 1 })
  )
  engine.resolve()
  await written
  await expect
    .poll(async () => (await site.edge.get('note')).texts, patient)
    .toEqual(['old and new'])
})

test('a newer version takes over, and the older says that it must be reloaded', async () => {
  const older = await site.leader()
  const newer = await site.open('/newer/')
  await newer.evaluate(() => app.add())
  expect(await site.leader()).toBe(newer)
  await expect(older.evaluate(() => app.add())).rejects.toThrow('Reload this page')
  expect(site.errors.splice(0).map(error => error.split(' ')[0])).toEqual([
    'ERR_STORE_VERSION',
    'ERR_STORE_VERSION'
  ])
  await closeAll()
})

test('a follower exports, imports and forgets; no tab brings the database back, not even one that was frozen', async () => {
  const [leader, follower, frozen] = [await site.open(), await site.open(), await site.open()]
  const answer = await follower.evaluate(async () => {
    const told = new Promise(resolve =>
      app.peer.addEventListener('storage:persistence', ({ detail }) => resolve(detail))
    )
    await app.add('saved')
    return told
  })
  expect(answer).toEqual({ persistent: await leader.evaluate(() => navigator.storage.persisted()) })
  const { copies } = await follower.evaluate(async () => {
    const chunks = []
    for await (const chunk of app.peer.export()) chunks.push(chunk)
    return app.peer.import(new Blob(chunks))
  })
  expect(copies).toBeGreaterThan(0)

  await site.inAll(() =>
    app.peer.addEventListener('storage:forgotten', () => (window.name += 'signed out'))
  )
  const thaw = await deaths.frozen(frozen)
  await leader.evaluate(() => app.peer.cutNetwork(true))
  await leader.evaluate(() => app.add('unsent'))
  await expect(follower.evaluate(() => app.peer.forget({ timeoutMs: 0 }))).rejects.toThrow(
    'Nothing was deleted'
  )
  await leader.evaluate(() => app.peer.cutNetwork(false))
  expect(await follower.evaluate(() => app.peer.forget({ timeoutMs: 60_000 }))).toEqual({
    givenUp: 0
  })
  expect((await site.edge.get(['items', 'unsent'])).values).toHaveLength(1)
  await thaw?.()
  await expect
    .poll(() => site.inAll(() => `${window.name}, ${app.peer.status().state}`), patient)
    .toEqual(Array(3).fill('signed out, stopped'))
  await expectStopped(3)
  expect(await site.inAll(() => app.list.snapshot().entries)).toEqual([[], [], []])
  await site.inAll(() => app.peer.stop())
  expect(
    await leader.evaluate(async () => (await indexedDB.databases()).map(({ name }) => name))
  ).not.toContain('dynamesh:list')
  await closeAll()
})

function startWorker(
  page: Page,
  kind: 'Worker' | 'SharedWorker' | 'ServiceWorker',
  storage: string = kind
): Promise<unknown> {
  return page.evaluate(
    async ([kind, options]) => {
      const script = ['/app.js', { type: 'module' }] as const
      const workers = {
        Worker: () => new Worker(...script),
        SharedWorker: () => new SharedWorker(...script).port,
        ServiceWorker: () =>
          navigator.serviceWorker
            .register(...script)
            .then(async () => (await navigator.serviceWorker.ready).active)
      }
      const worker = await workers[kind]()
      const { port1, port2 } = new MessageChannel()
      worker?.postMessage(options, [port2])
      return new Promise(resolve => (port1.onmessage = ({ data }) => resolve(data)))
    },
    [kind, { ...site.options, storage: kind === 'ServiceWorker' ? 'list' : storage }] as const
  )
}

async function emptyPage(): Promise<Page> {
  const page = await site.browser.newPage()
  await page.goto(`${site.url}/empty`)
  return page
}

test.each([
  ['Worker', 'DedicatedWorkerGlobalScope'],
  ['SharedWorker', 'SharedWorkerGlobalScope']
] as const)('a %s runs the peer over WebSockets', async (kind, item) => {
  const page = await emptyPage()
  expect(await startWorker(page, kind)).toMatchObject({ tab: 'leader' })
  await expect
    .poll(async () => (await site.edge.get(['items', item])).values, patient)
    .toHaveLength(1)
  await page.close()
})

test('a page asks the browser to keep the data for a worker that leads', async () => {
  const empty = await emptyPage()
  await startWorker(empty, 'Worker', 'list')
  await site.browser.addInitScript(
    () => void (StorageManager.prototype.persist = async () => (console.log('asked'), true))
  )
  const asked = new Promise(resolve =>
    site.browser.once('page', page =>
      resolve(page.waitForEvent('console', line => line.text() === 'asked'))
    )
  )
  await site.open()
  await asked
  await empty.close()
  await closeAll()
})

test('a service worker uses the peer of an open tab, and says so when there is none', async () => {
  const empty = await emptyPage()
  expect(await startWorker(empty, 'ServiceWorker')).toBe('ERR_NO_TAB')
  const page = await site.open()
  expect(await startWorker(empty, 'ServiceWorker')).toMatchObject({
    tab: 'follower',
    peerId: await page.evaluate(() => app.peer.peerId)
  })
  await page.waitForFunction(() =>
    app.list.snapshot().entries.some(({ id }) => id === 'ServiceWorkerGlobalScope')
  )
})
