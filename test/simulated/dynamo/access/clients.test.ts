import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { decodeHello } from '../../../../src/dynamo/protocol/membership/hello.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { record, text } from '../../../../src/store/crdt/data-types.ts'
import { runOf } from '../../../../src/store/peer/service/direct-link.ts'
import { guardedCluster, own, type Terms } from '../../authority.ts'
import { enter, names } from '../presence/rooms.ts'
import { ada, ben, cutOff, cyd, hintsLeft } from '../../../setup/dynamo/cast.ts'

function unreachable(): never {
  throw new Error('the login route is down')
}

test('a client reads and writes under its grants, and every other call is refused, also offline', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client({
    grants: [
      { prefix: 'user:4', read: true, write: true },
      { prefix: 'news', read: true }
    ]
  })
  const notes = (peer: Peer, user: string) =>
    peer.collection('user', { of: record({ title: text() }) }).in(user)
  expect(await cluster.ask(client, peer => peer.put('user:4/cart', null, 'milk'))).toMatchObject({
    durable: true,
    w: 2
  })
  await cluster.ask(client, peer => peer.update('user:4/cart', () => 'tea'))
  expect(await cluster.texts(ben, 'user:4/cart')).toEqual(['tea'])
  await cluster.ask(client, peer => notes(peer, '4').put('a', { title: 'mine' }))
  expect(
    (await cluster.ask(client, peer => peer.range('user:4', { from: 'a', to: 'b' }))).entries
  ).toHaveLength(1)
  expect(await cluster.texts(client, 'news')).toEqual([])
  const refused: readonly ((peer: Peer) => Promise<unknown>)[] = [
    peer => peer.get('user:42/cart'),
    peer => peer.put('news', null, 'fake'),
    peer => peer.update('news', () => 'fake'),
    peer => peer.delete('user:42', null, { force: true }),
    peer => peer.range('user:42'),
    peer => peer.watch('user:42')[Symbol.asyncIterator]().next(),
    peer => peer.watchRange('user:42')[Symbol.asyncIterator]().next(),
    peer => notes(peer, '42').put('a', { title: 'theirs' }),
    peer => peer.evict(ben, { force: true }),
    peer => peer.revoke(ben, { onlyClient: false })
  ]
  for (const call of refused)
    expect(await cluster.code(client, call), String(call)).toBe('ERR_FORBIDDEN')
  await cutOff(cluster, client)
  for (const call of refused)
    expect(await cluster.code(client, call), String(call)).toBe('ERR_FORBIDDEN')
})

test('a live list shows the refusal once while the login has expired, and goes on after the next login', async () => {
  const cluster = await guardedCluster()
  let terms = own('notes')
  const client = await cluster.client(() => terms)
  const shown: unknown[] = []
  const notes = await cluster.ask(client, async peer => peer.collection('notes', { of: text() }))
  notes.live().subscribe(({ entries, error }) => shown.push(error?.code ?? entries.length))
  for (const prefix of ['news', 'notes']) {
    terms = own(prefix)
    await cluster.code(client, peer => peer.renewTicket())
    await cluster.run(5000)
  }
  await cluster.ask(client, () => notes.put('a', 'back'))
  await cluster.run(1000)
  expect(shown.filter(each => each !== 0)).toEqual(['ERR_FORBIDDEN', 1])
})

test('clients with a grant for a room see each other there', async () => {
  const cluster = await guardedCluster()
  const clients = [
    await cluster.client(own(':presence:hall')),
    await cluster.client(own(':presence:hall'))
  ]
  const rooms = []
  for (const client of clients)
    rooms.push(await cluster.ask(client, async peer => peer.presence('hall')))
  for (const room of rooms) {
    room.set({ name: 'guest', state: undefined })
    room.subscribe(() => undefined)
  }
  await cluster.run(6000)
  expect(rooms.map(room => room.snapshot().length)).toEqual([2, 2])
})

test('the tabs of a client without a server see each other come and go, and all when it is back', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client(own(':presence:hall'))
  const [far, first] = [await enter(cluster, ada, 'A'), await enter(cluster, client, 'B')]
  const seenAfter = (ms: number) => cluster.run(ms).then(() => names(first))
  expect(await seenAfter(1000)).toBe('A,B')
  cluster.partition([ada, ben, cyd], [client])
  expect(await seenAfter(30_000)).toBe('B')
  const second = await enter(cluster, client, 'C')
  expect(await seenAfter(200)).toBe('B,C')
  const changes = first.seen.length
  await cluster.run(20_000)
  expect(first.seen).toHaveLength(changes)
  second.leave()
  expect(await seenAfter(200)).toBe('B')
  // This tab shows itself once, and then freezes.
  const bytes = (words: string) => new TextEncoder().encode(words)
  const stay = { id: '0'.repeat(16), version: 1, said: bytes('["D"]') }
  await cluster.ask(client, async peer =>
    runOf(peer).protocol.showVisitor(bytes('hall'), stay, () => undefined)
  )
  expect([await seenAfter(200), await seenAfter(9000)]).toEqual(['B,D', 'B'])
  cluster.heal()
  expect([await seenAfter(30_000), names(far)]).toEqual(['A,B', 'A,B'])
})

test('a server names the members in its hello only to a new client that it has let in', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client(own('a'))
  const stranger = await cluster.client(unreachable)
  const server = cluster.peer([...cluster.network.connectionsOf(client)][0] as PeerId)
  const namedTo = (guest?: PeerId): readonly PeerId[] => {
    const { members = [] } = decodeHello(server.hello(guest).subarray(1)).greeting
    return members.map(({ peerId }) => peerId).toSorted()
  }
  expect(namedTo(client)).toEqual([ada, ben, cyd])
  expect(server.admit(stranger, cluster.peer(stranger).hello())).toBe(false)
  expect(server.admit(client, cluster.peer(client).hello())).toBe(true)
  expect([stranger, client, ada, ben, undefined].flatMap(guest => namedTo(guest))).toEqual([])
})

test('clients are in no view, learn nothing of each other, and leave nothing behind', async () => {
  const cluster = await guardedCluster()
  const [first, second] = [
    await cluster.client(own('a'), { weight: 64, durable: true }),
    await cluster.client(own('b'))
  ]
  await cluster.restart(first)
  await cluster.run(40_000)
  expect(cluster.inside(first).status).toBe('up')
  expect(cluster.inside(second).view.get(first)).toBeUndefined()
  expect(cluster.peer(second).admit(first, cluster.peer(first).hello())).toBe(false)
  for (const client of [first, second])
    await cluster.code(client, peer => peer.get(client === first ? 'a' : 'b', { r: 3 }))
  expect(cluster.inside(ada).gate.clients.size).toBe(2)
  for (const client of [first, second]) await cluster.stop(client)
  await cluster.run(100)
  const { view, gate, detector } = cluster.inside(ada)
  expect([view.present, gate.clients.size, detector.opinion(first)]).toEqual([
    [ada, ben, cyd],
    0,
    'unknown'
  ])
  expect(cluster.peer(ada).storage.rows(prefixes.member)).toHaveLength(3)
})

test.each([1, 2, 3])(
  'the offline writes of a client come home after a crash, an expired ticket and a ring change (seed %i)',
  async seed => {
    const cluster = await guardedCluster(3, { seed, partBytesMax: 4096 })
    let login = (): Terms => ({ ...own('u'), lifetimeMs: 10_000 })
    const working = login
    const client = await cluster.client(() => login())
    for (const key of ['u:edited', 'u:deleted', 'u:both'])
      await cluster.ask(client, peer => peer.put(key, null, 'old'))
    login = unreachable
    await cutOff(cluster, client)
    expect(await cluster.ask(client, peer => peer.update('u:edited', () => 'first'))).toMatchObject(
      { durable: false }
    )
    await cluster.restart(client)
    const large = 'x'.repeat(10_000)
    await cluster.ask(client, peer => peer.update('u:edited', () => large))
    await cluster.ask(client, peer => peer.delete('u:deleted', null, { force: true }))
    await cluster.ask(client, peer => peer.update('u:both', () => 'here'))
    await cluster.ask(ben, peer => peer.update('u:both', () => 'there'))
    expect(await cluster.code(client, peer => peer.put('u:firm', null, 'x', { w: 2 }))).toBe(
      'ERR_WRITE_QUORUM'
    )
    cluster.admit(() => ({ role: 'replica' }))
    cluster.heal()
    await cluster.run(10_000)
    expect(await cluster.texts(ada, 'u:edited')).toEqual(['old'])
    login = working
    cluster.network.quality = {
      ...cluster.network.quality,
      lossPerMille: 50,
      duplicatePerMille: 50
    }
    const sync = await cluster.ask(client, async peer => peer.sync({ key: 'u:edited' }))
    expect(
      await cluster.runUntil(() => sync.snapshot() === 'on the server' && hintsLeft(cluster) === 0)
    ).toBe(true)
    await cluster.run(30_000)
    for (const [key, values] of Object.entries({
      'u:edited': [large],
      'u:deleted': [],
      'u:both': ['here', 'there']
    }))
      for (const owner of cluster.owners(key))
        expect(cluster.copyValues(owner, key)).toEqual(values)
  }
)

test('a device that has never had a ticket takes writes, and delivers those that its first ticket grants', async () => {
  const cluster = await guardedCluster()
  let login: () => Terms = unreachable
  const client = await cluster.client(() => login())
  for (const key of ['theirs', 'mine'])
    expect(await cluster.ask(client, peer => peer.put(key, null, 'early'))).toMatchObject({
      durable: false
    })
  await cluster.restart(client)
  expect(await cluster.texts(client, 'mine')).toEqual(['early'])
  login = () => own('mine')
  await cluster.run(60_000)
  expect(cluster.keys(ada)).toEqual(['mine'])
  expect(await cluster.ask(client, peer => peer.outbox())).toMatchObject([
    { item: 'theirs', state: 'refused' }
  ])
})

test('a client does not conflict with itself at a coordinator that missed its last write', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client(own('k'))
  const [first = ada] = cluster.owners('k')
  await cutOff(cluster, first)
  const { context } = await cluster.ask(client, peer => peer.put('k', null, 'old'))
  cluster.withholds = ({ message }) => message.type === 'handoff'
  cluster.heal()
  await cluster.connect(client, first)
  await cluster.run(1000)
  expect(cluster.copy(first, 'k')).toBeUndefined()
  expect(await cluster.ask(client, peer => peer.put('k', context, 'new'))).toMatchObject({
    coordinator: first
  })
  for (const peer of cluster.peers) expect(await cluster.texts(peer, 'k')).toEqual(['new'])
})

test.each([0, -86_400_000, 86_400_000])(
  'tickets are renewed on open connections, and no request fails (clock off by %i ms)',
  async wallSkewMs => {
    const cluster = await guardedCluster()
    let logins = 0
    const client = await cluster.client(() => ({ ...own('k'), lifetimeMs: 10_000 + logins++ }), {
      wallSkewMs
    })
    const { dials } = cluster.network.statistics
    for (let second = 0; second < 60; second++) {
      await cluster.ask(client, peer => peer.update('k', () => `${second}`, { r: 3, w: 3 }))
      await cluster.run(1000)
    }
    expect(cluster.network.statistics.dials).toBe(dials)
    expect(logins).toBeLessThan(20)
  }
)

test("a clock that is ahead by almost a ticket's lifetime does not flood the login route", async () => {
  const cluster = await guardedCluster(1)
  let logins = 0
  await cluster.client(() => ({ ...own('k'), lifetimeMs: 3_600_000 + logins++ }), {
    wallSkewMs: 3_599_000
  })
  await cluster.run(60_000)
  expect(logins).toBeLessThan(10)
})

test('a device that is back online asks for a ticket as soon as a peer refuses its expired one', async () => {
  const cluster = await guardedCluster(1)
  let [isOnline, failures] = [true, 0]
  const client = await cluster.client(() => {
    if (isOnline) return { ...own('k'), lifetimeMs: 10_000 }
    failures += 1
    return unreachable()
  })
  isOnline = false
  await cutOff(cluster, client)
  // The next retry is 30 seconds away.
  await cluster.runUntil(() => failures === 7)
  isOnline = true
  cluster.heal()
  // The simulated network does not report refusals.
  await cluster.code(client, async peer => runOf(peer).tickets?.onRefused())
  expect(await cluster.runUntil(() => cluster.network.isConnected(ada, client), 25_000)).toBe(true)
})

test('an expired ticket ends connections and requests, not membership', async () => {
  const cluster = await guardedCluster()
  let isDown = false
  const replica = cluster.admit(() =>
    isDown ? unreachable() : { role: 'replica', lifetimeMs: 10_000 }
  )
  const client = await cluster.client(() =>
    isDown ? unreachable() : { ...own('k'), lifetimeMs: 10_000 }
  )
  await cluster.run(30_000)
  const isBack = (): boolean =>
    cluster.network.isConnected(ada, replica) && cluster.network.connectionsOf(client).length > 0
  expect(isBack()).toBe(true)
  const { digest } = cluster.inside(ada).ring()
  isDown = true
  await cluster.run(10_100)
  for (const peer of [replica, client]) {
    expect(cluster.network.connectionsOf(peer)).toEqual([])
    expect(await cluster.code(peer, it => it.get('k', { r: 2 }))).toBe('ERR_READ_QUORUM')
  }
  const newcomer = await cluster.client({})
  for (const peer of [ada, newcomer]) expect(cluster.inside(peer).ring().digest).toBe(digest)
  isDown = false
  expect(await cluster.runUntil(isBack)).toBe(true)
})

test('replicas take the contexts of each other, and none that a client could have made', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client(own('k'))
  const [ofReplica, ofClient] = [
    await cluster.ask(ada, peer => peer.put('k', null, 'a')),
    await cluster.ask(client, peer => peer.get('k'))
  ]
  expect(await cluster.code(ben, peer => peer.put('k', ofReplica.context, 'b'))).toBe('ok')
  expect(await cluster.code(ben, peer => peer.put('k', ofClient.context, 'c'))).toBe(
    'ERR_CONTEXT_FOREIGN'
  )
})

test('offline writes that the owners refuse do not hold back a later one', async () => {
  const cluster = await guardedCluster(1)
  let terms = own('old')
  const client = await cluster.client(() => terms)
  await cutOff(cluster, client)
  for (let index = 0; index < 100; index++)
    await cluster.ask(client, peer => peer.put(`old:${index}`, null, 'refused'))
  terms = own('new')
  await cluster.code(client, peer => peer.renewTicket())
  await cluster.ask(client, peer => peer.put('new', null, 'granted'))
  cluster.heal()
  await cluster.run(30_000)
  expect(cluster.keys(ada)).toEqual(['new'])
})
