/**
 * `npm run long -- add-release [COMMIT]`: makes a commit a release, by default the one that is
 * checked out. It writes that commit's stored data into a new folder beside this file. From then on
 * CI checks that every later commit opens that data.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../../../src/cli/start/listen.ts'
import {
  authorityOf,
  createKey,
  createPeer,
  createSecret,
  issueTicket,
  type Peer
} from '../../../src/entry/nodejs.ts'
import { folderUntilExit } from '../../setup/folders.ts'
import { startBrowser } from '../../setup/launch.ts'
import { poll } from '../../setup/poll.ts'
import { projectFolder, readText } from '../../setup/project.ts'
import { Device, serveDevicePage } from '../../setup/releases/device.ts'
import { releasesFolder, type Expected, type StoredFolder } from '../../setup/releases/fixtures.ts'
import { hintsOf, keysOf, stopAll, untilMet } from '../../setup/releases/servers.ts'
import { saveAdditions } from './additions-samples.ts'
import { saveDepot } from './depot-samples.ts'
import { Draft } from './draft.ts'
import { saveGroup, saveMailbox } from './group-samples.ts'
import {
  likes,
  writeCollections,
  writeFeed,
  writeJobs,
  writeKeys,
  writeLists,
  writeLogs,
  writeOrders,
  type Writers
} from './samples.ts'
import { saveTeam } from './team-samples.ts'

const git = (...words: string[]): string =>
  execFileSync('git', words, { cwd: projectFolder, encoding: 'utf8' }).trim()
const [name = '', commit = '', committedAt] = git(
  'log',
  '-1',
  '--format=%h %H %cI',
  '--abbrev=7',
  process.argv[2] ?? 'HEAD',
  '--'
).split(' ')
const target = join(releasesFolder, name)
if (existsSync(target))
  stop(`${name} is a release already, and the files of a release never change.`)

// Only the tests may be newer than the release, so that the samples can be added afterwards.
const product = ['--', '.', ':!test']
const changed =
  `${git('diff', '--name-only', commit, ...product)}\n${git('ls-files', '--others', '--exclude-standard', ...product)}`.trim()
if (changed !== '')
  stop(
    `A release writes its own fixtures, and these files differ from ${name}. Commit them, or take them from ${name}:\n${changed}`
  )

const scratch = folderUntilExit('release')
const draft = new Draft(scratch)

/** The secret and the key of the ticket's authority are made for these files, and guard nothing. */
const options = { cluster: 'shop', secret: createSecret() }
/** A busy machine must not fail a sample. No timeout is stored. */
const timeoutMs = 60_000
const folderNames = ['a', 'b', 'c']
/** So many offline writes make the device move its log into pages. */
const offlineWrites = 1200

function stop(reason: string): never {
  console.error(reason)
  process.exit(1)
}

/**
 * The peers publish no address (`/webrtc` alone is none), so that whoever opens their folders later
 * dials no port of this run.
 */
async function startCluster(): Promise<{
  readonly peers: Writers
  readonly addresses: readonly string[]
}> {
  const [peers, addresses]: [Peer[], string[]] = [[], []]
  for (const [at, port] of (await freePorts('127.0.0.1', folderNames.length)).entries()) {
    const [address, storage] = [
      `/ip4/127.0.0.1/tcp/${port}/ws`,
      join(scratch, folderNames[at] ?? '')
    ]
    const peer = await createPeer({
      ...options,
      timeoutMs,
      storage,
      listen: [address],
      announce: ['/webrtc'],
      join: [...addresses]
    })
    peers.push(peer)
    addresses.push(`${address}/p2p/${peer.peerId}`)
  }
  await untilMet(peers)
  return { peers: peers as unknown as Writers, addresses }
}

async function agree(peers: readonly Peer[]): Promise<boolean> {
  const hashes = await Promise.all(
    peers.map(async peer => (await keysOf(peer)).map(({ hash }) => hash).join())
  )
  return new Set(hashes).size === 1
}

/**
 * Stops the last peer, writes a key that it misses, and saves the folders and a backup while a hint
 * for it is waiting.
 */
async function saveFolders(
  peers: Writers
): Promise<Required<Pick<Expected, 'folders' | 'hinted' | 'backup'>>> {
  const [a, b, c] = peers
  await poll(
    'the copies agree',
    async () => (await agree(peers)) && peers.every(peer => hintsOf(peer) === 0)
  )
  const keys = (await keysOf(c)).length
  await c.stop()
  const value = 'written while c was away'
  await a.put('hinted', null, value)
  await poll('a hint is stored', async () => hintsOf(a) + hintsOf(b) > 0 && (await agree([a, b])))
  const copies = await draft.saveBackup('backup.gz', a)
  assert.ok(
    copies > keys,
    'the backup has every key, beside the copies that were kept for the watches of documents'
  )
  const complete = (peer: Peer): StoredFolder => ({
    peerId: peer.peerId,
    keys: keys + 1,
    hints: hintsOf(peer)
  })
  const folders = {
    a: complete(a),
    b: complete(b),
    c: { peerId: c.peerId, keys, hints: 0, lacksHinted: true }
  }
  await stopAll([a, b])
  draft.pack('folders.tar.gz', folderNames)
  return { folders, hinted: [{ key: 'hinted', values: [value] }], backup: { copies, skipped: 0 } }
}

async function saveCluster(device: Device): Promise<Omit<Expected, 'ticket'>> {
  const first = await startCluster()
  const { keys, context } = await writeKeys(first.peers)
  // A second start moves LevelDB's logs into tables. What is written after it stays in the logs.
  await stopAll(first.peers)
  const { peers, addresses } = await startCluster()
  const [feed, jobs, lists] = [
    await writeFeed(peers),
    await writeJobs(peers),
    await writeLists(peers)
  ]
  const collections = [...(await writeCollections(peers)), jobs.counters]
  const data = {
    keys,
    collections,
    ...lists,
    documents: [...lists.documents, ...(await writeLogs(peers))],
    orders: await writeOrders(peers)
  }

  // The device reads everything, so that it keeps copies. Then it loses its network, and writes on.
  const deviceOptions = { ...options, storage: 'shop-data', listen: [] }
  const peerId = await device.call('start', { ...deviceOptions, timeoutMs, join: addresses })
  assert.deepEqual(await device.call('losses', data), [])
  await device.call('cutNetwork', true)
  const saved = await saveFolders(peers)
  await device.call('count', likes, 'post', offlineWrites)
  await device.call('put', 'offline', 'not delivered yet')
  await device.call('stop')
  const databases = await device.call('dumpDatabases')
  for (const [store, records] of databases.flatMap(({ stores }) => Object.entries(stores)))
    assert.notEqual(records.length, 0, `the samples leave the object store ${store} empty`)
  draft.save('device.json.gz', databases)

  const kept = {
    keys,
    lists: data.lists,
    collections: collections.filter(stored => stored.name !== likes.name)
  }
  const counted = { ...likes, entries: { post: Number(likes.entries['post']) + offlineWrites } }
  const offline = {
    keys: [{ key: 'offline', values: ['not delivered yet'] }],
    collections: [counted]
  }
  return {
    options,
    data,
    context,
    feed,
    jobs,
    ...saved,
    device: { options: deviceOptions, peerId, data: kept, offline }
  }
}

/**
 * A cluster with an authority. Its peer is an operator, because the ticket of a client would
 * expire.
 */
async function saveTicket(revoked: string): Promise<NonNullable<Expected['ticket']>> {
  const [cluster, key, role] = ['club', createKey(), 'operator'] as const
  const authority = authorityOf(key)
  let ticket = ''
  const edge = await createPeer({
    cluster,
    authority,
    storage: join(scratch, 'edge'),
    listen: [],
    ticket: ({ peerId }) => (ticket = issueTicket(key, { cluster, peerId, role }))
  })
  await edge.put('user:4/name', null, 'Ada')
  await edge.revoke(revoked)
  await edge.stop()
  draft.pack('ticket.tar.gz', ['edge'])
  return {
    cluster,
    key,
    authority,
    ticket,
    role,
    peerId: edge.peerId,
    revoked,
    data: { keys: [{ key: 'user:4/name', values: ['Ada'] }] }
  }
}

await saveDepot(draft)
await saveGroup(draft)
await saveMailbox(draft)
await saveAdditions(draft)
const [browser, page] = await Promise.all([startBrowser(), serveDevicePage(scratch)])
const [cluster] = await Promise.all([
  Device.open(browser, page).then(saveCluster),
  saveTeam(draft, ticketFor => Device.open(browser, page, ticketFor))
])
page.close()
await browser.close()
draft.save('expected.json', {
  ...cluster,
  ticket: await saveTicket(cluster.device.peerId)
} satisfies Expected)
draft.save('wire.proto', Buffer.from(readText('src/dynamo/protocol/wire/wire.proto')))
draft.save('release.json', { commit, committedAt })
draft.copyTo(target)
console.log(`Wrote ${target}. Check it with "npm test -- test/package/releases", and commit it.`)
