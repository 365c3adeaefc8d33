/** A laptop sleeps, and its monotonic clock stands still meanwhile. */
import { expect, test } from 'vitest'
import { ada, ben, clusterOf, eve, holders } from '../../../setup/dynamo/cast.ts'

const graceMs = 600_000

test('a delete made after a device wakes and before it reconnects is remembered for the whole grace period', async () => {
  const cluster = await clusterOf(5, {
    tombstoneGraceMs: graceMs,
    evictAfterMs: 20_000,
    profile: index => ({ durable: index > 0 && index < 4 })
  })
  const key = cluster.keyWhere(owners => owners.includes(eve))
  await cluster.put(ben, key, 'old', { quorum: 3 })
  const { context } = await cluster.get(ada, key)
  await cluster.run(60_000)
  cluster.partition(
    [ada],
    cluster.peers.filter(peer => peer !== ada)
  )
  cluster.peer(ada).pause(3 * graceMs, 'asleep')
  await cluster.run(2.95 * graceMs)
  cluster.crash(eve)
  await cluster.run(0.05 * graceMs + 10_000)
  expect((await cluster.delete(ada, key, context, { quorum: 1 })).status).toBe('ok')
  await cluster.run(5000)
  cluster.heal()
  await cluster.run(0.7 * graceMs)
  expect(holders(cluster, key)).toContain(ben)
  cluster.start(eve)
  await cluster.settle()
  await cluster.run(60_000)
  expect((await cluster.get(ben, key, { quorum: 3 })).values).toEqual([])
})
