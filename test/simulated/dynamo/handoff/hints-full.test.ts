/** Peers at their limit of hints for an owner. */
import { expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { hintBytesPerTargetMax } from '../../../../src/dynamo/core/limits.ts'
import { encodeNumber } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { hintKey } from '../../../../src/dynamo/protocol/handoff/hint-keys.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, ben, clusterOf, cyd, dee } from '../../../setup/dynamo/cast.ts'

test('a hint beyond the byte limit is refused and does not count, and earlier hints are delivered', async () => {
  const cluster = await clusterOf(4)
  const keys = Array.from({ length: 100 }, (_, index) => `k${index}`)
  const [first = '', second = '', third = ''] = keys.filter(
    key => !cluster.owners(key).includes(dee)
  )
  const value = 'v'.repeat(10_000)
  // Filling 64 MiB would take seconds, so the fallback gets one hint that claims nearly all of it.
  const large = {
    key: hintKey(cyd, encodeUtf8(third)),
    value: encodeNumber(hintBytesPerTargetMax - 15_000)
  }
  cluster.crash(cyd)
  await cluster.run(20_000)
  cluster.peer(dee).ringPeer?.member?.hints.restore(large)
  expect(await cluster.put(ada, first, value, { quorum: 3 })).toMatchObject({
    status: 'ok',
    hinted: [dee]
  })
  const refused = await cluster.put(ada, second, value, { quorum: 3 })
  expect(refused.status).not.toBe('ok')
  expect(refused.acknowledged.toSorted()).toEqual([ada, ben])
  expect(cluster.hintCount(dee)).toBe(1)
  cluster.start(cyd)
  expect(await cluster.settle()).toBe(true)
  expect(cluster.copyValues(cyd, first)).toEqual([value])
})

test('a join that reaches the reserve of keys waits, is reported, and ends once keysMax is raised', async () => {
  const profile = { keysMax: 32 }
  const cluster = await clusterOf(1, { profile: () => profile })
  for (let index = 0; index < 31; index++) await cluster.put(ada, `key${index}`, 'value')
  cluster.add()
  expect(await cluster.settle(30_000)).toBe(false)
  expect(cluster.peer(ben).ringPeer?.witness.reports).toMatchObject([{ kind: 'key-flood' }])
  profile.keysMax = 64
  await cluster.restart(ben)
  expect(await cluster.settle()).toBe(true)
  expect(cluster.keys(ben)).toHaveLength(31)
})

const hintBytesMax = 2000
const manyKeys = Array.from({ length: 70 }, (_, index) => `key-${index}`)

function largestBacklogBytes(cluster: Cluster): number {
  const backlogs = cluster.running().flatMap(each => each.ringPeer?.member?.hints.waiting() ?? [])
  return Math.max(...backlogs.map(({ bytes }) => bytes))
}

async function expectCatchUp(cluster: Cluster): Promise<void> {
  cluster.start(cyd)
  await cluster.run(60_000)
  expect(divergences(cluster, manyKeys)).toEqual([])
  for (const key of manyKeys) expect((await cluster.get(cyd, key)).values).toEqual([key])
}

test.each([3, 5])('%i servers leave to anti-entropy what exceeds the limit', async servers => {
  const cluster = await clusterOf(servers, { profile: () => ({ hintBytesMax }) })
  await cluster.run(30_000)
  const vouchers = cluster.peer(ada).ringPeer?.absence.vouchers.all
  expect(vouchers?.has(cyd)).toBe(true)
  cluster.crash(cyd)
  await cluster.run(20_000)
  for (const key of manyKeys)
    expect((await cluster.put(ada, key, 'x'.repeat(200))).status).toBe('ok')
  expect(largestBacklogBytes(cluster)).toBeLessThanOrEqual(hintBytesMax)
  // Otherwise Ada might discard a copy because Cyd does not have it.
  expect(vouchers?.has(cyd)).toBe(false)
  for (const key of manyKeys)
    await cluster.put(ada, key, key, { context: (await cluster.get(ada, key)).context })
  await expectCatchUp(cluster)
})

test('a join beside a dead server does not make a hint of every copy that moves', async () => {
  const cluster = await clusterOf(3, { partitions: 64, profile: () => ({ hintBytesMax: 1 }) })
  for (const key of manyKeys) await cluster.put(ada, key, key, { quorum: 3 })
  cluster.crash(cyd)
  for (let joins = 0; joins < 3; joins++) cluster.add()
  await cluster.run(330_000)
  const lost = cluster.keys(ada).filter(key => !cluster.owners(key).includes(ada))
  expect(lost.filter(key => !cluster.owners(key).includes(cyd))).toEqual([])
  expect(cluster.hintCount(ada)).toBeLessThan(lost.length)
  await expectCatchUp(cluster)
})
