/**
 * Wall clocks that are wrong, jump, and are corrected: nothing depends on them but the date that a
 * write shows.
 */
import { describe, expect, test } from 'vitest'
import { formatDot } from '../../../../src/dynamo/core/versions/dot.ts'
import { wallTimeMs } from '../../../../src/dynamo/core/versions/hybrid-clock.ts'
import { lastWritten } from '../../../../src/store/support/last-write-wins.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, ben, clusterOf, cyd, dee, holders } from '../../../setup/dynamo/cast.ts'

const tenYearsMs = 10 * 365 * 86_400_000
const graceMs = 120_000

/** The value that last-write-wins shows at a peer. */
function lastValue(cluster: Cluster, peer: PeerId, key: string): string | undefined {
  const siblings = cluster.copy(peer, key)?.siblings ?? []
  const last = lastWritten(
    siblings.map(({ wallTime, dot, value }) => ({
      hybridTime: wallTime,
      dot: formatDot(dot),
      value
    }))
  )
  return last?.value === undefined ? undefined : new TextDecoder().decode(last.value)
}

describe('last-write-wins', () => {
  test('shows the later write, though the peer that took the earlier one was ten years ahead before that write', async () => {
    const cluster = await clusterOf(3)
    cluster.peer(ada).clock.wallSkewMs += tenYearsMs
    await cluster.put(ada, 'anything', 'x', { quorum: 3 })
    cluster.peer(ada).clock.wallSkewMs -= tenYearsMs
    await cluster.put(ada, 'status', 'first', { quorum: 3 })
    const [sibling] = cluster.copy(ben, 'status')?.siblings ?? []
    expect(wallTimeMs(sibling?.wallTime ?? 0)).toBeLessThan(cluster.peer(ben).clock.wallMs() + 1000)
    await cluster.run(1500)
    await cluster.put(ben, 'status', 'second', { quorum: 3 })
    expect(lastValue(cluster, ada, 'status')).toBe('second')
  })

  test.each([-tenYearsMs, tenYearsMs])(
    'shows the later of two writes to one key, though the clock of the first was wrong by %i ms',
    async skewMs => {
      const cluster = await clusterOf(3)
      cluster.peer(ada).clock.wallSkewMs += skewMs
      await cluster.put(ada, 'status', 'first', { quorum: 3 })
      await cluster.put(ben, 'status', 'second', { quorum: 3 })
      expect(lastValue(cluster, ada, 'status')).toBe('second')
      await cluster.put(ada, 'status', 'third', { quorum: 3 })
      expect(lastValue(cluster, ben, 'status')).toBe('third')
    }
  )
})

describe.each([-tenYearsMs, -3_600_000, 3_600_000, tenYearsMs])(
  'a wall clock that jumps by %i ms',
  jumpMs => {
    test.each(['while it runs', 'while it is switched off'])(
      'at one peer %s makes it discard nothing',
      async when => {
        const cluster = await clusterOf(4, { tombstoneGraceMs: graceMs })
        const keys = Array.from({ length: 20 }, (_, index) => `key ${index}`)
        for (const key of keys) await cluster.put(ada, key, key, { quorum: 3 })
        await cluster.run(graceMs)
        const news = new Set<string>()
        cluster.observer = {
          reported: (_peer, event) => news.add(event.type === 'counted' ? event.name : event.type)
        }
        if (when !== 'while it runs') await cluster.stop(cyd)
        cluster.peer(cyd).clock.wallSkewMs += jumpMs
        cluster.start(cyd)
        await cluster.settle()
        await cluster.run(30_000)
        expect([...news]).not.toContain('absence.doubted')
        expect([...news]).not.toContain('key-discarded')
      }
    )

    test('at the deleting peer does not change the age of the tombstone', async () => {
      const cluster = await clusterOf(3, { tombstoneGraceMs: graceMs })
      const { context } = await cluster.put(ada, 'k', 'v', { quorum: 3 })
      cluster.peer(ada).clock.wallSkewMs += jumpMs
      await cluster.delete(ada, 'k', context, { quorum: 3 })
      cluster.peer(ada).clock.wallSkewMs -= jumpMs
      await cluster.run(graceMs - 10_000)
      expect(holders(cluster, 'k')).toEqual([ada, ben, cyd])
      await cluster.run(30_000)
      expect(holders(cluster, 'k')).toEqual([])
    })

    test('hides no absence: what was deleted meanwhile stays deleted', async () => {
      const cluster = await clusterOf(4, {
        tombstoneGraceMs: graceMs,
        evictAfterMs: 20_000,
        profile: index => ({ durable: index !== 2 })
      })
      const key = cluster.keyWhere(owners => owners.includes(cyd))
      await cluster.put(ada, key, 'old', { quorum: 3 })
      await cluster.run(20_000)
      cluster.crash(cyd)
      await cluster.run(80_000)
      await cluster.delete(ada, key, (await cluster.get(ada, key)).context, { quorum: 3 })
      await cluster.run(graceMs * 1.5)
      expect(holders(cluster, key)).toEqual([cyd])
      cluster.peer(cyd).clock.wallSkewMs += jumpMs
      cluster.start(cyd)
      expect(await cluster.settle()).toBe(true)
      await cluster.run(30_000)
      expect(holders(cluster, key)).toEqual([])
    })
  }
)

test('a delete made while its peer was cut off is kept for a full grace period after the others receive it', async () => {
  const cluster = await clusterOf(4, { tombstoneGraceMs: graceMs })
  const { context } = await cluster.put(ada, 'k', 'v', { quorum: 3 })
  await cluster.run(10_000)
  cluster.partition([ada], [ben, cyd, dee])
  await cluster.run(graceMs * 2)
  expect((await cluster.delete(ada, 'k', context, { quorum: 1 })).status).toBe('ok')
  await cluster.run(5000)
  cluster.heal()
  await cluster.settle()
  await cluster.run(graceMs - 20_000)
  expect(holders(cluster, 'k')).toHaveLength(3)
  await cluster.run(40_000)
  expect(holders(cluster, 'k')).toEqual([])
})
