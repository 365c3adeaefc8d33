/**
 * A release talks only to the one before it. Here today's code meets release 0.1.0 (817c4ac), whose
 * own sources run in this process.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { authorityOf, createKey, issueTicket } from '../../../src/entry/nodejs.ts'
import type { Peer, PeerOptions } from '../../../src/entry/nodejs.ts'
import { addressOf, errorOf, nextEvent, startPeer, temporaryFolder } from '../../setup/peers.ts'
import { projectFolder } from '../../setup/project.ts'
import { until } from '../../setup/until.ts'

const key = createKey()
const authority = authorityOf(key)
const asServer: Partial<PeerOptions> = {
  authority,
  ticket: ({ peerId }) => issueTicket(key, { cluster: 'test', peerId, role: 'operator' })
}
const grants = [{ prefix: 'cart', read: true, write: true }]
const asClient: Partial<PeerOptions> = {
  authority,
  listen: [],
  ticket: ({ peerId }) => issueTicket(key, { cluster: 'test', peerId, role: 'client', grants })
}
const named = expect.stringMatching(/release 0\.1\.0.*Upgrade it.*docs\/upgrading\.md/)
const namedRefusal = { code: 'ERR_WIRE_UNSUPPORTED', message: named }

/** The sources lie inside the project, so that they find its packages. */
async function startOldPeer(options: Partial<PeerOptions>): Promise<Peer> {
  const folder = join(projectFolder, '.cache', 'sources', '817c4ac-whole')
  mkdirSync(folder, { recursive: true })
  const input = execFileSync('git', ['archive', '817c4ac', 'src', 'package.json'], {
    cwd: projectFolder,
    maxBuffer: 2 ** 26
  })
  execFileSync('tar', ['-x', '-C', folder], { input })
  const { createPeer } = (await import(join(folder, 'src', 'entry', 'nodejs.ts'))) as {
    createPeer: (options: PeerOptions) => Promise<Peer>
  }
  const peer = await createPeer({ cluster: 'test', storage: 'memory', ...options })
  onTestFinished(() => peer.stop())
  return peer
}

test('a client of 0.1.0 is told to upgrade, and its unsent write arrives once it has', async () => {
  const [serverFolder, storage] = [await temporaryFolder(), await temporaryFolder()]
  const listen = ['/ip4/127.0.0.1/tcp/0']
  const oldServer = await startOldPeer({ ...asServer, storage: serverFolder, listen })
  const offline = await startOldPeer({ ...asClient, storage, join: [addressOf(oldServer)] })
  await offline.put('cart/sent', null, 'bread')
  await oldServer.stop()
  await offline.put('cart/unsent', null, 'milk', { w: 1 })
  await offline.stop()

  const server = await startPeer({ ...asServer, storage: serverFolder })
  const options = { ...asClient, storage, join: [addressOf(server)] }
  const refused = nextEvent(server, 'peer:refused')
  const old = await startOldPeer(options)
  expect(await refused).toEqual({ ...namedRefusal, peer: old.peerId })
  await until(() => old.status().refusal !== undefined)
  expect(old.status()).toMatchObject({ refusal: namedRefusal, connections: [] })
  expect((await server.get('cart/sent')).texts).toEqual(['bread'])
  expect((await server.get('cart/unsent')).texts).toEqual([])
  await old.stop()

  await startPeer(options)
  await until(async () => (await server.get('cart/unsent')).texts.join() === 'milk')
})

test('a new peer that joins a server of 0.1.0 fails with the name of that release', async () => {
  const old = await startOldPeer({ ...asServer, listen: ['/ip4/127.0.0.1/tcp/0'] })
  const error = await errorOf(() => startPeer({ ...asServer, join: [addressOf(old)] }))
  expect(error).toMatchObject(namedRefusal)
})
