/** A browser that owns a share of the ring comes back, and its replica has missed writes. */
import { expect, test } from 'vitest'
import type { Peer } from '../../../src/store/api/peer.ts'
import { text } from '../../../src/store/collections/data-types/data-types.ts'
import { ada, addTab, clusterOf } from '../../setup/cast.ts'

const chatOf = (peer: Peer) => peer.collection('chat', { of: text() })

test.each([
  { shown: 'a whole list', range: {} },
  { shown: 'a window', range: { limit: 5 } }
])('$shown is not current until another owner has answered', async ({ range }) => {
  const cluster = await clusterOf(1)
  const [ben, cyd] = [await addTab(cluster, 1), await addTab(cluster, 2)]
  await cluster.ask(ada, peer => chatOf(peer).put('1', 'hello'))
  const lists: string[] = []
  const entries: string[] = []
  await cluster.ask(ben, async peer => {
    chatOf(peer)
      .live(range)
      .subscribe(({ entries, from }) => lists.push(`${from} ${entries.map(({ id }) => id).join()}`))
    chatOf(peer)
      .liveEntry('1')
      .subscribe(({ value, from }) => entries.push(`${from} ${value}`))
  })
  await cluster.run(3000)
  cluster.partition([ben], [ada, cyd])
  await cluster.run(20_000)
  await cluster.ask(ada, peer => chatOf(peer).put('1', 'hello again'))
  await cluster.ask(ada, peer => chatOf(peer).put('2', 'are you there?'))
  lists.length = entries.length = 0
  // Only the other browser can tell Ben what he has missed.
  cluster.heal()
  cluster.partition([ada], [ben, cyd])
  await cluster.run(30_000)
  const isCurrent = (shown: string): boolean => shown.startsWith('owners')
  expect(new Set(lists.filter(isCurrent))).toEqual(new Set(['owners 1,2']))
  expect(new Set(entries.filter(isCurrent))).toEqual(new Set(['owners hello again']))
})
