import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import type { Cluster, ClusterOptions } from '../../../../src/simulation/cluster/cluster.ts'
import { PeerRun } from '../../../../src/simulation/cluster/peer-run.ts'
import { ada, ben, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'

const device = { durable: false, settleMs: 60_000 }
const keys = Array.from({ length: 12 }, (_, number) => `key${number}`)

async function filled(peers: number, options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = await clusterOf(peers, { trace: false, ...options })
  for (const key of keys) await cluster.put(ada, key, 'milk')
  return cluster
}

function owns(cluster: Cluster, peer: PeerId, seer = ada): boolean {
  return cluster.peer(seer).ringPeer?.ring().isMember(peer) === true
}

/** Lists the handoffs and the servers' ring changes from now on. */
function moves(cluster: Cluster): readonly string[] {
  const seen: string[] = []
  cluster.observer = {
    sent: (_from, _to, { type }) => void (type === 'handoff' && seen.push(type)),
    reported: (peer, { type }) => void (peer === ada && type === 'ring-changed' && seen.push(type))
  }
  return seen
}

test('a short visit with reloads reads and writes, moves no data, and leaves no trace in the members', async () => {
  const cluster = await filled(2)
  const moved = moves(cluster)
  const tab = cluster.add(device)
  for (let load = 0; load < 3; load++) {
    await cluster.run(30_000)
    expect(await cluster.ask(tab, peer => peer.get('key1'))).toMatchObject({
      texts: ['milk'],
      from: 'owners'
    })
    expect(await cluster.ask(tab, peer => peer.put(`new${load}`, null, 'eggs'))).toMatchObject({
      durable: true
    })
    expect(await cluster.ask(tab, async peer => peer.status())).toMatchObject({
      state: 'up',
      settling: true,
      keys: 0
    })
    await cluster.restart(tab)
  }
  await cluster.stop(tab)
  await cluster.run(1000)
  expect(moved).toEqual([])
  expect(cluster.peer(ada).ringPeer?.view.size).toBe(2)
  expect(cluster.peer(ada).ringPeer?.opinion(tab)).toBe('unknown')
})

test('a device that stays becomes an owner; then its goodbye is known within a second, and a reload or takeover moves nothing', async () => {
  const cluster = await filled(2)
  const tab = cluster.add(device)
  await cluster.run(59_000)
  expect(owns(cluster, tab)).toBe(false)
  await cluster.run(5000)
  expect(cluster.keys(tab)).toHaveLength(keys.length)
  const moved = moves(cluster)
  await cluster.stop(tab)
  await cluster.run(1000)
  expect([ada, ben].map(peer => cluster.peer(peer).ringPeer?.opinion(tab))).toEqual([
    'suspect',
    'suspect'
  ])
  cluster.start(tab)
  await cluster.run(5000)
  await cluster.restart(tab)
  await cluster.run(70_000)
  expect([owns(cluster, tab), moved]).toEqual([true, []])
})

test.each([
  ['before it has met anybody', 0],
  ['after it has met the cluster', 5000]
])(
  'a device that is offline %s takes writes, does not settle, and delivers them after a reload',
  async (_, onlineMs) => {
    const cluster = await filled(2)
    const tab = cluster.add(device)
    if (onlineMs > 0) await cluster.run(onlineMs)
    await cutOff(cluster, tab)
    expect(await cluster.ask(tab, peer => peer.put('note', null, 'offline'))).toMatchObject({
      durable: false
    })
    await cluster.restart(tab)
    await cluster.run(70_000)
    expect(await cluster.ask(tab, peer => peer.get('note'))).toMatchObject({
      texts: ['offline'],
      from: 'kept'
    })
    cluster.heal()
    await cluster.run(20_000)
    expect([cluster.copyValues(ada, 'note'), cluster.keys(tab), owns(cluster, tab)]).toEqual([
      ['offline'],
      [],
      false
    ])
  }
)

test('two new devices that each see no owner both own at once, and have both writes when they meet', async () => {
  const cluster = await clusterOf(1, { profile: () => ({ weight: 0 }) })
  const tabs = [cluster.add(device), cluster.add(device)] as const
  cluster.partition([tabs[0]], [tabs[1]])
  await cluster.run(8000)
  for (const tab of tabs) await cluster.ask(tab, peer => peer.put('note', null, tab))
  expect(tabs.map(tab => owns(cluster, tab))).toEqual([true, true])
  cluster.heal()
  await cluster.settle()
  expect(tabs.map(tab => cluster.copyValues(tab, 'note'))).toEqual([tabs, tabs])
})

test.each([
  [60_000, true],
  [3_600_000, false]
])(
  'without a storing server, a visitor with a settleMs of %d owns at once: %s',
  async (settleMs, ownsAtOnce) => {
    const cluster = await clusterOf(1, { profile: () => ({ weight: 0 }) })
    const host = cluster.add({ ...device, settleMs })
    await cluster.run(8000)
    const visitor = cluster.add({ ...device, settleMs })
    await cluster.run(20_000)
    expect([owns(cluster, host), owns(cluster, visitor)]).toEqual([true, ownsAtOnce])
    await cluster.stop(host)
    await cluster.run(10_000)
    expect(owns(cluster, visitor)).toBe(true)
  }
)

test('the last owner that leaves hands its data to the devices that were settling', async () => {
  const cluster = await filled(1)
  const tabs = [cluster.add(device), cluster.add(device)]
  await cluster.run(5000)
  cluster.peer(ada).leave()
  await cluster.run(15_000)
  expect([ada, ...tabs].map(peer => cluster.keys(peer).length)).toEqual([
    0,
    keys.length,
    keys.length
  ])
  expect(divergences(cluster, keys)).toEqual([])
})

test('a device that returns after its eviction settles again', async () => {
  const cluster = await filled(2, { evictAfterMs: 20_000 })
  const tab = cluster.add(device)
  await cluster.settle()
  await cluster.stop(tab)
  expect(await cluster.runUntil(() => !owns(cluster, tab))).toBe(true)
  const moved = moves(cluster)
  cluster.start(tab)
  await cluster.run(50_000)
  expect(moved).toEqual([])
  await cluster.settle()
  expect(cluster.keys(tab)).toHaveLength(keys.length)
})

test('a device that writes only kept copies notices that its storage is gone', async () => {
  const cluster = await clusterOf(1)
  const tab = cluster.add({ durable: false, settleMs: 60_000 })
  await cluster.run(2000)
  cluster.peer(tab).storage.unplug(false)
  await cluster.ask(tab, peer => peer.put('key', null, 'value'))
  await cluster.run(1000)
  expect(await cluster.ask(tab, async peer => peer.status().state)).toBe('storage-lost')
})

/** A simulated peer always names its weight. This makes the devices leave it out, as programs do. */
function nameNoWeight(): void {
  const usualOptions = Reflect.get(PeerRun.prototype, 'options')
  const spy = vi.spyOn(PeerRun.prototype, 'options').mockImplementation(function (this: PeerRun) {
    const options = usualOptions.call(this)
    return options.durable === true ? options : { ...options, weight: undefined }
  })
  onTestFinished(() => spy.mockRestore())
}

describe.each([
  ['a script', { durable: false, settleMs: 0 }],
  ['a tab', device]
])('%s', (_, profile) => {
  test('that names no weight takes no keys from three servers, and writes offline', async () => {
    nameNoWeight()
    const cluster = await filled(3)
    const moved = moves(cluster)
    const guest = cluster.add(profile)
    await cluster.run(70_000)
    await cluster.restart(guest)
    await cluster.run(70_000)
    expect([moved, cluster.peer(ada).ringPeer?.view.size]).toEqual([[], 3])
    expect(await cluster.ask(guest, async peer => peer.status())).toMatchObject({
      state: 'up',
      settling: true
    })
    await cutOff(cluster, guest)
    await cluster.ask(guest, peer => peer.put('note', null, 'offline'))
    cluster.heal()
    await cluster.run(20_000)
    expect(cluster.copyValues(ada, 'note')).toEqual(['offline'])
    expect(cluster.keys(ada)).toHaveLength(keys.length + 1)
  })

  test('that names no weight owns once fewer servers are left', async () => {
    nameNoWeight()
    const cluster = await filled(3)
    const guest = cluster.add(profile)
    await cluster.run(5000)
    cluster.peer(ben).leave()
    expect(await cluster.runUntil(() => cluster.keys(guest).length === keys.length, 120_000)).toBe(
      true
    )
    expect(owns(cluster, guest)).toBe(true)
  })

  test('that was evicted owns nothing when it returns to three servers', async () => {
    nameNoWeight()
    const cluster = await filled(2, { evictAfterMs: 20_000 })
    const guest = cluster.add(profile)
    await cluster.settle()
    expect(owns(cluster, guest)).toBe(true)
    await cluster.stop(guest)
    cluster.add()
    expect(await cluster.runUntil(() => !owns(cluster, guest))).toBe(true)
    cluster.start(guest)
    await cluster.run(70_000)
    expect([owns(cluster, guest), cluster.keys(guest)]).toEqual([false, []])
  })

  test('that names a weight owns beside three servers', async () => {
    const cluster = await filled(3)
    const guest = cluster.add({ ...profile, weight: 1 })
    await cluster.settle()
    expect(owns(cluster, guest)).toBe(true)
  })
})
