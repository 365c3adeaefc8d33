/** A peer does not drop a copy that the owners lack. */
import { describe, expect, test } from 'vitest'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { ada, addTab, clusterOf } from '../../../setup/dynamo/cast.ts'
import { guardedCluster } from '../../authority.ts'

test('a former owner whose full disk takes no hint keeps its copies until it can hand them over', async () => {
  const cluster = await clusterOf(1, { replicas: 1 })
  const keys = Array.from({ length: 20 }, (_, number) => `key ${number}`)
  for (const key of keys) await cluster.put(ada, key, 'v', { quorum: 1 })
  cluster.peer(ada).storage.isFull = true
  cluster.withholds = ({ message }) => message.type === 'handoff'
  const newcomer = cluster.add()
  await cluster.run(30_000)
  expect(cluster.peer(newcomer).ringPeer?.status).toBe('joining')
  cluster.peer(ada).storage.isFull = false
  cluster.withholds = () => false
  await cluster.settle()
  for (const key of keys)
    expect((await cluster.get(newcomer, key, { quorum: 1 })).values, key).toEqual(['v'])
})

test('a coordinator that is not an owner keeps a hint for every owner, even a reachable one', async () => {
  const cluster = await clusterOf(3)
  const tab = await addTab(cluster, 1)
  const key = cluster.keyWhere(owners => owners.includes(tab) && !owners.includes(ada))
  const owners = cluster.owners(key)
  for (const owner of owners) if (owner !== tab) cluster.crash(owner)
  await cluster.run(30_000)
  cluster.withholds = ({ message }) => message.type === 'handoff'
  expect(await cluster.put(ada, key, 'v')).toMatchObject({ status: 'ok', coordinator: ada })
  expect(
    new Set(
      cluster
        .peer(ada)
        .ringPeer?.member?.hints.waiting()
        .map(({ target }) => target)
    )
  ).toEqual(new Set(owners))
})

test('a tab whose heir is evicted while its leave waits for the outbox stays until that heir has its writes', async () => {
  const cluster = await clusterOf(1)
  const tab = await addTab(cluster, 1)
  cluster.withholds = (_effect, from) => from === tab
  void cluster.peer(tab).call(peer => peer.put('unsent', null, 'v'))
  await cluster.run(50)
  cluster.peer(tab).leave()
  await cluster.run(50)
  cluster.partition([tab], [ada])
  cluster.withholds = () => false
  cluster.peer(tab).evict(ada)
  await cluster.run(60_000)
  expect(cluster.departed.has(tab)).toBe(false)
  cluster.heal()
  expect(await cluster.runUntil(() => cluster.departed.has(tab))).toBe(true)
  expect(cluster.keys(ada)).toEqual(['unsent'])
})

describe.each([
  [
    'a device that owns keys',
    async () => {
      const cluster = await clusterOf(1)
      return { cluster, device: await addTab(cluster, 1) }
    }
  ],
  [
    'a client',
    async () => {
      const cluster = await guardedCluster(1)
      return {
        cluster,
        device: await cluster.client({ grants: [{ prefix: 'notes', read: true, write: true }] })
      }
    }
  ]
])('%s, which goes on writing while it leaves,', (_name, begin) => {
  test.each([0, 1])(
    'leaves no acknowledged write behind if its puts are lost after the first %i',
    async lostFrom => {
      const { cluster, device } = await begin()
      const acknowledged: string[] = []
      let calls = 0
      // Its copies are held back too, so that it is still leaving while it writes.
      cluster.withholds = ({ message: { type } }, from) =>
        from === device &&
        ((type === 'forward-put' && calls > lostFrom) ||
          type === 'handoff' ||
          type === 'replicate' ||
          type === 'view-records')
      const write = async (peer: Peer): Promise<void> => {
        while (calls < lostFrom + 3) {
          const key = `notes:${calls++}`
          await peer.put(key, null, 'v').then(
            () => acknowledged.push(key),
            () => undefined
          )
        }
      }
      if (lostFrom === 0) cluster.peer(device).leave()
      void cluster.peer(device).call(write)
      if (lostFrom > 0) cluster.peer(device).leave()
      await cluster.run(20_000)
      cluster.withholds = ({ message }, from) => from === device && message.type === 'forward-put'
      await cluster.run(60_000)
      cluster.withholds = () => false
      expect(await cluster.runUntil(() => cluster.departed.has(device))).toBe(true)
      expect(acknowledged.length).toBeGreaterThanOrEqual(lostFrom)
      expect(cluster.keys(ada)).toEqual(expect.arrayContaining(acknowledged))
    }
  )
})
