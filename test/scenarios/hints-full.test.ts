/** A fallback at its hint limit for an owner. The limit is lowered, because filling 64 MiB would take seconds. */
import { expect, test, vi } from 'vitest'
import { ada, ben, clusterOf, cyd, dee } from './cast.ts'

vi.mock(import('../../src/core/limits.ts'), async original => ({ ...(await original()), hintBytesPerTargetMax: 15_000 }))

test('B073: a hint beyond the byte limit is refused and does not count, and earlier hints are delivered', async () => {
  const cluster = await clusterOf(4)
  const keys = Array.from({ length: 100 }, (_, index) => `k${index}`)
  const [first = '', second = ''] = keys.filter(key => !cluster.owners(key).includes(dee))
  const value = 'v'.repeat(10_000)
  cluster.crash(cyd)
  await cluster.run(20_000)
  expect(await cluster.put(ada, first, value, { quorum: 3 })).toMatchObject({ status: 'ok', hinted: [dee] })
  const refused = await cluster.put(ada, second, value, { quorum: 3 })
  expect(refused.status).not.toBe('ok')
  expect(refused.acknowledged.toSorted()).toEqual([ada, ben])
  expect(cluster.hintCount(dee)).toBe(1)
  cluster.start(cyd)
  expect(await cluster.settle()).toBe(true)
  expect(cluster.copyValues(cyd, first)).toEqual([value])
})
