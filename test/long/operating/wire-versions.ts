/**
 * `npm run long -- wire-versions`: three server processes go from this wire version to the next,
 * one at a time and under load.
 *
 * The next version is a copy of the sources with a new field in every read and write. This
 * version's strict reader refuses that field.
 */
import assert from 'node:assert/strict'
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createPeer } from '../../../src/entry/nodejs.ts'
import { protocolVersions } from '../../../src/dynamo/protocol/wire/versions.ts'
import { poll } from '../../setup/poll.ts'
import { projectFolder } from '../../setup/project.ts'
import { samplesOf, scrape } from '../../setup/scrape.ts'
import { eventsOf, RollingCluster } from './rolling-cluster.ts'

const [current, next] = [protocolVersions.max, protocolVersions.max + 1]
const cluster = new RollingCluster()

/**
 * The program of a release that speaks `min` to `next`, and sends the new field from version
 * `since` on.
 */
function release(min: number, since: number): string {
  const copy = join(cluster.folder, `release-${min}-${since}`)
  for (const part of ['src', 'package.json'])
    cpSync(join(projectFolder, part), join(copy, part), { recursive: true })
  symlinkSync(join(projectFolder, 'node_modules'), join(copy, 'node_modules'), 'junction')
  const patch = (file: string, find: RegExp, replace: string): void => {
    const path = join(copy, 'src', 'dynamo', 'protocol', file)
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
  patch(
    'roles/common-peer.ts',
    /^ {2}receive\(.*/m,
    "$&\nif (message.added) this.io.count('wire.added')"
  )
  return join(copy, 'src', 'cli', 'main.ts')
}

const nextRelease = release(current, next)
await cluster.start()
const [one, other] = await Promise.all([
  createPeer(cluster.clientOptions),
  createPeer(cluster.clientOptions)
])
for (const client of [one, one, other, other]) cluster.addWriter(client)
const versions: number[] = [current, current, current]
const steps = [
  [0, next, 'SIGTERM'],
  [1, next, 'SIGKILL'],
  [0, current, 'SIGTERM'],
  [2, next, 'SIGTERM'],
  [0, next, 'SIGTERM']
] as const

for (const [index, version, signal] of steps) {
  await cluster.restart(index, version === next ? nextRelease : undefined, signal)
  versions[index] = version
  await cluster.repair(index)
  await cluster.writeMore(50)
  const upgraded = versions.filter(each => each === next).length
  for (const [at, server] of cluster.servers.entries()) {
    const links = samplesOf(await scrape(server))[`connections{wire_version="${next}"}`] ?? 0
    assert.equal(
      links,
      versions[at] === next ? upgraded - 1 : 0,
      'only upgraded pairs speak the next version'
    )
    if (links > 0) assert.ok((await eventsOf(server, 'wire.added')) > 0, 'the new field arrives')
  }
  await cluster.assertNoFaults()
  console.log(
    `${signal} of server ${index}: versions ${versions.join(' ')}, ${cluster.writes} writes acknowledged`
  )
}
console.log(await cluster.verify())
for (const client of [one, other]) assert.equal(client.metrics()['wire.malformed'], undefined)

await cluster.restart(0, release(next, next))
await assert.rejects(
  createPeer({ ...cluster.clientOptions, join: cluster.addresses.slice(0, 1) }),
  { code: 'ERR_WIRE_UNSUPPORTED' }
)
console.log(
  `a release without version ${current} joins the upgraded servers, and refuses an old client with ERR_WIRE_UNSUPPORTED`
)

await cluster.restart(0, release(current, current))
const reader = await createPeer(cluster.clientOptions)
await poll('a malformed frame', async () => {
  await reader.get('any').catch(() => undefined)
  return reader.metrics()['wire.malformed'] !== undefined
})
console.log('control: an old client refuses the frames of a release that ignores the negotiation')
process.exit(0)
