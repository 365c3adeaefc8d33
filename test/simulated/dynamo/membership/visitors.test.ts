import { expect, test } from 'vitest'
import { contextActorsMax } from '../../../../src/dynamo/core/limits.ts'
import { encodeRecord } from '../../../../src/dynamo/core/versions/record-writing.ts'
import { emptyRecord } from '../../../../src/dynamo/core/versions/record.ts'
import { divergences } from '../../../../src/simulation/checks/convergence.ts'
import { long } from '../../../setup/sample.ts'
import { ada, ben, clusterOf } from '../../../setup/dynamo/cast.ts'

test(
  'a key that a stream of new peers writes, each joining, reading, writing and leaving, stays small and can be written by everybody',
  long,
  async () => {
    const cluster = await clusterOf(2, { partitions: 8, trace: false })
    const visitors = contextActorsMax + 35
    for (let number = 0; number < visitors; number++) {
      const visitor = cluster.add({ durable: false })
      await cluster.settle()
      const { values, context } = await cluster.get(visitor, 'board')
      expect(values).toEqual(number === 0 ? [] : [`note ${number - 1}`])
      expect((await cluster.put(visitor, 'board', `note ${number}`, { context })).status).toBe('ok')
      cluster.peer(visitor).leave()
      await cluster.runUntil(() => !cluster.peer(visitor).isRunning)
    }
    await cluster.settle()
    expect(divergences(cluster, ['board'])).toEqual([])
    expect(encodeRecord(cluster.copy(ada, 'board') ?? emptyRecord).length).toBeLessThan(1500)
    for (const peer of [ada, ben]) {
      const { context } = await cluster.get(peer, 'board')
      expect((await cluster.put(peer, 'board', `of ${peer}`, { context })).status).toBe('ok')
      expect((await cluster.get(peer, 'board')).values).toEqual([`of ${peer}`])
    }
  }
)

test('one server whose visitors have closed their tabs serves alone, and answers the next one at once', async () => {
  const cluster = await clusterOf(1)
  const lists = Array.from({ length: 8 }, (_, number) => `list-${number}`)
  for (const list of lists) await cluster.ask(ada, peer => peer.put([list, 'a'], null, 'milk'))
  for (let visit = 0; visit < 3; visit++) {
    const visitor = cluster.add({ durable: false })
    await cluster.run(5000)
    await cluster.stop(visitor)
    await cluster.run(1000)
  }
  expect(await cluster.ask(ada, peer => peer.put('k', null, 'alone'))).toMatchObject({
    w: 1,
    durable: true
  })
  expect(await cluster.ask(ada, peer => peer.get('never written'))).toMatchObject({
    texts: [],
    from: 'owners'
  })
  const visitor = cluster.add({ durable: false })
  await cluster.run(5000)
  const sinceMs = cluster.time.nowMs
  for (const list of lists) {
    const { entries, from } = await cluster.ask(visitor, peer => peer.range(list))
    expect([entries.length, from]).toEqual([1, 'owners'])
  }
  expect(cluster.time.nowMs - sinceMs).toBeLessThan(300)
})
