/**
 * `npm run long -- add-release`: makes the commit that is checked out a release. It writes that commit's stored data, names, declarations
 * and programs into a new folder beside this file. From then on `npm test` holds every later commit to them.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { authorityOf, createKey, createPeer, createSecret, issueTicket, type Peer } from '../../../src/entry/nodejs.ts'
import { startBrowser } from '../../setup/launch.ts'
import { projectFolder } from '../../setup/project.ts'
import { readmeBlocks } from '../../setup/readme-blocks.ts'
import { Device, serveDevicePage } from '../../setup/releases/device.ts'
import { releasesFolder, type Expected, type StoredFolder } from '../../setup/releases/fixtures.ts'
import { hintsOf, keysOf, stopAll, untilMet } from '../../setup/releases/servers.ts'
import { poll } from '../../setup/scrape.ts'
import { Declarations } from './declarations.ts'
import { declarationsOf, readFiles } from './programs.ts'
import { likes, writeCollections, writeKeys, writeLists, type Writers } from './samples.ts'
import { commandNames, outputNames, runtimeNames, type Surface } from './surface.ts'

const git = (...words: string[]): string => execFileSync('git', words, { cwd: projectFolder, encoding: 'utf8' }).trim()
const [name = '', commit, committedAt] = git('log', '-1', '--format=%h %H %cI', '--abbrev=7').split(' ')
const target = join(releasesFolder, name)
if (existsSync(target)) stop(`${name} is a release already, and the files of a release never change.`)
if (git('status', '--porcelain') !== '') stop('There are changes that are not committed. A release is a commit, so commit them first.')

const scratch = mkdtempSync(join(tmpdir(), 'dynamesh-release-'))
process.on('exit', () => rmSync(scratch, { recursive: true, force: true }))
/** The files are gathered here, so that a failure leaves no half of a release behind. */
const draft = join(scratch, 'release')
mkdirSync(draft)

/** The secret and the key of the ticket's authority are made for these files, and guard nothing. */
const options = { cluster: 'shop', secret: createSecret() }
const folderNames = ['a', 'b', 'c']
/** So many offline writes make the device move its log into pages. */
const offlineWrites = 600

function stop(reason: string): never {
  console.error(reason)
  process.exit(1)
}

function save(file: string, content: Buffer | object): void {
  const bytes = Buffer.isBuffer(content) ? content : Buffer.from(`${JSON.stringify(content, undefined, 1)}\n`)
  writeFileSync(join(draft, file), file.endsWith('.gz') ? gzipSync(bytes, { level: 9 }) : bytes)
}

function pack(archive: string, folders: readonly string[]): void {
  execFileSync('tar', ['--numeric-owner', '-czf', join(draft, archive), '-C', scratch, ...folders])
}

/** The peers publish no address (`/webrtc` alone is none), so that whoever opens their folders later dials no port of this run. */
async function startCluster(): Promise<{ readonly peers: Writers; readonly addresses: readonly string[] }> {
  const [peers, addresses]: [Peer[], string[]] = [[], []]
  for (const [at, port] of (await freePorts('127.0.0.1', folderNames.length)).entries()) {
    const [address, storage] = [`/ip4/127.0.0.1/tcp/${port}/ws`, join(scratch, folderNames[at] ?? '')]
    const peer = await createPeer({ ...options, storage, listen: [address], announce: ['/webrtc'], join: [...addresses] })
    peers.push(peer)
    addresses.push(`${address}/p2p/${peer.peerId}`)
  }
  await untilMet(peers)
  return { peers: peers as unknown as Writers, addresses }
}

async function agree(peers: readonly Peer[]): Promise<boolean> {
  const hashes = await Promise.all(peers.map(async peer => (await keysOf(peer)).map(({ hash }) => hash).join()))
  return new Set(hashes).size === 1
}

/** Stops the last peer, writes a key that it misses, and saves the folders and a backup while a hint for it is waiting. */
async function saveFolders(peers: Writers): Promise<Required<Pick<Expected, 'folders' | 'hinted' | 'backup'>>> {
  const [a, b, c] = peers
  await poll('the copies agree', async () => (await agree(peers)) && peers.every(peer => hintsOf(peer) === 0))
  const keys = (await keysOf(c)).length
  await c.stop()
  const value = 'written while c was away'
  await a.put('hinted', null, value)
  await poll('a hint is stored', async () => hintsOf(a) + hintsOf(b) > 0 && (await agree([a, b])))
  const chunks: Uint8Array[] = []
  for await (const chunk of a.export()) chunks.push(chunk)
  save('backup.gz', Buffer.concat(chunks))
  const complete = (peer: Peer): StoredFolder => ({ peerId: peer.peerId, keys: keys + 1, hints: hintsOf(peer) })
  const folders = { a: complete(a), b: complete(b), c: { peerId: c.peerId, keys, hints: 0, lacksHinted: true } }
  await stopAll([a, b])
  pack('folders.tar.gz', folderNames)
  return { folders, hinted: [{ key: 'hinted', values: [value] }], backup: { copies: keys + 1, skipped: 0 } }
}

async function saveCluster(device: Device): Promise<Omit<Expected, 'ticket'>> {
  const first = await startCluster()
  const { keys, context } = await writeKeys(first.peers)
  // A second start moves LevelDB's logs into tables. What is written after it stays in the logs.
  await stopAll(first.peers)
  const { peers, addresses } = await startCluster()
  const collections = await writeCollections(peers)
  const data = { keys, collections, ...(await writeLists(peers)) }

  // The device reads everything, so that it keeps copies. Then it loses its network, and writes on.
  const deviceOptions = { ...options, storage: 'shop-data', listen: [] }
  const peerId = await device.call('start', { ...deviceOptions, join: addresses })
  assert.deepEqual(await device.call('losses', data), [])
  await device.call('cutNetwork', true)
  const saved = await saveFolders(peers)
  await device.call('count', likes, 'post', offlineWrites)
  await device.call('put', 'offline', 'not delivered yet')
  await device.call('stop')
  const databases = await device.call('dumpDatabases')
  for (const [store, records] of databases.flatMap(({ stores }) => Object.entries(stores)))
    assert.notEqual(records.length, 0, `the samples leave the object store ${store} empty`)
  save('device.json.gz', databases)

  const kept = { keys, lists: data.lists, collections: collections.filter(stored => stored.name !== likes.name) }
  const counted = { ...likes, entries: { post: Number(likes.entries['post']) + offlineWrites } }
  const offline = { keys: [{ key: 'offline', values: ['not delivered yet'] }], collections: [counted] }
  return { options, data, context, ...saved, device: { options: deviceOptions, peerId, data: kept, offline } }
}

/** A cluster with an authority. Its peer is an operator, because the ticket of a client would expire. */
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
  pack('ticket.tar.gz', ['edge'])
  return { cluster, key, authority, ticket, role, peerId: edge.peerId, revoked, data: { keys: [{ key: 'user:4/name', values: ['Ada'] }] } }
}

async function savePrograms(): Promise<void> {
  const types = new Declarations([projectFolder]).names(projectFolder)
  const surface: Surface = { names: await runtimeNames(types), types, commands: await commandNames(), output: await outputNames(scratch) }
  save('surface.json', surface)
  save('declarations.json.gz', declarationsOf(projectFolder))
  const programs = readmeBlocks().filter(({ file, prints }) => /\.m[jt]s$/.test(file) && prints.length > 0)
  save('programs.json', Object.fromEntries(programs.map(({ file, text }) => [file, text])))
  const typed = Object.fromEntries(programs.filter(({ file }) => file.endsWith('.mts')).map(({ file, text }) => [file, text]))
  save('typed-programs.json.gz', { ...typed, ...readFiles(projectFolder, ['web/**/*.{ts,tsx}']) })
}

const [browser, page] = await Promise.all([startBrowser(), serveDevicePage(scratch)])
const cluster = await saveCluster(await Device.open(browser, page))
page.close()
await browser.close()
save('expected.json', { ...cluster, ticket: await saveTicket(cluster.device.peerId) } satisfies Expected)
await savePrograms()
save('release.json', { commit, committedAt })
cpSync(draft, target, { recursive: true })
console.log(`Wrote ${target}. Check it with "npm test -- test/package/releases", and commit it.`)
