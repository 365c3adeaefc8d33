/** A browser that owns a share of the ring comes back, and its replica has missed writes. */
import { expect, test } from 'vitest'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { text } from '../../../../src/store/crdt/data-types.ts'
import { ada, addTab, clusterOf } from '../../../setup/dynamo/cast.ts'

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

test('a download that its own replica has completed is not begun again', async () => {
  const cluster = await clusterOf(2)
  const servers = [...cluster.peers]
  const tabs = [await addTab(cluster, 1), await addTab(cluster, 2)]
  const { owners } = await cluster.ask(ada, async peer => peer.place(['chat', '10']))
  const tab = tabs.find(each => owners.includes(each)) ?? expect.unreachable()
  for (let id = 10; id < 24; id++)
    await cluster.ask(ada, peer => chatOf(peer).put(`${id}`, 'x'.repeat(60_000)))
  let pagesAsked = 0
  let shown = ''
  cluster.observer = {
    sent: (from, to, message) => {
      if (from === tab && to !== tab && message.type === 'follow-list' && message.after)
        pagesAsked += 1
    }
  }
  const show = () =>
    cluster.ask(tab, async peer =>
      chatOf(peer)
        .live()
        .subscribe(({ from, entries }) => (shown = `${from} ${entries.length}`))
    )
  await show()
  expect(await cluster.runUntil(() => pagesAsked === 2)).toBe(true)
  cluster.crash(tab, 'kept')
  // The new page first reaches only a peer that does not own the list.
  cluster.partition(servers, tabs)
  cluster.start(tab)
  await cluster.run(50)
  await show()
  await cluster.run(500)
  cluster.heal()
  await cluster.run(20_000)
  expect([shown, pagesAsked]).toEqual(['owners 14', 2])
})

test('a reader that follows a browser asks the server as soon as that is back', async () => {
  const cluster = await clusterOf(1)
  const [ben, cyd] = [await addTab(cluster, 1), await addTab(cluster, 2)]
  await cluster.ask(ada, peer => chatOf(peer).put('1', 'hello'))
  const chat = await cluster.ask(ben, async peer => chatOf(peer).live())
  chat.subscribe(() => undefined)
  await cluster.run(1000)
  cluster.partition([ada], [ben, cyd])
  await cluster.run(12_000)
  await cluster.ask(ada, peer => chatOf(peer).put('2', 'are you there?', { w: 1 }))
  await cluster.run(1000)
  expect(chat.snapshot()).toMatchObject({ from: 'owners', entries: [{ id: '1' }] })
  // The replicas of the browsers stay behind, and the other browser does not find that out.
  cluster.withholds = ({ to, message }) =>
    message.type === 'handoff' || (to === cyd && message.type === 'list-page')
  cluster.heal()
  await cluster.runUntil(() => cluster.peer(ben).ringPeer?.isReachable(ada) === true)
  await cluster.run(200)
  expect(chat.snapshot().entries.map(({ id }) => id)).toEqual(['1', '2'])
})

test('a browser that joins does not make a quorum with one stale browser', async () => {
  const cluster = await clusterOf(1)
  await addTab(cluster, 1)
  await cluster.ask(ada, peer => chatOf(peer).put('1', 'hello'))
  // That browser misses a write, and Cyd gets no copies yet.
  cluster.withholds = ({ message }) => ['replicate', 'handoff', 'compare'].includes(message.type)
  await cluster.ask(ada, peer => chatOf(peer).put('2', 'are you there?', { w: 1 }))
  const cyd = cluster.add({ durable: false, weight: 1 })
  await cluster.run(500)
  expect(cluster.owners('chat/2', cyd)).toContain(cyd)
  const read = async (): Promise<string> => {
    const { from, isWhole, entries } = await cluster.ask(cyd, peer => chatOf(peer).entries())
    return `${from}, ${isWhole ? 'whole' : 'a part'}: ${entries.map(({ id }) => id).join()}`
  }
  const { withholds } = cluster
  cluster.withholds = (effect, from) =>
    withholds(effect, from) || (from === ada && effect.message.type === 'fetched-range')
  expect(await read()).toBe('kept, a part: 1')
  cluster.withholds = withholds
  expect(await read()).toBe('owners, whole: 1,2')
})

test('a browser that has missed a write does not make a quorum with a fallback', async () => {
  const cluster = await clusterOf(2)
  const servers = [...cluster.peers]
  const tabs = [await addTab(cluster, 1), await addTab(cluster, 2)]
  const { owners } = await cluster.ask(ada, async peer => peer.place(['chat', '1']))
  const tab = tabs.find(each => owners.includes(each)) ?? expect.unreachable()
  await cluster.ask(ada, peer => chatOf(peer).put('1', 'hello'))
  await cluster.run(1000)
  cluster.withholds = ({ to, message }) =>
    tabs.includes(to) && ['replicate', 'handoff', 'compare'].includes(message.type)
  await cluster.ask(ada, peer => chatOf(peer).put('2', 'are you there?'))
  cluster.partition(servers, tabs)
  await cluster.run(12_000)
  const { from, entries } = await cluster.ask(tab, peer => chatOf(peer).entries())
  expect([from, entries.map(({ id }) => id)]).toEqual(['kept', ['1']])
})
