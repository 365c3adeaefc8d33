import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { ada, ben, clusterOf } from '../../../setup/dynamo/cast.ts'

test('a repair in the background is told by an event and a counter', async () => {
  const cluster = await clusterOf(2)
  await cluster.put(ada, 'k', 'old')
  const stale = cluster.peer(ben).storage.snapshot()
  await cluster.put(ada, 'k', 'new', { context: (await cluster.get(ada, 'k')).context })
  await cluster.stop(ben)
  for (const [, { key, value }] of stale)
    if (key[0] === prefixes.row[0] || key[0] === prefixes.index[0])
      cluster.peer(ben).storage.tamper({ type: 'put', key, value })
  cluster.start(ben)
  // Either of the two may find the difference first.
  const heard: unknown[] = []
  let finder: PeerId | undefined
  for (const at of [ada, ben])
    await cluster.ask(at, async peer =>
      peer.addEventListener('difference:found', ({ detail }) => {
        finder = at
        heard.push(detail)
      })
    )
  await cluster.runUntil(() => finder !== undefined)
  const partition = await cluster.ask(ada, async peer => peer.place('k').partition)
  expect(heard).toEqual([{ peer: finder === ada ? ben : ada, partition, copies: 1 }])
  const metrics = await cluster.ask(finder ?? ada, async peer => peer.metrics())
  expect(metrics['comparison.repaired']).toBe(1)
})
