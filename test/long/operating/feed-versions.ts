/**
 * `npm run long -- feed-versions`: three servers go from the last release without feeds to today's
 * code and back, one at a time. A feed and a watch of today's code, and a watch and a page of that
 * release, follow one list throughout. Each must show every change.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as today from '../../../src/entry/nodejs.ts'
import { startBrowser } from '../../setup/launch.ts'
import { Device, serveDevicePage } from '../../setup/releases/device.ts'
import { releases } from '../../setup/releases/fixtures.ts'
import { poll } from '../../setup/scrape.ts'
import { builtRelease } from './built-release.ts'
import { RollingCluster } from './rolling-cluster.ts'

const list = 'todos'
const release =
  releases.find(({ name }) => name === '817c4ac') ?? assert.fail('the release has no fixtures')
const dist = join(builtRelease(release), 'dist')
const released = (await import(
  pathToFileURL(join(dist, 'entry', 'nodejs.js')).href
)) as typeof today
const programs = { old: join(dist, 'cli', 'main.js'), new: undefined }

const cluster = new RollingCluster()
await cluster.start(programs.old)
const [oldClient, newClient] = [
  await released.createPeer(cluster.clientOptions),
  await today.createPeer(cluster.clientOptions)
]
const writer = await today.createPeer({ ...cluster.clientOptions, timeoutMs: 30_000 })
const browser = await startBrowser()
const oldPage = await Device.open(
  browser,
  await serveDevicePage(cluster.folder, join(dist, 'entry', 'browser-split.js'))
)
await oldPage.call('start', {
  ...cluster.clientOptions,
  storage: 'shop-data',
  join: cluster.webSockets
})
await oldPage.call('watchList', list)

const written = new Map<string, string>()
const fed = new Map<string, string>()
const feed = { resets: 0, cursor: '' }
const watched = new Map<today.Peer, readonly string[]>()
const linesOf = (items: ReadonlyMap<string, string>): string[] =>
  [...items].map(([item, value]) => `${item}=${value}`).sort()

async function follow(): Promise<void> {
  for await (const { changes, reset, cursor } of newClient.changes(list)) {
    if (reset) fed.clear()
    for (const { itemText = '', texts } of changes)
      void (texts.length === 0 ? fed.delete(itemText) : fed.set(itemText, texts.join()))
    Object.assign(feed, { cursor, resets: feed.resets + Number(reset) })
  }
}

async function watch(client: today.Peer): Promise<void> {
  for await (const { entries } of client.watchRange(list))
    watched.set(
      client,
      entries.map(({ itemText, texts }) => `${itemText}=${texts.join()}`)
    )
}

const versions = ['old', 'old', 'old']
let round = 0

/** Adds, changes and deletes an item, and waits for each reader. */
async function change(): Promise<void> {
  round += 1
  for (const item of ['edited', `added-${round}`, `passing-${round}`]) {
    await writer.update([list, item], () => `round ${round}`, { w: 2 })
    written.set(item, `round ${round}`)
  }
  if (written.delete(`passing-${round - 1}`))
    await writer.delete([list, `passing-${round - 1}`], null, { force: true, w: 2 })
  const readers = {
    "today's feed": async () => linesOf(fed),
    "today's watch": async () => watched.get(newClient),
    'the old watch': async () => watched.get(oldClient),
    'the old page': () => oldPage.call('watched')
  }
  for (const [name, shown] of Object.entries(readers))
    await poll(
      `${name} shows round ${round}`,
      async () => (await shown())?.toSorted().join() === linesOf(written).join()
    )
  const hasCursor = versions.includes('new')
  await poll(
    'the feed has a cursor just where an owner serves feeds',
    () => feed.cursor.length > 'c1.'.length === hasCursor
  )
  await cluster.assertNoFaults()
  console.log(
    `servers ${versions.join(' ')}: all four readers show ${written.size} items; the feed has had ${feed.resets} resets`
  )
}

void Promise.all([follow(), watch(oldClient), watch(newClient)])
await change()
for (const [index, version] of [0, 1, 2, 0, 1, 2].map(
  (server, step) => [server, step < 3 ? 'new' : 'old'] as const
)) {
  await cluster.restart(index, programs[version], index === 1 ? 'SIGKILL' : 'SIGTERM')
  versions[index] = version
  await change()
}
for (const counted of [oldClient.metrics(), newClient.metrics(), await oldPage.call('metrics')])
  assert.equal(counted['wire.malformed'], undefined, 'no client or page has refused a frame')
await browser.close()
console.log('no frame was refused')
process.exit(0)
