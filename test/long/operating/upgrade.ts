/**
 * `npm run upgrade`: three server processes go from this wire version to the next, one at a time and under load.
 *
 * The next version is a copy of the sources with a new field in every read and write. This version's strict reader refuses that field.
 */
import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { controlClient } from '../../../src/cli/access/control/client.ts'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { createPeer, createSecret, isStoreError, type Peer } from '../../../src/entry/nodejs.ts'
import { protocolVersions } from '../../../src/protocol/wire/versions.ts'
import { RunningPeer } from '../../setup/program-process.ts'
import { runCommand } from '../../setup/test-terminal.ts'
import { projectFolder } from '../../setup/project.ts'
import { poll, samplesOf, scrape, urlOf } from '../../setup/scrape.ts'

const [current, next] = [protocolVersions.max, protocolVersions.max + 1]
const folder = mkdtempSync(join(tmpdir(), 'dynamesh-upgrade-'))
const secret = createSecret()
const ports = await freePorts('127.0.0.1', 3)
const servers: RunningPeer[] = []
const addresses: string[] = []
const acknowledged: string[] = []
const load = { isOn: true, retries: 0 }
process.env['DYNAMESH_SECRET'] = secret
process.on('exit', () => {
  for (const { child } of servers) child.kill('SIGKILL')
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
})

/** The program of a release that speaks `min` to `next`, and sends the new field from version `since` on. */
function release(min: number, since: number): string {
  const copy = join(folder, `release-${min}-${since}`)
  for (const part of ['src', 'package.json']) cpSync(join(projectFolder, part), join(copy, part), { recursive: true })
  symlinkSync(join(projectFolder, 'node_modules'), join(copy, 'node_modules'), 'junction')
  const patch = (file: string, find: RegExp, replace: string): void => {
    const path = join(copy, 'src', 'protocol', file)
    assert.match(readFileSync(path, 'utf8'), find, `the patch of ${file} no longer fits`)
    writeFileSync(path, readFileSync(path, 'utf8').replace(find, replace))
  }
  patch('wire/versions.ts', /min: \d+, max: \d+/, `min: ${min}, max: ${next}`)
  const field = `{ ...uint(30), since: ${since}, write: out => out.uint(30, 1) }`
  patch(
    'wire/messages.ts',
    /^type Table/m,
    `for (const type of ['replicate', 'fetch', 'fetched', 'put-result', 'handoff']) messages[type].fields.added = ${field}\n$&`
  )
  patch('ring-peer.ts', /^ {2}receive\(.*/m, "$&\nif (message.added) this.io.count('wire.added')")
  return join(copy, 'src', 'cli', 'main.ts')
}

const serverAt = (index: number): RunningPeer => servers[index] ?? assert.fail('no such server')
const events = async (server: RunningPeer, name: string): Promise<number> =>
  samplesOf(await scrape(server))[`events_total{event="${name}"}`] ?? 0

async function start(index: number, program?: string): Promise<void> {
  const joins = addresses.flatMap((address, other) => (other === index ? [] : ['--join', address]))
  const server = new RunningPeer(
    join(folder, `data-${index}`),
    ['--cluster', 'shop', '--metrics-port', '0', ...joins],
    program,
    ports[index]
  )
  servers[index] = server
  addresses[index] = (await server.addresses())[0] ?? ''
  await poll('/ready', async () => (await fetch(await urlOf(server, '/ready'))).ok)
}

async function repair(index: number): Promise<void> {
  await poll('dynamesh repair', async () => (await runCommand(['repair', '--data', serverAt(index).data])).code === 0)
}

async function retried(call: () => Promise<unknown>): Promise<void> {
  const attempt = (): Promise<boolean> =>
    call().then(
      () => true,
      (error: unknown) => {
        if (!isStoreError(error) || !error.retryable) throw error
        load.retries += 1
        return false
      }
    )
  if (!(await attempt())) await poll('a retry', attempt)
}

const itemsOf = (values: readonly Uint8Array[]): readonly string[] => values.flatMap(value => Buffer.from(value).toString().split(' '))
const setOf = (item: string): string => `set-${Number(item.split('.')[1]) % 50}`

/** Each item becomes a key of its own, and is added to a set that other writers change too. */
async function write(client: Peer, writer: number): Promise<void> {
  for (let count = 0; load.isOn; count++) {
    const item = `${writer}.${count}`
    await retried(() => client.put(item, null, item, { w: 2 }))
    await retried(() => client.update(setOf(item), values => [...new Set([...itemsOf(values), item])].join(' '), { r: 2, w: 2 }))
    acknowledged.push(item)
  }
}

const nextRelease = release(current, next)
for (const index of [0, 1, 2]) await start(index)
const clientOptions = { cluster: 'shop', secret, storage: 'memory', weight: 0, listen: [], join: addresses }
const [one, other] = await Promise.all([createPeer(clientOptions), createPeer(clientOptions)])
const writers = [one, one, other, other].map(write)
const versions: number[] = [current, current, current]
const steps = [
  [0, next, 'SIGTERM'],
  [1, next, 'SIGKILL'],
  [0, current, 'SIGTERM'],
  [2, next, 'SIGTERM'],
  [0, next, 'SIGTERM']
] as const

for (const [index, version, signal] of steps) {
  await serverAt(index).stop(signal)
  await start(index, version === next ? nextRelease : undefined)
  versions[index] = version
  await repair(index)
  const before = acknowledged.length
  await poll('writes', () => acknowledged.length >= before + 200)
  const upgraded = versions.filter(each => each === next).length
  for (const [at, server] of servers.entries()) {
    const links = samplesOf(await scrape(server))[`connections{wire_version="${next}"}`] ?? 0
    assert.equal(links, versions[at] === next ? upgraded - 1 : 0, 'only upgraded pairs speak the next version')
    if (links > 0) assert.ok((await events(server, 'wire.added')) > 0, 'the new field arrives')
    assert.equal((await events(server, 'wire.malformed')) + (await events(server, 'internal.errors')), 0)
  }
  console.log(`${signal} of server ${index}: versions ${versions.join(' ')}, ${2 * acknowledged.length} writes acknowledged`)
}
load.isOn = false
await Promise.all(writers)
for (const client of [one, other]) assert.equal(client.metrics()['wire.malformed'], undefined)

await repair(0)
const stored = await Promise.all(
  servers.map(async ({ data }) => {
    const hashes: string[] = []
    for await (const { text, hash } of (await controlClient(data)).keys({})) hashes.push(`${text} ${hash}`)
    return hashes.join()
  })
)
assert.equal(new Set(stored).size, 1, 'all servers hold the same records')
// A new peer, which remembers no write of its own.
const reader = await createPeer(clientOptions)
await retried(() => reader.get('any', { r: 2 }))
for (const item of acknowledged)
  for (const key of [item, setOf(item)])
    assert.ok(itemsOf((await reader.get(key, { r: 2 })).values).includes(item), `${key} has lost ${item}`)
console.log(
  `0 of ${2 * acknowledged.length} acknowledged writes lost, ${load.retries} retries, no malformed frame, equal records on all servers`
)

await serverAt(0).stop()
await start(0, release(next, next))
await assert.rejects(createPeer({ ...clientOptions, join: addresses.slice(0, 1) }), { code: 'ERR_WIRE_UNSUPPORTED' })
console.log(`a release without version ${current} joins the upgraded servers, and refuses an old client with ERR_WIRE_UNSUPPORTED`)

await serverAt(0).stop()
await start(0, release(current, current))
await poll('a malformed frame', async () => {
  await reader.get('any').catch(() => undefined)
  return reader.metrics()['wire.malformed'] !== undefined
})
console.log('control: an old client refuses the frames of a release that ignores the negotiation')
process.exit(0)
