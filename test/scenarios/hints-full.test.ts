/** A fallback at its hint limit for an owner.  */
import { expect, test } from 'vitest'
import { encodeUtf8 } from '../../src/core/codec.ts'
import { hintBytesPerTargetMax } from '../../src/core/limits.ts'
import { encodeNumber, hintKey } from '../../src/protocol/machine/storage-layout.ts'
import { ada, ben, clusterOf, cyd, dee } from './cast.ts'

test('B073: a hint beyond the byte limit is refused and does not count, and earlier hints are delivered', async () => {
  const cluster = await clusterOf(4)
  const keys = Array.from({ length: 100 }, (_, index) => `k${index}`)
  const [first = '', second = '', third = ''] = keys.filter(key => !cluster.owners(key).includes(dee))
  const value = 'v'.repeat(10_000)
  // Filling 64 MiB would take seconds, so the fallback gets one hint that claims nearly all of it.
  const large = { key: hintKey(cyd, encodeUtf8(third)), value: encodeNumber(hintBytesPerTargetMax - 15_000) }
  cluster.crash(cyd)
  await cluster.run(20_000)
  cluster.peer(dee).ringPeer?.hints.restore(large)
  expect(await cluster.put(ada, first, value, { quorum: 3 })).toMatchObject({ status: 'ok', hinted: [dee] })
  const refused = await cluster.put(ada, second, value, { quorum: 3 })
  expect(refused.status).not.toBe('ok')
  expect(refused.acknowledged.toSorted()).toEqual([ada, ben])
  expect(cluster.hintCount(dee)).toBe(1)
  cluster.start(cyd)
  expect(await cluster.settle()).toBe(true)
  expect(cluster.copyValues(cyd, first)).toEqual([value])
})
