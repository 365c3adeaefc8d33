/**
 * What each release stored opens with today's code, whole. Every test works on a copy of the
 * release's files.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser } from 'playwright'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import * as library from '../../../src/entry/nodejs.ts'
import type { Peer, PeerOptions } from '../../../src/entry/nodejs.ts'
import { newFolder } from '../../setup/folders.ts'
import { startBrowser } from '../../setup/launch.ts'
import type { DatabaseDump } from '../../setup/releases/database-dump.ts'
import { Device, serveDevicePage } from '../../setup/releases/device.ts'
import { Release, rollbackReleases, triedReleases } from '../../setup/releases/fixtures.ts'
import {
  hintsOf,
  keysOf,
  loopback,
  serverLosses,
  startFolders,
  stopAll
} from '../../setup/releases/servers.ts'
import { collectionOf, keyOf, writeOn } from '../../setup/releases/stored-data.ts'
import { long } from '../../setup/sample.ts'
import type { TabPage } from '../../setup/tab-page.ts'
import { eventually, until } from '../../setup/until.ts'
import { caughtUp } from './feed-reader.ts'
import { expectSameFormat } from './format-numbers.ts'

const running: Peer[] = []
let scratch: string
let browser: Browser
let page: TabPage

beforeAll(async () => {
  scratch = newFolder('releases')
  ;[browser, page] = await Promise.all([startBrowser(), serveDevicePage(scratch)])
})

afterEach(() => stopAll(running.splice(0)))

afterAll(async () => {
  page.close()
  await browser.close()
  rmSync(scratch, { recursive: true, force: true })
})

async function start(options: PeerOptions): Promise<Peer> {
  const peer = await library.createPeer({ listen: loopback, ...options })
  running.push(peer)
  return peer
}

async function startCluster(
  release: Release,
  copy = release.unpack('folders.tar.gz', scratch)
): Promise<readonly [Peer, ...Peer[]]> {
  return (await startFolders(release, copy, start)) as readonly [Peer, ...Peer[]]
}

async function openDevice(release: Release): Promise<Device> {
  const device = await Device.open(browser, page)
  onTestFinished(() => device.close())
  await device.call('loadDatabases', release.json('device.json.gz'))
  return device
}

describe.each(triedReleases)('release $name', release => {
  const {
    options,
    folders,
    data,
    hinted = [],
    context,
    feed,
    jobs,
    backup,
    ticket,
    device: stored
  } = release.expected

  // A folder is opened alone, so that no other replica can hide a loss.
  test.each(Object.entries(folders))(
    'the folder %s has its peer id, its members, its hints and every value',
    async (name, folder) => {
      const peer = await start({
        ...options,
        storage: join(release.unpack('folders.tar.gz', scratch), name)
      })
      const idsOf = (members: readonly { readonly peerId: string }[]): readonly string[] =>
        members.map(({ peerId }) => peerId).toSorted()
      expect(peer.peerId).toBe(folder.peerId)
      expect(idsOf(peer.members())).toEqual(idsOf(Object.values(folders)))
      expect(hintsOf(peer)).toBe(folder.hints)
      // One owner cannot vouch that a document is empty, so a deleted one would not load.
      const documents = data.documents?.filter(({ isDeleted }) => isDeleted !== true) ?? []
      expect(
        await serverLosses(
          peer,
          { ...(folder.lacksHinted === true ? data : release.data), documents },
          { r: 1 }
        )
      ).toEqual([])
      expect(await keysOf(peer)).toHaveLength(folder.keys)
    }
  )

  test('the folders form their cluster, deliver their hints, take writes, and have everything after a restart', async () => {
    const copy = release.unpack('folders.tar.gz', scratch)
    const peers = await startCluster(release, copy)
    await until(() => peers.every(peer => hintsOf(peer) === 0))
    for (const peer of peers)
      expect((await keysOf(peer)).map(({ text }) => text)).toEqual(
        expect.arrayContaining(hinted.map(({ key }) => key))
      )
    expect(await serverLosses(peers.at(-1) ?? peers[0], release.data, { r: peers.length })).toEqual(
      []
    )
    const written = await writeOn({ library, peer: peers[0] }, release.data)
    await stopAll(peers)
    const [restarted] = await startCluster(release, copy)
    expect(await serverLosses(restarted, written, { r: peers.length })).toEqual([])
  })

  test('a stored context supersedes what it had seen, and nothing else', async () => {
    const peers = await startCluster(release)
    await peers[0].put(keyOf(context.key), library.asContext(context.token), 'written later')
    const after = { keys: [{ key: context.key, values: [...context.unseen, 'written later'] }] }
    expect(await serverLosses(peers[0], after, { r: peers.length })).toEqual([])
  })

  if (feed !== undefined && jobs !== undefined)
    test('a saved cursor is resumed at every peer, and a request that was counted is not counted again', async () => {
      const peers = await startCluster(release)
      for (const peer of peers)
        expect(await caughtUp(peer, feed.list, feed.saved)).toMatchObject({
          wasReset: false,
          copy: feed.items
        })
      const counters = collectionOf<number>(
        { library, peer: peers.at(-1) ?? peers[0] },
        jobs.counters
      )
      for (const id of Object.keys(jobs.counters.entries))
        for (const requestId of jobs.requestIds)
          await counters.update(id, count => (count ?? 0) + 1, { requestId })
      expect(
        await serverLosses(
          peers[0],
          { keys: [], collections: [jobs.counters] },
          { r: peers.length }
        )
      ).toEqual([])
    })

  if (backup !== undefined)
    test('a backup fills a new cluster with every value', async () => {
      const peer = await start({ ...options, storage: mkdtempSync(join(scratch, 'restored-')) })
      expect(
        await peer.import(new Uint8Array(release.bytes('backup.gz')), { stale: 'restore' })
      ).toMatchObject(backup)
      expect(await serverLosses(peer, release.data)).toEqual([])
    })

  if (ticket !== undefined)
    test('a key has the same authority, a ticket lets its peer in, and a revocation holds', async () => {
      const { cluster, key, authority } = ticket
      expect(library.authorityOf(key)).toBe(authority)
      const edge = await start({
        cluster,
        authority,
        ticket: ticket.ticket,
        storage: join(release.unpack('ticket.tar.gz', scratch), 'edge')
      })
      expect([edge.peerId, edge.status().ticket?.role]).toEqual([ticket.peerId, ticket.role])
      const guest = await start({
        cluster,
        authority,
        ticket: ({ peerId }) => library.issueTicket(key, { cluster, peerId, role: 'operator' }),
        storage: 'memory',
        weight: 0,
        join: edge.status().addresses.slice(0, 1)
      })
      expect(await serverLosses(guest, ticket.data)).toEqual([])
      expect(await edge.revoke(ticket.revoked)).toMatchObject({ changed: false })
    })

  const { offline } = stored
  if (offline === undefined)
    test("a browser's database shows every value, takes writes, and has everything after a reload", async () => {
      const device = await openDevice(release)
      expect(await device.call('start', stored.options)).toBe(stored.peerId)
      expect(await device.call('losses', stored.data)).toEqual([])
      const written = await device.call('writeOn', stored.data)
      await device.call('stop')
      await device.reload()
      await device.call('start', stored.options)
      expect(await device.call('losses', written)).toEqual([])
    })
  else
    test("a browser's database shows every value offline, and delivers what was written offline", async () => {
      const device = await openDevice(release)
      expect(await device.call('start', stored.options)).toBe(stored.peerId)
      expect(await device.call('losses', stored.data)).toEqual([])
      expect(await device.call('losses', offline)).toEqual([])
      const peers = await startCluster(release)
      expect(
        await serverLosses(peers[0], { keys: offline.keys.map(({ key }) => ({ key, values: [] })) })
      ).toEqual([])
      await device.call(
        'join',
        peers.flatMap(peer => peer.status().addresses.filter(address => address.includes('/ws/')))
      )
      await eventually(async () => expect(await serverLosses(peers[0], offline)).toEqual([]))
    })
})

// In the preview each tab had a database of its own. Today tabs share the first one.
test('what a second tab of the preview wrote alone reaches the server', long, async () => {
  const release = new Release('ab2b810')
  const { options, data } = release.expected.device
  const [database] = release.json<readonly [DatabaseDump]>('device.json.gz')
  const device = await Device.open(browser, page)
  onTestFinished(() => device.close())
  await device.call('loadDatabases', [{ ...database, name: `${database.name}~2` }])
  const server = await start({ cluster: options.cluster, storage: 'memory' })
  await device.call('start', {
    ...options,
    join: server.status().addresses.filter(address => address.includes('/ws/'))
  })
  await eventually(async () => expect(await serverLosses(server, data)).toEqual([]), 1000)
})

// This belongs with `formats.test.ts`, and stands here to share the browser.
test.each(rollbackReleases)(
  "a browser's database has the name and the object stores of $name, or a higher version",
  async release => {
    const device = await Device.open(browser, page)
    onTestFinished(() => device.close())
    await device.call('start', release.expected.device.options)
    await device.call('stop')
    const formatOf = (dumps: readonly DatabaseDump[]) => ({
      number: Math.max(...dumps.map(({ version }) => version)),
      content: dumps.map(({ name, stores }) => [name, ...Object.keys(stores)])
    })
    expectSameFormat(
      formatOf(release.json('device.json.gz')),
      formatOf(await device.call('dumpDatabases'))
    )
  }
)
