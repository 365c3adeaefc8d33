/** Rooms: what they cost, how they outlive their hosts, and whom they let in. */
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { visitorsMax, visitorsOfPeerMax } from '../../../../src/dynamo/core/limits.ts'
import { RoomLog } from '../../../../src/dynamo/protocol/presence/room-log.ts'
import type {
  Message,
  MessageOf,
  RoomChanges
} from '../../../../src/dynamo/protocol/wire/messages.ts'
import { runOf } from '../../../../src/store/peer/service/direct-link.ts'
import { ada, addTab, ben, clusterOf } from '../../../setup/dynamo/cast.ts'
import { bytesOf } from '../../../setup/dynamo/message-arbitraries.ts'
import { guardedCluster, idOf, own, type GuardedCluster, type Terms } from '../../authority.ts'
import { enter, hostsOf, names, type Guest } from './rooms.ts'

/** Three servers, and a client in the room for each name. All see all. */
async function party<const Names extends readonly string[]>(...given: Names) {
  const cluster = await guardedCluster()
  const clients = given.map((_, index) =>
    cluster.admit(() => own('hall'), { durable: false }, idOf(`c${index}`))
  )
  await cluster.run(2000)
  const guests: Guest[] = []
  for (const [index, name] of given.entries())
    guests.push(await enter(cluster, clients[index] as PeerId, name))
  await cluster.run(500)
  expect(guests.map(names)).toEqual(guests.map(() => given.toSorted().join()))
  for (const { seen } of guests) seen.length = 0
  return { cluster, guests: guests as { [Index in keyof Names]: Guest } }
}

function listen(
  cluster: GuardedCluster
): { readonly from: PeerId; readonly to: PeerId; readonly message: Message }[] {
  const sent: ReturnType<typeof listen> = []
  cluster.observer = { sent: (from, to, message) => void sent.push({ from, to, message }) }
  return sent
}

const stateOf = ({ room }: Guest, name: string): unknown =>
  room.snapshot().find(visitor => visitor.name === name)?.state

describe('the cost of a room', () => {
  test.each([2, 16])(
    'each of %i idle visitors costs at most 70 bytes a second, and no disk',
    async count => {
      const { cluster, guests } = await party(
        ...Array.from({ length: count }, (_, index) => `guest ${index}`)
      )
      const sent = listen(cluster)
      await cluster.run(20_000)
      const first = guests[0]?.at
      // A WebSocket, Noise, yamux and a lane put 41 bytes around a message.
      const sizes = sent
        .filter(({ from, to }) => from === first || to === first)
        .map(({ message }) => bytesOf(message).length + 41)
      expect(sizes.reduce((sum, size) => sum + size) / 20).toBeLessThanOrEqual(70)
      expect(guests.flatMap(({ seen }) => seen)).toEqual([])
      expect(cluster.peers.flatMap(peer => cluster.keys(peer))).toEqual([])
    }
  )

  test('each of ten moves a second arrives, in a batch that all readers share and that has nothing else', async () => {
    const { cluster, guests } = await party('A', 'B', 'C')
    const [a, b] = guests
    const before = b.room.snapshot()
    const sent = listen(cluster)
    for (let x = 0; x < 50; x++) {
      a.room.set({ name: 'A', state: { x } })
      await cluster.run(100)
    }
    expect(b.seen.map(([first]) => first?.state)).toEqual(
      Array.from({ length: 50 }, (_, x) => ({ x }))
    )
    expect(b.room.snapshot().map((visitor, index) => visitor === before[index])).toEqual([
      false,
      true,
      true
    ])
    const batches = sent.flatMap(({ message }) =>
      message.type === 'visitors' && message.changes ? [message.changes] : []
    )
    expect([batches.length, new Set<RoomChanges>(batches).size]).toEqual([150, 50])
    expect(batches.map(({ entries }) => entries.map(({ who }) => who))).toEqual(
      batches.map(() => [undefined])
    )
  })

  test('a visitor that reads nothing is sent only a few batches, and then gets the latest state', async () => {
    const { cluster, guests } = await party('A', 'B')
    const [a, b] = guests
    const [host] = hostsOf(cluster)
    const sent = listen(cluster)
    cluster.network.clog(host, b.at, 4000)
    // It stays with its host, as it does when all its links are slow.
    cluster.inside(b.at).detector.missed = () => undefined
    for (let x = 0; x < 390; x++) {
      a.room.set({ name: 'A', state: [x, 'x'.repeat(900)] })
      await cluster.run(10)
    }
    expect(
      sent.filter(
        ({ to, message }) => to === b.at && message.type === 'visitors' && message.changes
      ).length
    ).toBeLessThan(10)
    expect(
      sent.filter(
        ({ from, message }) => from === a.at && message.type === 'visit' && message.said.length > 0
      ).length
    ).toBeLessThan(85)
    await cluster.run(1000)
    expect(stateOf(b, 'A')).toEqual([389, 'x'.repeat(900)])
  })

  test.each(['batch', 'change'])(
    'a lost %s is made up for, although nothing follows it',
    async lost => {
      const { cluster, guests } = await party('A', 'B')
      const [a, b] = guests
      cluster.withholds = ({ to }, from) => (lost === 'batch' ? to === b.at : from === a.at)
      a.room.set({ name: 'A', state: 1 })
      await cluster.run(200)
      cluster.withholds = () => false
      await cluster.run(3000)
      expect(stateOf(b, 'A')).toBe(1)
    }
  )

  test('a visitor that has missed more goodbyes than the host remembers is sent the whole room', () => {
    let version = 0
    const log = new RoomLog(() => ++version)
    const entry = {
      peer: ada,
      id: '0'.repeat(16),
      version: 1,
      said: encodeUtf8('["A"]'),
      isRelayed: false
    }
    log.set('stays', entry)
    const early = log.version
    const passBy = (): void => [entry, undefined].forEach(each => log.set('passes', each))
    for (let count = 0; count < visitorsMax; count++) passBy()
    expect([log.since(early).from, log.since(early).changes.entries.length]).toEqual([
      early,
      visitorsMax
    ])
    passBy()
    expect(log.since(early)).toMatchObject({
      from: 0,
      changes: { entries: [{ version: 1, who: { peer: ada } }] }
    })
  })

  test('a visitor that has slept beyond its lease enters again, on the same connection', async () => {
    const { cluster, guests } = await party('A', 'B')
    const [a, b] = guests
    cluster.peer(a.at).pause(10_000, 'asleep')
    await cluster.run(9000)
    expect(names(b)).toBe('B')
    await cluster.run(4000)
    expect(guests.map(names)).toEqual(['A,B', 'A,B'])
  })

  test('nothing is left of a room, and nothing is sent for it, once all have gone', async () => {
    const { cluster, guests } = await party('A', 'B')
    guests[0].leave()
    await cluster.run(200)
    expect(names(guests[1])).toBe('B')
    guests[1].leave()
    await cluster.run(20_000)
    expect(cluster.peers.map(peer => cluster.inside(peer).rooms.size)).toEqual([0, 0, 0, 0, 0])
    const sent = listen(cluster)
    await cluster.run(10_000)
    expect(sent.filter(({ message }) => message.type.startsWith('visit'))).toEqual([])
  })
})

describe('nobody blinks out', () => {
  const faults: Record<string, (cluster: GuardedCluster, host: PeerId, guest: PeerId) => unknown> =
    {
      'the host crashes': (cluster, host) => cluster.crash(host),
      'the host restarts': (cluster, host) => cluster.restart(host),
      'the host falls silent with its connections open': (cluster, host) =>
        (cluster.withholds = (_, from) => from === host),
      'the host stands still for longer than a lease': (cluster, host) =>
        cluster.peer(host).pause(9000),
      'the gateway of a visitor crashes': (cluster, _, guest) =>
        cluster.crash(cluster.network.connectionsOf(guest)[0] as PeerId),
      'the gateway of a visitor stands still': (cluster, _, guest) =>
        cluster.peer(cluster.network.connectionsOf(guest)[0] as PeerId).pause(60_000),
      'the host leaves the ring': (cluster, host) =>
        void cluster.peer(host).call(peer => peer.leave()),
      'new servers take the room over': async (cluster, host) => {
        while (hostsOf(cluster)[0] === host) {
          cluster.admit(() => ({ role: 'replica' }))
          await cluster.run(1000)
        }
      },
      'one visitor cannot reach the host for a long time': (cluster, host, guest) =>
        cluster.partition([host], [guest]),
      'the connection of one visitor is reset': (cluster, host, guest) =>
        cluster.network.reset(host, guest)
    }

  test.each(Object.entries(faults))('when %s', async (_, fault) => {
    const { cluster, guests } = await party('A', 'B', 'C')
    const [a, b, c] = guests
    await fault(cluster, hostsOf(cluster)[0], a.at)
    await cluster.run(20_000)
    expect(guests.flatMap(({ seen }) => seen)).toEqual([])
    a.room.set({ name: 'A', state: 1 })
    b.room.set({ name: 'B', state: 2 })
    c.leave()
    await cluster.run(500)
    expect([names(a), names(b), stateOf(b, 'A'), stateOf(a, 'B')]).toEqual(['A,B', 'A,B', 1, 2])
  })
})

describe('visitors that disagree about the host', () => {
  test('find each other again, although their hosts still do not', async () => {
    const { cluster, guests } = await party('A', 'B')
    const [a, b] = guests
    const [first, ...others] = hostsOf(cluster)
    cluster.partition([first, a.at], [...others, b.at])
    await cluster.run(20_000)
    expect(guests.map(names)).toEqual(['A', 'B'])
    cluster.heal()
    cluster.partition([first], others)
    // A client probes a suspect every four seconds, through its gateway and by a dial in turn.
    await cluster.run(10_000)
    expect(guests.map(names)).toEqual(['A,B', 'A,B'])
  })

  test('see each other, and see one of them go that vanishes', async () => {
    const { cluster, guests } = await party('A', 'B', 'C')
    const [a, b, c] = guests
    // A partition would not do, because the visitor would reach the first host through another
    // server.
    const [first] = hostsOf(cluster)
    cluster.withholds = ({ to }, from) => [to, from].includes(first) && [to, from].includes(a.at)
    await cluster.run(20_000)
    expect(guests.map(names)).toEqual(['A,B,C', 'A,B,C', 'A,B,C'])
    cluster.crash(c.at)
    await cluster.run(7500)
    expect([names(a), names(b)]).toEqual(['A,B', 'A,B'])
  })

  test('do not see one come back that left just after it had moved', async () => {
    const { cluster, guests } = await party('A', 'B')
    const [a, b] = guests
    cluster.network.block(a.at, hostsOf(cluster)[0], true)
    await cluster.run(500)
    a.leave()
    await cluster.run(500)
    expect(names(b)).toBe('B')
    await cluster.run(20_000)
    expect(b.seen).toHaveLength(1)
  })
})

describe('without servers', () => {
  test('tabs see each other, and one that was the host and vanishes is gone within 8 seconds', async () => {
    const cluster = await clusterOf(4, { profile: () => ({ durable: false }) })
    const guests: Guest[] = []
    for (const [index, tab] of hostsOf(cluster).entries())
      guests.push(await enter(cluster, tab, 'ABCD'.charAt(index)))
    await cluster.run(1000)
    const [host, ...others] = guests as [Guest, ...Guest[]]
    for (const { seen } of others) seen.length = 0
    cluster.crash(host.at)
    await cluster.run(8000)
    expect(others.map(({ seen }) => seen.map(visitors => visitors.length))).toEqual([[3], [3], [3]])
  })

  test('the visitors of one peer see each other when it is alone, and when it is offline', async () => {
    const cluster = await clusterOf(1)
    const pair = [await enter(cluster, ada, 'A'), await enter(cluster, ada, 'B')]
    await cluster.run(200)
    expect(pair.map(names)).toEqual(['A,B', 'A,B'])
    const tab = await addTab(cluster, 0)
    const offline = [await enter(cluster, tab, 'C'), await enter(cluster, tab, 'D')]
    await cluster.run(200)
    cluster.partition([ada], [tab])
    await cluster.run(10_000)
    expect([...pair, ...offline].map(names)).toEqual(['A,B', 'A,B', 'C,D', 'C,D'])
  })

  test('a tab that freezes is gone within 9 seconds although its peer runs, and is back as soon as it wakes', async () => {
    const cluster = await clusterOf(2)
    const watcher = await enter(cluster, ada, 'A')
    await enter(cluster, ben, 'B')
    const stay = { id: '0'.repeat(16), version: 1, said: encodeUtf8('["C"]') }
    const signOfLife = (): Promise<void> =>
      cluster.ask(ben, async peer =>
        runOf(peer).protocol.showVisitor(encodeUtf8('hall'), stay, () => undefined)
      )
    for (const frozenMs of [9000, 20_000]) {
      await signOfLife()
      await cluster.run(200)
      expect(names(watcher)).toBe('A,B,C')
      await cluster.run(frozenMs - 200)
      expect(names(watcher)).toBe('A,B')
    }
  })

  test('a room is empty once its peer has stopped', async () => {
    const cluster = await clusterOf(1)
    const guest = await enter(cluster, ada, 'A')
    await cluster.stop(ada)
    expect(guest.room.snapshot()).toEqual([])
  })
})

describe('who gets in', () => {
  test('a grant covers the rooms under its prefix, and a refused room says so', async () => {
    const cluster = await guardedCluster()
    const [member, other] = [
      await cluster.client(own('team:4')),
      await cluster.client(own('team:4'))
    ]
    const guests = [
      await enter(cluster, member, 'A', 'team:4/board'),
      await enter(cluster, other, 'B', 'team:4/board')
    ]
    const refused = [
      await enter(cluster, member, 'C', 'team:42/board'),
      await enter(cluster, other, 'D', 'team:42/board')
    ]
    await cluster.run(500)
    expect(guests.map(guest => [names(guest), guest.room.snapshot().error])).toEqual(
      guests.map(() => ['A,B', undefined])
    )
    expect(refused.map(names)).toEqual(['C', 'D'])
    expect(refused[0]?.seen.at(-1)?.error).toMatchObject({
      code: 'ERR_FORBIDDEN',
      message: expect.stringContaining('"team:42/board"')
    })
  })

  test('a room follows a ticket that shrinks and grows again', async () => {
    const { cluster, guests } = await party('A')
    const [a] = guests
    let terms: Terms = own('hall')
    const b = await enter(cluster, await cluster.client(() => terms), 'B')
    const renew = async (next: Terms): Promise<void> => {
      terms = next
      await cluster.ask(b.at, peer => peer.renewTicket())
      await cluster.run(100)
    }
    const sights = (): unknown => [names(a), names(b), b.room.snapshot().error?.code]
    await renew({ grants: [{ prefix: 'hall', read: true }] })
    await cluster.run(8000)
    expect(sights()).toEqual(['A', 'A,B', 'ERR_FORBIDDEN'])
    await renew({})
    a.room.set({ name: 'A', state: 'secret' })
    await cluster.run(3000)
    expect(sights()).toEqual(['A', 'B', 'ERR_FORBIDDEN'])
    expect(JSON.stringify(b.seen)).not.toContain('secret')
    await renew(own('hall'))
    await cluster.run(3000)
    expect(sights()).toEqual(['A,B', 'A,B', undefined])
  })

  test('a client that names the stay of another only adds a visitor of its own, and cannot pass for a host', async () => {
    const { cluster, guests } = await party('A', 'B')
    const [a, b] = guests
    const [host] = hostsOf(cluster)
    const [client, real] = [await cluster.client(own('hall')), b.room.snapshot()[0]]
    const said = [
      { id: real?.id.slice(-16) ?? '', version: 99, said: encodeUtf8('["Z"]') },
      { id: '0'.repeat(16), version: 1, said: encodeUtf8('{"no":"visitor"}') }
    ]
    const copy = { version: 0, isBehind: false, isRenewal: true }
    const visit: MessageOf<'visit'> = {
      type: 'visit',
      id: 1,
      room: encodeUtf8('hall'),
      isHost: false,
      said,
      renewed: [],
      ...copy
    }
    await cluster.raw(client, host, visit)
    expect(b.room.snapshot().map(({ name, peerId }) => [name, peerId])).toEqual([
      ['A', a.at],
      ['B', b.at],
      ['Z', client]
    ])
    expect(await cluster.raw(client, host, { ...visit, id: 2, isHost: true })).toMatchObject([
      { status: 'forbidden' }
    ])
  })

  test('a peer with too many visitors is told so, leaves room for others, and gets the place of one that leaves', async () => {
    const cluster = await clusterOf(2)
    const crowd: Guest[] = []
    for (let index = 0; index <= visitorsOfPeerMax; index++)
      crowd.push(await enter(cluster, ada, `guest ${index}`))
    const other = await enter(cluster, ben, 'other')
    await cluster.run(3000)
    expect(other.room.snapshot()).toHaveLength(visitorsOfPeerMax + 1)
    expect(crowd.at(-1)?.room.snapshot().error?.code).toBe('ERR_OVERLOADED')
    crowd[0]?.leave()
    await cluster.run(20_000)
    expect(names(other)).toContain(`guest ${visitorsOfPeerMax}`)
    expect(crowd.at(-1)?.room.snapshot().error).toBeUndefined()
  })
})
