/** A peer does not drop a copy that the owners lack. */
import { expect, test } from 'vitest'
import { ada, addTab, clusterOf } from '../../setup/cast.ts'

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
  for (const key of keys) expect((await cluster.get(newcomer, key, { quorum: 1 })).values, key).toEqual(['v'])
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
        .ringPeer?.hints.waiting()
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
