/** An app in one process grows to three servers and two app servers, while its user edits. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { authorityOf, createPeer, issueTicket, type Peer } from '../../../../src/entry/server.ts'
import { reachableMembers, temporaryFolder } from '../../../setup/peers.ts'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { eventually, until } from '../../../setup/until.ts'
import { addOne, backEnd, browserAt, cluster, countOf } from './app.ts'
import { delivered, listening, smallRing } from './app.ts'

test('servers join by the URL of the app, and a second app server stores nothing', async () => {
  const [{ mesh, data }, { server, url }] = [await backEnd(), await listening()]
  mesh.attach(server)
  const key = await readFile(join(data, 'key'), 'utf8')
  const session = await (await browserAt(url))()
  const isGrown = new AbortController()
  let edits = 0
  const editing = (async () => {
    for (; !isGrown.signal.aborted; edits++) await addOne(session.peer)
  })()
  const addServer = async (count: number): Promise<Peer> => {
    const peer = await createPeer({
      ...smallRing,
      cluster,
      storage: await temporaryFolder(),
      join: `${url}/mesh`,
      listen: ['/ip4/127.0.0.1/tcp/0', '/ip4/127.0.0.1/tcp/0/ws'],
      authority: authorityOf(key),
      ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'replica' })
    })
    onTestFinished(() => peer.stop())
    await until(() => [peer, mesh.peer].every(one => reachableMembers(one) === count))
    return peer
  }
  const status = async () => (await runCommand(['status', '--data', data])).text

  await addServer(2)
  expect(await status()).toMatch(/two servers.*add a third/)
  const third = await addServer(3)
  expect(await status()).not.toMatch(/two servers|only other copy/)
  isGrown.abort()
  await editing
  await delivered(session)

  const listen = ['/ip4/127.0.0.1/tcp/0']
  const second = await backEnd({ key, join: [`${url}/mesh`], peer: { listen } })
  await until(() => reachableMembers(second.mesh.peer) === 4)
  await mesh.stop()
  second.mesh.attach(server)
  await addOne(session.peer)
  await delivered(session)

  expect(second.mesh.peer.status().storage.persistent).toBe(false)
  await eventually(async () => expect(await countOf(third)).toBe(edits + 1))
})
