/** The lease of a server in island mode, and the tickets that it issues. */
import { expect, test, vi } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { islandGrantPrefix } from '../../../../src/dynamo/core/members/island.ts'
import type { ClusterOptions } from '../../../../src/simulation/cluster/cluster.ts'
import {
  allowIslandMode,
  refuseClientsIfExpired
} from '../../../../src/store/peer/operations/island-mode.ts'
import { guardedCluster, own } from '../../authority.ts'

const hourMs = 3_600_000

/** The uplink of the box has just been cut. */
async function outage(leaseMs = 60_000, servers = 3, options: ClusterOptions = {}) {
  const cluster = await guardedCluster(servers, { partitions: 8, ...options })
  const [box, ...cloud] = cluster.peers as [PeerId, PeerId, ...PeerId[]]
  const allow = () => cluster.ask(box, peer => allowIslandMode(peer, leaseMs))
  const setUplink = (how: 'block' | 'unblock'): void => {
    for (const far of cloud) {
      cluster.network[how](box, far)
      cluster.network[how](far, box)
    }
  }
  const mode = () => cluster.inside(box).islands.mode
  const stateAfter = async (ms: number) => (await cluster.run(ms), mode().state)
  const restart = async (downMs = 0): Promise<void> => {
    cluster.crash(box)
    await cluster.run(downMs)
    cluster.start(box)
    await allow()
  }
  await allow()
  setUplink('block')
  return {
    cluster,
    box,
    cloud,
    clock: cluster.peer(box).clock,
    setUplink,
    mode,
    stateAfter,
    restart
  }
}

test('the lease ends for all clients on time, across a restart and a clock that is set back', async () => {
  const { cluster, box, clock, stateAfter, restart, setUplink } = await outage()
  const client = await cluster.client(own('orders'))
  expect(await stateAfter(18_000)).toBe('island')
  await restart(20_000)
  await cluster.connect(client, box)
  clock.wallSkewMs = -hourMs
  expect(await stateAfter(1000)).toBe('island')
  expect(await stateAfter(19_000)).toBe('expired')
  expect(cluster.inside(box).islands.mode).toMatchObject({ cause: 'age' })
  expect(cluster.inside(box).gate.clients.size).toBe(0)
  setUplink('unblock')
  clock.wallSkewMs = 0
  expect(await stateAfter(20_000)).toBe('connected')
  setUplink('block')
  expect(await stateAfter(20_000)).toBe('island')
})

test('a box that starts with a clock that is behind waits until the clock is set', async () => {
  const { clock, mode, stateAfter, restart } = await outage()
  clock.wallSkewMs = -hourMs
  for (const _ of [1, 2]) {
    await restart()
    expect(await stateAfter(5000)).toBe('expired')
    expect(mode()).toMatchObject({ cause: 'clock' })
  }
  clock.wallSkewMs = 0
  expect(await stateAfter(1000)).toBe('island')
})

test('a clock that is set back after a long stop revives no lease', async () => {
  const { clock, stateAfter, restart } = await outage()
  await restart(70_000)
  clock.wallSkewMs = -70_000
  expect(await stateAfter(1000)).toBe('expired')
})

test.each([
  [10_000, true],
  [70_000, false]
])('a box that is still starting after %d ms admits a client: %s', async (downMs, isAdmitted) => {
  const { cluster, box } = await outage()
  const client = await cluster.client(own('orders'))
  cluster.crash(box)
  await cluster.run(downMs)
  cluster.start(box)
  await cluster.ask(box, peer => refuseClientsIfExpired(peer, 60_000))
  cluster.network.want(client, [box])
  await cluster.run(10_000)
  expect(cluster.inside(box).gate.clients.has(client)).toBe(isAdmitted)
})

test('a link that is up too briefly for catching up renews nothing', async () => {
  const { cluster, mode, stateAfter, setUplink } = await outage()
  await cluster.run(30_000)
  setUplink('unblock')
  expect(await cluster.runUntil(() => mode().state === 'connected')).toBe(true)
  setUplink('block')
  expect(await stateAfter(30_000)).toBe('expired')
})

test('a ticket of an island counts at no other server, and in no later outage', async () => {
  const { cluster, box, cloud, mode, stateAfter, setUplink } = await outage()
  expect(await stateAfter(10_000)).toBe('island')
  const grants = [{ prefix: islandGrantPrefix(mode().id ?? ''), read: true }]
  const client = await cluster.client({ grants })
  const admitting = async () => {
    cluster.network.want(client, [box, ...cloud])
    await cluster.run(10_000)
    return [box, ...cloud].filter(server => cluster.inside(server).gate.clients.has(client))
  }
  expect(await admitting()).toEqual([box])
  setUplink('unblock')
  expect(await admitting()).toEqual([])
  setUplink('block')
  expect([await admitting(), mode().state]).toEqual([[], 'island'])
})

test('an outage beyond the grace period of tombstones loses no write and no delete', async () => {
  const { cluster, box, cloud, stateAfter, setUplink } = await outage(hourMs, 3, {
    tombstoneGraceMs: 60_000
  })
  setUplink('unblock')
  await cluster.ask(box, peer => peer.put('old', null, 'soup', { w: 3 }))
  setUplink('block')
  await cluster.ask(cloud[0], peer => peer.delete('old', null, { force: true }))
  expect(await stateAfter(180_000)).toBe('island')
  await cluster.ask(box, peer => peer.put('new', null, 'fish'))
  setUplink('unblock')
  expect(await stateAfter(60_000)).toBe('connected')
  setUplink('block')
  expect(await stateAfter(10_000)).toBe('island')
  for (const server of [box, cloud[0]])
    expect([await cluster.texts(server, 'old'), await cluster.texts(server, 'new')]).toEqual([
      [],
      ['fish']
    ])
})

test('a server that lacks some partitions never becomes an island', async () => {
  expect(await (await outage(60_000, 4)).stateAfter(20_000)).toBe('connected')
})

test.each([1, 4])(
  'one of %d servers can get no lease, and starts without waiting',
  async servers => {
    const cluster = await guardedCluster(servers, { partitions: 8 })
    const [box] = cluster.peers as [PeerId]
    await cluster.run(2000)
    const { clock } = cluster.peer(box)
    const beforeMs = clock.monotonicMs()
    await cluster.ask(box, peer => allowIslandMode(peer, hourMs))
    expect(clock.monotonicMs() - beforeMs).toBeLessThan(1000)
  }
)

test('a client that misses the notice of the beginning, or of the end, still learns of it', async () => {
  const { cluster, box, mode, setUplink } = await outage(hourMs)
  setUplink('unblock')
  const client = await cluster.client(own('orders'))
  await cluster.connect(client, box)
  const { islands } = cluster.inside(client)
  for (const [how, state, servers] of [
    ['block', 'island', [box]],
    ['unblock', 'connected', []]
  ] as const) {
    const losing = vi.spyOn(islands, 'receive').mockImplementation(() => {})
    setUplink(how)
    expect(await cluster.runUntil(() => mode().state === state)).toBe(true)
    await cluster.run(6000)
    expect(losing).toHaveBeenCalled()
    losing.mockRestore()
    await cluster.run(20_000)
    expect([...islands.servers]).toEqual(servers)
  }
})
