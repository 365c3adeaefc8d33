/**
 * `npm run upgrade`: three servers go from the newest release to today's code and back, one at
 * a time and under load. The release is built from git. A
 * client and a page of each version stay connected throughout, so each meets old, mixed and new
 * servers.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as today from '../../../src/entry/nodejs.ts'
import { startBrowser } from '../../setup/launch.ts'
import { poll } from '../../setup/poll.ts'
import { Device, serveDevicePage } from '../../setup/releases/device.ts'
import { newestRelease } from '../../setup/releases/fixtures.ts'
import {
  lossesOf,
  type StoredCollection,
  type StoredData,
  type StoredEntry
} from '../../setup/releases/stored-data.ts'
import { builtRelease } from './built-release.ts'
import { RollingCluster } from './rolling-cluster.ts'

const release = newestRelease()
const dist = join(builtRelease(release), 'dist')
const released = (await import(
  pathToFileURL(join(dist, 'entry', 'nodejs.js')).href
)) as typeof today
const programs = { old: join(dist, 'cli', 'main.js'), new: undefined }

const cluster = new RollingCluster()
await cluster.start(programs.old)
const clients = await Promise.all(
  [released, today].map(({ createPeer }) => createPeer(cluster.clientOptions))
)
for (const client of [...clients, ...clients]) cluster.addWriter(client)

const browser = await startBrowser()
const pages: Device[] = []
for (const library of [join(dist, 'entry', 'browser-split.js'), undefined]) {
  const page = await Device.open(browser, await serveDevicePage(cluster.folder, library))
  await page.call('start', {
    ...cluster.clientOptions,
    storage: 'shop-data',
    join: cluster.webSockets
  })
  pages.push(page)
}

const pageKeys: StoredEntry[] = []
const visits: StoredCollection = { name: 'visits', type: 'counter', entries: {} }
const pageData = (): StoredData => ({
  keys: pageKeys,
  collections: [{ ...visits, entries: { all: pageKeys.length } }]
})

/**
 * Each page writes a key, and adds to a counter that they share. Then both must see all that both
 * have written.
 */
async function usePages(): Promise<void> {
  for (const page of pages) {
    const key = `page-${pageKeys.length}`
    await page.call('put', key, key)
    await page.call('count', visits, 'all', 1)
    pageKeys.push({ key, values: [key] })
  }
  for (const page of pages)
    await poll(
      "each page sees the other's writes",
      async () => (await page.call('losses', pageData(), { r: 2 })).length === 0
    )
}

const versions = ['old', 'old', 'old']
const steps = [
  [0, 'new', 'SIGTERM'],
  [1, 'new', 'SIGKILL'],
  [2, 'new', 'SIGTERM'],
  [1, 'old', 'SIGTERM'],
  [0, 'old', 'SIGKILL'],
  [2, 'old', 'SIGTERM']
] as const

console.log(`"old" is release ${release.name}, and "new" is today's code`)
await cluster.writeMore(25)
await usePages()
for (const [index, version, signal] of steps) {
  await cluster.restart(index, programs[version], signal)
  versions[index] = version
  await cluster.repair(index)
  await cluster.writeMore(25)
  await usePages()
  await cluster.assertNoFaults()
  console.log(
    `${signal} of server ${index}: servers ${versions.join(' ')}, ${cluster.writes} writes acknowledged`
  )
}

const counters = [
  ...clients.map(client => client.metrics()),
  ...(await Promise.all(pages.map(page => page.call('metrics'))))
]
for (const counted of counters)
  assert.equal(counted['wire.malformed'], undefined, 'no client or page has refused a frame')
await browser.close()
console.log(await cluster.verify())
assert.deepEqual(
  await lossesOf(
    { library: today, peer: await today.createPeer(cluster.clientOptions) },
    pageData(),
    { r: 2 }
  ),
  []
)
console.log(
  `0 of ${2 * pageKeys.length} writes of the old and the new page lost, no malformed frame`
)
process.exit(0)
