/** A new folder that joins a ring or a group is a script's, unless the program describes a server. */
import { expect, onTestFinished, test } from 'vitest'
import {
  createInvite,
  createPeer,
  json,
  type Peer,
  type PeerOptions
} from '../../../../src/entry/nodejs.ts'
import { startRelay } from '../../../../src/entry/relay.ts'
import { pipeBothWays, tcpProxy } from '../../../setup/links/tcp-proxy.ts'
import { addressOf, startPeer, temporaryFolder, until } from '../../../setup/peers.ts'

/** The peers of `startPeer` name `listen`, so they are all servers. */
async function unnamed(options: Omit<PeerOptions, 'cluster'>): Promise<Peer> {
  const peer = await createPeer({ cluster: 'test', ...options })
  onTestFinished(() => peer.stop({ discard: true }))
  return peer
}

const cartOf = (peer: Peer) =>
  peer.collection('cart', { codec: json<number>(), merge: 'last-write-wins' })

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

/** The folder of a program that has run without `join`, and has put `bread`. */
async function loneFolder(options: Partial<PeerOptions> = {}): Promise<string> {
  const storage = await temporaryFolder()
  const lone = await unnamed({ storage, ...options })
  await cartOf(lone).put('bread', null, 1)
  await lone.stop()
  return storage
}

test.for([1, 3])('a lone folder that joins %i servers delivers, and owns nothing', async count => {
  const first = await startPeer({ storage: await temporaryFolder() })
  const join = addressOf(first)
  for (let more = 1; more < count; more++) await startPeer({ join })
  await until(first, () => first.members().filter(({ status }) => status === 'up').length === count)
  const storage = await loneFolder()
  const expected = ['bread']
  for (const name of ['milk', 'tea']) {
    const script = await unnamed({ storage, join, timeoutMs: 50_000 })
    expect(await cartOf(script).keys()).toEqual(expected)
    await cartOf(script).put(name, null, 1)
    expected.push(name)
    await script.stop()
    expect(await cartOf(first).keys()).toEqual(expected)
    expect(first.members()).toHaveLength(count)
  }
})

test('a lone folder that joins fails in each stop, until its server has its old writes', async () => {
  const ofServer = await temporaryFolder()
  const before = await startPeer({ storage: ofServer })
  const join = addressOf(before)
  await before.stop()
  const storage = await loneFolder()
  for (let run = 0; run < 2; run++) {
    const script = await unnamed({ storage, join, timeoutMs: 200 })
    await expect(script.stop()).rejects.toMatchObject({ code: 'ERR_UNSENT_WRITES' })
    // A run without `join` in between changes nothing.
    await (await unnamed({ storage })).stop()
  }
  const server = await startPeer({ storage: ofServer, listen: [join.split('/p2p/')[0] as string] })
  await (await unnamed({ storage, join, timeoutMs: 200 })).stop({ timeoutMs: 50_000 })
  expect(await cartOf(server).keys()).toEqual(['bread'])
})

test('a lone folder fails in stop if its server has no room for its old writes', async () => {
  const server = await startPeer({ storage: await temporaryFolder(), keysMax: 1 })
  await server.put('other', null, 'tea')
  const script = await unnamed({ storage: await loneFolder(), join: addressOf(server) })
  await expect(script.stop({ timeoutMs: 500 })).rejects.toMatchObject({ code: 'ERR_UNSENT_WRITES' })
})

test('a folder that has been described as a server stays one when it gets join', async () => {
  const join = addressOf(await startPeer())
  // The folder of 0.10.0 is like the first of these: nothing says how it was started.
  const [named, namedLater] = [await loneFolder({ durable: true }), await loneFolder()]
  await (await unnamed({ storage: namedLater, durable: true })).stop()
  for (const storage of [named, namedLater])
    expect(isDurable(await unnamed({ storage, join }))).toBe(true)
})

test('a first server that others have joined stays one when it gets join', async () => {
  const storage = await loneFolder()
  const first = await unnamed({ storage })
  const second = await startPeer({ join: addressOf(first) })
  await until(first, () => first.status().members === 2)
  await first.stop()
  expect(isDurable(await unnamed({ storage, join: addressOf(second) }))).toBe(true)
})

test.for(['keys', 'get'])('in a rerun, %s waits for a slow connection', async call => {
  let [port, delayMs] = [0, 0]
  const proxy = await tcpProxy(
    () => port,
    (client, server) => void setTimeout(pipeBothWays, delayMs, client, server)
  )
  onTestFinished(proxy.close)
  const announce = [`/ip4/127.0.0.1/tcp/${proxy.port}`]
  const listen = ['/ip4/127.0.0.1/tcp/0']
  const storage = await temporaryFolder()
  const ofServer = await temporaryFolder()
  const before = await startPeer({ storage: ofServer, listen })
  port = Number(addressOf(before).split('/')[4])
  await before.stop()
  const server = await startPeer({
    storage: ofServer,
    listen: [`/ip4/127.0.0.1/tcp/${port}`],
    announce
  })
  // With weight 0 the script gets no copies, and can only know what it reads.
  const options = { storage, join: addressOf(server), weight: 0, durable: false, listen: [] }
  await (await unnamed(options)).stop()
  await cartOf(server).put('bread', null, 1)
  delayMs = 2000
  const cart = cartOf(await unnamed({ ...options, timeoutMs: 50_000 }))
  if (call === 'keys') expect(await cart.keys()).toEqual(['bread'])
  else expect((await cart.get('bread')).value).toBe(1)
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

test('a script that has put before its first sync waits for that in its next run', async () => {
  const [mailboxes, storage] = [await temporaryFolder(), await temporaryFolder()]
  const before = await startRelay({ port: 0, mailboxes })
  const invite = createInvite({ relays: before.url })
  const options = { ...invite, iceServers: [], timeoutMs: 50_000 }
  const ada = await unnamed({ ...options, storage: 'memory', founder: true })
  await cartOf(ada).put('bread', null, 1)
  await ada.stop()
  await before.stop()
  const offline = await unnamed({ ...options, storage, invited: true, timeoutMs: 200 })
  await cartOf(offline).put('tea', null, 1)
  await offline.stop({ discard: true })

  const relay = await startRelay({ port: Number(new URL(before.url).port), mailboxes })
  onTestFinished(() => relay.stop())
  const script = await unnamed({ ...options, storage, invited: true })
  expect(await cartOf(script).keys()).toEqual(['bread', 'tea'])
})
