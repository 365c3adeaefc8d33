/** Apps of one origin that give `openGroups` no name, as on GitHub Pages. */
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { fileURLToPath } from 'node:url'
import type { Page } from 'playwright'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import type { Group } from '../../../src/entry/groups.ts'
import { createInvite, inviteLink } from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { newFolder } from '../../setup/folders.ts'
import { startBrowser } from '../../setup/launch.ts'
import type { DatabaseDump } from '../../setup/releases/database-dump.ts'
import { Release } from '../../setup/releases/fixtures.ts'
import { bundle } from '../../setup/tab-page.ts'

const script = await bundle(fileURLToPath(new URL('app-folders/page.ts', import.meta.url)))
/** Each page is the app, with the script that its query names. */
const server = createServer((request, response) => {
  const { pathname, searchParams } = new URL(request.url ?? '', 'http://site')
  const isScript = pathname.endsWith('.js')
  const source = searchParams.get('script')
  const tag =
    source === 'inline'
      ? `<script type="module">${script}</script>`
      : `<script type="module" src="${source}"></script>`
  response.setHeader('content-type', isScript ? 'text/javascript' : 'text/html')
  response.setHeader('access-control-allow-origin', '*')
  response.end(isScript ? script : `<meta charset="utf-8"><link rel="icon" href="data:,">${tag}`)
}).listen(0, '127.0.0.1')
await once(server, 'listening')
const { port } = server.address() as AddressInfo
const [site, otherSite] = [`http://127.0.0.1:${port}`, `http://localhost:${port}`]
const mailboxes = newFolder('mailboxes')
const relay = await startRelay({ port: 0, host: '127.0.0.1', mailboxes })
const browser = await startBrowser()
afterAll(async () => {
  server.close()
  await Promise.all([browser.close(), relay.stop()])
  rmSync(mailboxes, { recursive: true })
})

/** Returns a function that opens a page in a new tab of one browser. */
async function newDevice(origin = site) {
  const context = await browser.newContext()
  const errors: unknown[] = []
  context.on('weberror', error => errors.push(error.error()))
  onTestFinished(async () => {
    await context.close()
    expect(errors).toEqual([])
  })
  return async (path: string, source = 'assets/main.js'): Promise<Page> => {
    const page = await context.newPage()
    await page.goto(`${origin}${path}?script=${source}`)
    return page
  }
}

const namesOf = (groups: readonly Group[] = []) => groups.map(({ name }) => name).toSorted()
const names = async (page: Page) => namesOf(await page.evaluate(() => appTab.groups.list()))
const create = (page: Page, name: string, relays = relay.url) =>
  page.evaluate(options => appTab.groups.create(options), { name, relays })
const join = (page: Page, link: string) =>
  page.evaluate(async url => (await appTab.groups.join(url)) as Group, link)

test('apps in two folders keep their groups apart, until a link is opened in both', async () => {
  const open = await newDevice()
  const [shop, trips] = [await open('/shop/'), await open('/trips/')]
  // No relay listens there, so `sync` reports the group in each app that has it.
  const { id, invite } = await create(shop, 'Flat', 'http://127.0.0.1:1')
  await shop.evaluate(own => appTab.visit(own, 'milk'), id)
  const root = await open('/')
  await join(root, inviteLink(site, createInvite({ relays: relay.url })))

  expect(await names(trips)).toEqual([])
  expect(await trips.evaluate(() => appTab.live())).toEqual([])
  expect(await trips.evaluate(() => appTab.groups.sync())).toEqual([])
  expect(await shop.evaluate(() => appTab.groups.sync())).toMatchObject([{ id }])
  const codes = await trips.evaluate(other => {
    const { groups } = appTab
    const calls = [
      groups.open(other),
      groups.rename(other, 'Rome'),
      groups.replaceLink(other),
      groups.forget(other, { force: true })
    ]
    return Promise.all(
      calls.map(call => call.catch((error: unknown) => (error as { code: string }).code))
    )
  }, id)
  expect(codes).toEqual(Array.from({ length: 4 }, () => 'ERR_NOT_FOUND'))

  await join(trips, inviteLink(site, invite))
  expect(await trips.evaluate(own => appTab.visit(own), id)).toEqual(['milk'])
  expect(await Promise.all([shop, trips, root].map(names))).toEqual([['Flat'], ['Flat'], ['']])
})

test('apps below one folder keep their groups apart', async () => {
  const open = await newDevice()
  const [shop, trips] = [await open('/apps/shop/'), await open('/apps/trips/')]
  await create(shop, 'Flat')
  await create(trips, 'Rome')
  const route = await open('/apps/shop/lists/1/items/2', '/apps/shop/assets/main.js')
  expect(await Promise.all([shop, trips, route].map(names))).toEqual([['Flat'], ['Rome'], ['Flat']])
  const found = await trips.evaluate(() =>
    appTab.openGroups({ otherFolders: ['/apps/shop/'] }).list()
  )
  expect(namesOf(found)).toEqual(['Flat', 'Rome'])
})

test.for([
  ['at the root', '/assets/main.js', ['/lists/1', '/', '/assets/7']],
  ['with an inline script', 'inline', ['/lists/1', '/settings/name']],
  ['with its script on a CDN', `${otherSite}/lists/main.js`, ['/lists/1', '/settings/name']],
  ['in a folder', '/shop/assets/main.js', ['/shop/lists/1', '/shop', '/Shop/']]
] as const)('an app %s has the same groups on each route', async ([, source, routes]) => {
  const open = await newDevice()
  const pages = await Promise.all(routes.map(route => open(route, source)))
  await Promise.all(pages.map((page, index) => create(page, routes[index] ?? '')))
  for (const page of pages) expect(await names(page)).toEqual(routes.toSorted())
})

test('a service worker has the groups of its page', async () => {
  const open = await newDevice()
  const apps = [
    ['/', '/lists/1', '/assets/main.js'],
    ['/shop/', '/shop/', 'assets/main.js'],
    ['/trips/', '/trips/', `${otherSite}/main.js`],
    ['/apps/notes/', '/apps/notes/7', '/apps/notes/assets/main.js']
  ] as const
  const seen = []
  for (const [folder, path, source] of apps) {
    const page = await open(path, source)
    await create(page, folder)
    const [worker] = await Promise.all([
      page.context().waitForEvent('serviceworker'),
      page.evaluate(async url => {
        await navigator.serviceWorker.register(url, { type: 'module' })
      }, `${folder}sw.js`)
    ])
    seen.push(namesOf(await worker.evaluate(() => appTab.groups.list())))
  }
  expect(seen).toEqual([['/'], ['/shop/'], ['/trips/'], ['/apps/notes/']])
})

test('an app that has moved names its old folder, and has its groups again', async () => {
  const open = await newDevice()
  await create(await open('/shop/'), 'Flat')
  await create(await open('/trips/'), 'Rome')
  const store = await open('/store/')
  const found = await store.evaluate(() => appTab.openGroups({ otherFolders: ['/shop/'] }).list())
  expect(namesOf(found)).toEqual(['Flat'])
})

test('a group that 0.10.0 has stored stays in each folder, also after a write', async () => {
  const open = await newDevice()
  const [shop, trips] = [await open('/shop/'), await open('/trips/')]
  const { plain } = new Release('827ddbd').json<{ plain: { databases: DatabaseDump[] } }>(
    'trips.json.gz'
  )
  await shop.evaluate(
    json => appTab.loadDatabases(JSON.parse(json) as never),
    JSON.stringify(plain.databases)
  )
  const [{ id, invite }] = (await shop.evaluate(() => appTab.groups.list())) as [Group]
  await join(shop, inviteLink(site, invite))
  await shop.evaluate(own => appTab.groups.rename(own, 'Old'), id)
  await create(shop, 'New')
  expect([await names(shop), await names(trips)]).toEqual([['New', 'Old'], ['Old']])
})

test('a record that 0.11.0 has stored keeps its folders, and its dropped relay for 90 days', async () => {
  const open = await newDevice()
  const [shop, trips] = [await open('/shop/'), await open('/trips/')]
  // Only the ports differ between runs.
  const record = `{"id":"5f1c0a9be2d34477","name":"Flat","invite":{"cluster":"group-8d8c9015df2a63521c2b5e2e616675e4","secret":"k7mqp-x2vr9-hd4tn-8wzbe-c5yfj","relays":["${site}/old"],"replicas":"all"},"movingFrom":[],"isFounder":true,"hasNews":false,"lastUse":1,"folders":["${site}/shop/"],"syncedRelays":["${relay.url}"],"droppedRelays":[{"url":"${site}/old","sinceWallMs":1799000000000}]}`
  const database = `{"name":"dynamesh-groups","version":1,"keyPaths":{"groups":"id"},"stores":{"groups":[["5f1c0a9be2d34477",${record}]]}}`
  await shop.evaluate(json => appTab.loadDatabases([JSON.parse(json) as never]), database)
  expect([await names(shop), await names(trips)]).toEqual([['Flat'], []])
  const droppedOnDay = async (day: number) => {
    await shop.clock.setSystemTime(1_799_000_000_000 + day * 86_400_000)
    return shop.evaluate(async relays => {
      await using peer = await appTab.openGroups({ relays }).open('5f1c0a9be2d34477')
      return peer.status().droppedMailboxes?.map(({ url }) => url)
    }, relay.url)
  }
  expect([await droppedOnDay(89), await droppedOnDay(91)]).toEqual([[`${site}/old`], []])
})

test('a device link brings each group to its own folder, or to the new domain of its app', async () => {
  const [phone, laptop] = [await newDevice(), await newDevice()]
  const shop = await phone('/shop/')
  await create(shop, 'Flat')
  await create(await phone('/trips/'), 'Rome')
  const link = await shop.evaluate(() => appTab.groups.people.deviceLink(location.href))
  const [linked, moved] = [await laptop('/shop/'), await (await newDevice(otherSite))('/')]
  for (const page of [linked, moved])
    await page.evaluate(url => appTab.groups.people.linkDevice(url, { confirm: () => true }), link)
  expect([await names(linked), await names(await laptop('/trips/'))]).toEqual([['Flat'], ['Rome']])
  expect(await names(moved)).toContain('Flat')
})

test('an invitation adds its group to the folder in which it is opened', async () => {
  const [ada, ben] = [await (await newDevice())('/shop/'), await newDevice()]
  const { id } = await create(ada, 'Flat')
  const { link } = await ada.evaluate(
    own => appTab.groups.people.invite(own, { name: 'Ben', page: location.href }),
    id
  )
  const [shop, trips] = [await ben('/shop/'), await ben('/trips/')]
  await join(shop, link)
  expect([await names(shop), await names(trips)]).toEqual([[''], []])
  await join(trips, link)
  expect([await names(shop), await names(trips)]).toEqual([[''], ['']])
})

test("a lockout warns of another folder's group that the lost phone keeps", async () => {
  const open = await newDevice()
  const [shop, trips] = [await open('/shop/'), await open('/trips/')]
  // This link has no owner who could replace it.
  await join(shop, inviteLink(site, createInvite({ relays: relay.url })))
  await create(trips, 'Rome')
  const warning = trips.evaluate(() => appTab.profileWarning())
  await trips.getByRole('button', { name: 'I lost a phone' }).click()
  await trips.getByRole('button', { name: 'Lock out' }).click()
  expect(await warning).toContain('The lost phone keeps Shared group,')
})
