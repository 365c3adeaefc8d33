/** A new folder that joins a ring or a group is a script's, unless the program describes a server. */
import { expect, onTestFinished, test } from 'vitest'
import {
  createInvite,
  createPeer,
  type Peer,
  type PeerOptions
} from '../../../../src/entry/nodejs.ts'
import { startRelay } from '../../../../src/entry/relay.ts'
import { addressOf, startPeer, temporaryFolder, until } from '../../../setup/peers.ts'

/** The peers of `startPeer` name `listen`, so they are all servers. */
async function unnamed(options: Omit<PeerOptions, 'cluster'>): Promise<Peer> {
  const peer = await createPeer({ cluster: 'test', ...options })
  onTestFinished(() => peer.stop({ discard: true }))
  return peer
}

const isDurable = (peer: Peer): boolean | undefined =>
  peer.members().find(({ self }) => self)?.durable

test('a script owns nothing beside three servers, in any of its runs', async () => {
  const first = await startPeer()
  const join = addressOf(first)
  const servers = [first, await startPeer({ join }), await startPeer({ join })]
  for (const server of servers) await until(server, () => server.status().members === 3)
  const storage = await temporaryFolder()
  for (const key of ['tea', 'milk']) {
    const script = await unnamed({ storage, join })
    await script.put(key, null, 'ordered')
    await script.stop()
    expect((await first.get(key)).texts).toEqual(['ordered'])
    expect(first.members()).toHaveLength(3)
  }
})

test('with the server down, stop rejects, and the next run delivers the writes', async () => {
  const [ofServer, storage] = [await temporaryFolder(), await temporaryFolder()]
  const before = await startPeer({ storage: ofServer })
  const join = addressOf(before)
  await before.stop()
  const script = await unnamed({ storage, join, timeoutMs: 200 })
  expect(await script.put('order', null, 'tea')).toMatchObject({ durable: false })
  await expect(script.stop()).rejects.toMatchObject({
    code: 'ERR_UNSENT_WRITES',
    message: expect.stringContaining('only in its folder') as string
  })

  const server = await startPeer({ storage: ofServer, listen: [join.split('/p2p/')[0] as string] })
  await (await unnamed({ storage, join })).stop({ timeoutMs: 50_000 })
  expect((await server.get('order', { r: 1 })).texts).toEqual(['tea'])
})

test('a folder stays what its first run has made it', async () => {
  const join = addressOf(await startPeer())
  const [ofServer, ofScript] = [await temporaryFolder(), await temporaryFolder()]
  await (await unnamed({ storage: ofScript, join })).stop()
  await (await unnamed({ storage: ofServer, join, durable: true })).stop()
  expect(isDurable(await unnamed({ storage: ofServer, join }))).toBe(true)
  expect(isDurable(await unnamed({ storage: ofScript }))).toBe(false)
})

test('in a group, stop rejects while the relay is down, and the next run delivers', async () => {
  const [mailboxes, storage] = [await temporaryFolder(), await temporaryFolder()]
  const before = await startRelay({ port: 0, mailboxes })
  const invite = { ...createInvite({ relays: before.url }), iceServers: [] }
  await before.stop()
  const offline = { ...invite, storage, timeoutMs: 200 }
  // A run that writes nothing has nothing to lose.
  await (await unnamed(offline)).stop()
  const script = await unnamed(offline)
  await script.put('order', null, 'tea')
  await expect(script.stop()).rejects.toMatchObject({ code: 'ERR_UNSENT_WRITES' })
  // An always-on copy keeps its writes itself.
  await (await unnamed({ ...offline, durable: true })).stop()

  const relay = await startRelay({ port: Number(new URL(before.url).port), mailboxes })
  onTestFinished(() => relay.stop())
  await (await unnamed({ ...invite, storage })).stop({ timeoutMs: 50_000 })
  const ben = await unnamed({ ...invite, storage: 'memory', timeoutMs: 50_000 })
  expect((await ben.get('order')).texts).toEqual(['tea'])
})

async function newGroup() {
  const relay = await startRelay({ port: 0, mailboxes: await temporaryFolder() })
  onTestFinished(() => relay.stop())
  return { ...createInvite({ relays: relay.url }), iceServers: [] }
}

test('a phone that has met a script of its group does not wait for it in sent()', async () => {
  const invite = await newGroup()
  const phone = await unnamed({ ...invite, storage: 'memory' })
  const script = await unnamed({ ...invite, storage: await temporaryFolder() })
  await until(phone, () => phone.group().snapshot().online.includes(script.peerId))
  await script.stop()
  await phone.put('order', null, 'tea')
  await expect(phone.sent({ signal: AbortSignal.timeout(20_000) })).resolves.toBeUndefined()
})

test("a group's folder stays what its first run has made it", async () => {
  const invite = await newGroup()
  const [ofCopy, ofScript] = [await temporaryFolder(), await temporaryFolder()]
  await (await unnamed({ ...invite, storage: ofScript })).stop()
  // `dynamesh start` names `listen`, even if it opens no port.
  await (await unnamed({ ...invite, storage: ofCopy, listen: [] })).stop()
  expect(isDurable(await unnamed({ ...invite, storage: ofCopy }))).toBe(true)
  expect(isDurable(await unnamed({ ...invite, storage: ofScript }))).toBe(false)
})
