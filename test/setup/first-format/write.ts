/**
 * Writes `storages.json.gz` with the code of the first two releases. The file never changes: this
 * script says what is in it.
 *
 *     node test/setup/first-format/write.ts CHECKOUT_OF_ab2b810 CHECKOUT_OF_817c4ac
 */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { gzipSync } from 'node:zlib'
import type * as Library from '../../../src/entry/nodejs.ts'
import { rowsOnDisk } from '../storage/disk-rows.ts'
import { newFolder } from '../folders.ts'
import {
  clusterEntries,
  clusterName,
  fixtureFile,
  requestIds,
  type DumpedPeer,
  type Fixture
} from './fixture.ts'
import { oddKeys } from './odd-keys.ts'

const load = (checkout = ''): Promise<typeof Library> =>
  import(pathToFileURL(join(checkout, 'src/entry/nodejs.ts')).href)
const [first, second] = [await load(process.argv[2]), await load(process.argv[3])]
const place = newFolder('first-format')
const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')

function start(
  release: typeof Library,
  name: string,
  others: readonly Library.Peer[] = []
): Promise<Library.Peer> {
  const addresses = others.flatMap(other => other.status().addresses.slice(0, 1))
  return release.createPeer({
    cluster: clusterName,
    storage: join(place, name),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    join: addresses
  })
}

async function dumped({ peerId }: Library.Peer, name: string): Promise<DumpedPeer> {
  const rows = await rowsOnDisk(first.filesystemStorage(join(place, name)))
  return { peerId, rows: rows.map(({ key, value }) => [base64(key), base64(value)]) }
}

async function writeSingle(): Promise<Omit<Fixture, 'cluster'>> {
  const peer = await start(first, 'single')
  for (const [index, { key }] of oddKeys.entries()) await peer.put(key, null, String(index))
  for (const key of ['plain', 'cart:1', 'both:x']) await peer.put(key, null, '["old"]')
  await peer.put(Uint8Array.of(0xff, 0, 4, ...Buffer.from('bothx')), null, '["binary"]')
  await peer.put('cart:42', null, '["milk"]')
  const tokenOf = async (key: string): Promise<string> =>
    Buffer.from((await peer.get(key)).context).toString('base64url')
  const tokens = { halfSeen: await tokenOf('cart:42'), empty: await tokenOf('cart:unwritten') }
  await peer.put('cart:42', null, '["tea"]')
  await peer.delete('cart:gone', (await peer.put('cart:gone', null, '["gone"]')).context)
  for (const requestId of requestIds) await peer.put('ids', null, 'same', { requestId })
  for (const fill of 'ab') await peer.put('large:1', null, fill.repeat(600_000))
  // The third write has seen only the second, so its context has a loose dot.
  await peer.put('loose:1', null, '1')
  await peer.put('loose:1', (await peer.put('loose:1', null, '2')).context, '3')
  await peer.stop()
  const single = await dumped(peer, 'single')
  const later = await start(second, 'single')
  for (const key of ['cart:42', 'ids']) await later.get(key).catch(() => undefined)
  for (const key of ['plain', 'cart:1', ['cart', '42'], 'new:key'] as const)
    await later.put(key, null, '["later"]')
  await pause(6000)
  await later.stop()
  return { single, mixed: await dumped(later, 'single'), tokens }
}

async function writeCluster(): Promise<Fixture['cluster']> {
  const peers: Library.Peer[] = []
  for (let index = 0; index < 5; index++) peers.push(await start(first, `peer-${index}`, peers))
  while (
    !peers.every(
      peer => peer.members().filter(({ status }) => status === 'up').length === peers.length
    )
  )
    await pause(100)
  const [writer, away] = [peers[0], peers[4]] as [Library.Peer, Library.Peer]
  for (let id = 0; id < clusterEntries; id++)
    await writer.put(`cart:${id}`, null, '["first"]', { w: 3 })
  await pause(6000)
  await away.stop()
  for (let id = 0; id < clusterEntries; id++) {
    const { context } = await writer.get(`cart:${id}`)
    if (id % 3 === 1) await writer.put(`cart:${id}`, context, '["second"]')
    if (id % 3 === 2) await writer.delete(`cart:${id}`, context)
  }
  await pause(6000)
  await Promise.all(peers.map(peer => peer.stop()))
  return Promise.all(peers.map((peer, index) => dumped(peer, `peer-${index}`)))
}

const fixture: Fixture = { ...(await writeSingle()), cluster: await writeCluster() }
writeFileSync(fixtureFile, gzipSync(JSON.stringify(fixture), { level: 9 }))
rmSync(place, { recursive: true })
