/** One slow server slows no write, and a hedged write counts once. All times are virtual. */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { counter } from '../../../../src/entry/public.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { ada, ben, clusterOf, cyd, dee } from '../../../setup/dynamo/cast.ts'
import { cure, sicknesses, timesOf } from '../../../setup/dynamo/sicknesses.ts'
import { guardedCluster, own } from '../../authority.ts'

const servers = [ada, ben, cyd]
const each = test.each(Object.entries(sicknesses))
/** One fault of the disk, one of the link, and one of the process. */
const eachKind = test.each(Object.entries(sicknesses).filter(([how]) => /500|away|stops/.test(how)))
const peerOf = (cluster: Cluster, name: PeerId) => cluster.ask(name, async peer => peer)
const hedgesOf = (peer: Peer): number => peer.metrics()['put.hedged'] ?? 0

const linksInOrder = { delayMinMs: 2, delayMaxMs: 2 }

const tooLargeToHedge = 'x'.repeat(9000)

let keys = 0
const putNew = (peer: Peer) => peer.put(`new${keys++}`, null, 'v', { w: 2 })
const putTimes = (cluster: Cluster, peer: Peer, count: number, everyMs = 50) =>
  timesOf(cluster, { count, everyMs }, () => putNew(peer))

/** Three servers, and a caller that owns nothing. Ada is the usual coordinator of `key`. */
async function ring(durable = true, network = {}) {
  keys = 0
  const cluster = await clusterOf(4, {
    network,
    profile: at => (at === 3 ? { weight: 0, durable } : {})
  })
  const caller = await peerOf(cluster, dee)
  const healthyMs = Math.max(...(await putTimes(cluster, caller, 30)))
  const key = cluster.keyWhere(([first]) => first === ada)
  return { cluster, caller, healthyMs, key }
}

async function heal(cluster: Cluster): Promise<void> {
  cure(cluster, ada)
  await cluster.run(30_000)
}

describe.each([
  ['a server', true],
  ['a tab', false]
])('the puts of %s stay quick', (_, durable) => {
  each('while an owner %s', async (_how, sicken) => {
    const { cluster, caller, healthyMs } = await ring(durable)
    expect(hedgesOf(caller)).toBe(0)
    sicken(cluster, ada)
    const times = await putTimes(cluster, caller, 120)
    expect(Math.max(...times)).toBeLessThan(5 * healthyMs)
    expect(times.filter(ms => ms > 2 * healthyMs).length).toBeLessThanOrEqual(3)
  })
})

test('a server whose own disk hangs lets another owner coordinate', async () => {
  const { cluster, healthyMs } = await ring()
  sicknesses['has a disk that hangs'](cluster, ada)
  const times = await putTimes(cluster, await peerOf(cluster, ada), 50)
  expect(Math.max(...times)).toBeLessThan(7 * healthyMs)
})

test('a slow disk declines the very first put of a new caller, and no hedge is needed', async () => {
  const { cluster, caller, key, healthyMs } = await ring()
  const newcomer = cluster.add({ weight: 0, durable: false })
  await cluster.settle()
  sicknesses['has a disk of 500 ms'](cluster, ada)
  await putTimes(cluster, caller, 30)
  const peer = await peerOf(cluster, newcomer)
  const [ms] = await timesOf(cluster, { count: 1, everyMs: 0 }, () =>
    peer.put(key, null, 'v', { w: 2 })
  )
  expect(ms).toBeLessThan(2 * healthyMs)
  expect(hedgesOf(peer)).toBe(0)
})

test('an owner that has recovered coordinates again', async () => {
  const { cluster, caller, key } = await ring()
  sicknesses['is 200 ms away'](cluster, ada)
  await putTimes(cluster, caller, 30)
  expect((await cluster.put(dee, key, 'v')).coordinator).not.toBe(ada)
  await heal(cluster)
  for (const value of ['probe', 'next'])
    expect((await cluster.put(dee, key, value)).coordinator).toBe(ada)
})

test('a slow owner that has declined takes the put if the others cannot', async () => {
  const { cluster, key } = await ring()
  sicknesses['has a disk of 500 ms'](cluster, ada)
  await putTimes(cluster, await peerOf(cluster, ben), 30)
  for (const full of [ben, cyd]) cluster.peer(full).storage.isFull = true
  expect(await cluster.put(dee, key, 'v', { quorum: 1 })).toMatchObject({
    status: 'ok',
    coordinator: ada
  })
})

test('a put that fails over to an owner that declines it goes on to the third', async () => {
  const { cluster, caller, key } = await ring()
  const [, second, third] = cluster.owners(key) as [PeerId, PeerId, PeerId]
  sicknesses['has a disk of 500 ms'](cluster, second)
  await putTimes(cluster, await peerOf(cluster, third), 30)
  sicknesses['has a disk that hangs'](cluster, ada)
  const [ms] = await timesOf(cluster, { count: 1, everyMs: 0 }, () =>
    caller.put(key, null, tooLargeToHedge, { w: 2, timeoutMs: 5000 })
  )
  expect(ms).toBeLessThan(4000)
})

test('a coordinator that stops with more puts than the budget has tokens holds none for long', async () => {
  const { cluster, caller } = await ring()
  sicknesses['stops for 5 s'](cluster, ada)
  expect(Math.max(...(await putTimes(cluster, caller, 100, 0)))).toBeLessThan(500)
  expect(hedgesOf(caller)).toBeGreaterThan(10)
})

test('a hiccup of the healthy owners does not send puts back to the sick one', async () => {
  const { cluster, caller, healthyMs } = await ring()
  sicknesses['is 200 ms away'](cluster, ada)
  await putTimes(cluster, caller, 20)
  for (const healthy of [ben, cyd]) cluster.peer(healthy).pause(80)
  await putTimes(cluster, caller, 12, 0)
  expect(caller.metrics()['coordinator.avoided']).toBe(3)
  expect(Math.max(...(await putTimes(cluster, caller, 20)))).toBeLessThan(2 * healthyMs)
})

test('when all servers turn slow, every put succeeds and few are hedged', async () => {
  const { cluster, caller } = await ring()
  for (const server of servers) sicknesses['is 200 ms away'](cluster, server)
  expect(await putTimes(cluster, caller, 60, 0)).not.toContain(Infinity)
  expect(hedgesOf(caller)).toBeGreaterThan(0)
  expect(hedgesOf(caller)).toBeLessThan(10)
})

describe('a hedged write counts once', () => {
  const cutOffAfterItsDot = (cluster: Cluster): void => {
    cluster.withholds = ({ to, message }, from) =>
      from !== to && [from, to].includes(ada) && message.type !== 'forward-put'
  }
  // A lossy link may spare the put, and a disk that hangs has no copy to compare.
  const always = Object.entries({
    ...sicknesses,
    'is cut off with its dot': cutOffAfterItsDot
  }).filter(([how]) => !/loses|hangs/.test(how))

  // Sixty writes are more than a record remembers by their request ids.
  test.each(always)('sixty writes later, if its coordinator %s', async (_, sicken) => {
    const { cluster, caller, key } = await ring()
    sicken(cluster, ada)
    await cluster.ask(dee, async () => {
      let { context } = await caller.put(key, null, 'hedged')
      for (let number = 1; number <= 60; number++)
        ({ context } = await caller.put(key, context, `${number}`))
    })
    expect(hedgesOf(caller)).toBeGreaterThan(0)
    await heal(cluster)
    for (const server of servers) expect(cluster.copyValues(server, key)).toEqual(['60'])
  })

  eachKind('in counters, if an owner %s', async (_, sicken) => {
    const { cluster, caller } = await ring(false)
    const lists = ['a', 'b', 'c', 'd', 'e', 'f'].map(name =>
      caller.collection(name, { of: counter() })
    )
    sicken(cluster, ada)
    await timesOf(cluster, { count: 60, everyMs: 100 }, async number =>
      lists[number % 6]?.update('n', (n = 0) => n + 1)
    )
    await heal(cluster)
    for (const list of lists)
      expect(await cluster.ask(dee, () => list.get('n'))).toMatchObject({ value: 10 })
  })

  test.each(always)(
    'and keeps its place before later puts, if its coordinator %s',
    async (_, sicken) => {
      const { cluster, caller, key } = await ring(true, linksInOrder)
      sicken(cluster, ada)
      await timesOf(cluster, { count: 6, everyMs: 15 }, number =>
        caller.put(key, null, `${number}`)
      )
      await heal(cluster)
      expect(await byTime(cluster, key)).toEqual(['0', '1', '2', '3', '4', '5'])
    }
  )

  test('and follows the put before it, at an owner that lacks that put and has a slow clock', async () => {
    const { cluster, key } = await ring()
    const second = cluster.owners(key)[1] as PeerId
    cluster.peer(second).clock.wallSkewMs -= 3000
    cluster.withholds = ({ to }, from) => from === ada && to === second
    await cluster.put(dee, key, 'earlier')
    sicknesses['stops for 5 s'](cluster, ada)
    expect((await cluster.put(dee, key, 'later')).coordinator).toBe(second)
    await heal(cluster)
    expect(await byTime(cluster, key)).toEqual(['earlier', 'later'])
  })

  eachKind('and no second owner records it for a history, if an owner %s', async (_, sicken) => {
    const { cluster, caller } = await ring()
    const recorded: string[] = []
    for (const server of servers)
      Object.assign(cluster.peer(server).ringPeer?.writeCheck ?? {}, {
        capture: {
          covers: () => true,
          saw: () => undefined,
          companionsOf: ({ written }: { written: { request: string } }) => {
            recorded.push(written.request)
            return []
          }
        }
      })
    sicken(cluster, ada)
    // These end before a failover, which is no hedge.
    const puts = Array.from({ length: 20 }, () => putNew(caller))
    await cluster.run(900)
    expect(recorded.length).toBeGreaterThan(0)
    expect(new Set(recorded).size).toBe(recorded.length)
    await cluster.ask(dee, () => Promise.all(puts))
  })
})

describe('a put overtakes no open put of its key', () => {
  test.each([
    ['is large', tooLargeToHedge, 2],
    ['needs every owner', 'later', 3]
  ])('that a slow disk declines, though it %s', async (_, later, w) => {
    const { cluster, caller, key } = await ring(true, linksInOrder)
    cluster.peer(ada).storage.answerDelayMs = 100
    await putTimes(cluster, await peerOf(cluster, ben), 8)
    await cluster.ask(dee, () =>
      Promise.all([caller.put(key, null, 'earlier'), caller.put(key, null, later, { w })])
    )
    expect((await byTime(cluster, key)).indexOf('earlier')).toBe(0)
  })

  test('when it probes an owner that has recovered, and has a slow clock', async () => {
    const { cluster, caller, key } = await ring(true, linksInOrder)
    cluster.peer(ada).clock.wallSkewMs -= 300
    cluster.peer(ada).pause(100)
    await cluster.put(dee, key, 'hedged')
    // The avoidance ends amid the next puts.
    await cluster.run(4980)
    const values = Array.from({ length: 20 }, (_, number) => `${number}`)
    await timesOf(cluster, { count: 20, everyMs: 1 }, at => caller.put(key, null, `${at}`))
    expect(await byTime(cluster, key)).toEqual(['hedged', ...values])
  })

  test('after the put between them was aborted', async () => {
    const { cluster, caller, key } = await ring(true, linksInOrder)
    cluster.peer(ada).pause(800)
    const earlier = caller.put(key, null, tooLargeToHedge)
    await putTimes(cluster, caller, 10, 10)
    const between = new AbortController()
    const aborted = caller.put(key, null, 'between', { signal: between.signal })
    await cluster.run(5)
    between.abort()
    await cluster.ask(dee, () => expect(aborted).rejects.toThrow(/abort/i))
    await cluster.ask(dee, () => Promise.all([earlier, caller.put(key, null, 'later')]))
    expect((await byTime(cluster, key)).indexOf('later')).toBe(1)
  })
})

async function byTime(cluster: Cluster, key: string) {
  const { siblings } = await cluster.ask(ben, peer => peer.get(key, { r: 3 }))
  return siblings.toSorted((a, b) => a.hybridTime - b.hybridTime).map(({ text }) => text)
}

describe('a client with a ticket', () => {
  async function client(gatewayCount = 2) {
    keys = 0
    const cluster = await guardedCluster(5)
    const name = await cluster.client(own([]))
    const peer = await peerOf(cluster, name)
    for (const second of cluster.network.connectionsOf(name).slice(gatewayCount))
      cluster.network.reset(name, second)
    const healthyMs = Math.max(...(await putTimes(cluster, peer, 30)))
    const gateways = () => cluster.network.connectionsOf(name)
    return { cluster, name, peer, healthyMs, gateways, gateway: gateways()[0] as PeerId }
  }

  eachKind('stays quick while a server behind its gateway %s', async (_, sicken) => {
    const { cluster, peer, healthyMs, gateways } = await client()
    sicken(cluster, cluster.peers.find(server => !gateways().includes(server)) as PeerId)
    expect(Math.max(...(await putTimes(cluster, peer, 100)))).toBeLessThan(5 * healthyMs)
  })

  eachKind(
    'loses no put, and is quick again within four seconds, if its gateway %s',
    async (_, sicken) => {
      const { cluster, peer, healthyMs, gateway } = await client(1)
      sicken(cluster, gateway)
      const times = await putTimes(cluster, peer, 120)
      expect(times).not.toContain(Infinity)
      expect(Math.max(...times.slice(80))).toBeLessThan(5 * healthyMs)
    }
  )

  test.each([0, 1, 2, 3])('leaves a slow gateway while other server %i is dead', async dead => {
    const { cluster, name, peer, gateway, gateways } = await client(1)
    cluster.crash(cluster.peers.filter(other => ![gateway, name].includes(other))[dead] as PeerId)
    await putTimes(cluster, peer, 20, 500)
    sicknesses['is 200 ms away'](cluster, gateway)
    expect(Math.max(...(await putTimes(cluster, peer, 25, 200)))).toBeLessThan(2500)
    expect(gateways()).not.toContain(gateway)
  })

  test('fails no open put if its gateway is cut off from the ring', async () => {
    const { cluster, name, peer, gateway } = await client(1)
    for (const other of cluster.peers.filter(server => ![gateway, name].includes(server))) {
      cluster.network.block(gateway, other)
      cluster.network.block(other, gateway)
    }
    expect(await putTimes(cluster, peer, 30, 0)).not.toContain(Infinity)
  })

  test('keeps its gateway, and dials no other, if its own link is slow', async () => {
    const { cluster, name, peer, gateways } = await client(1)
    const before = gateways()
    sicknesses['is 200 ms away'](cluster, name)
    expect(Math.max(...(await putTimes(cluster, peer, 100)))).toBeLessThan(900)
    expect(gateways()).toEqual(before)
  })
})
