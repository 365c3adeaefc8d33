/** `dynamesh/inspect`, and the clocks that the demo page makes of its records. */
import { expect, test } from 'vitest'
import { replicaOf, type PeerId } from '../../../../src/entry/core.ts'
import { inspectPeer } from '../../../../src/entry/inspect.ts'
import { simulateCluster, type Cluster } from '../../../../src/entry/simulation.ts'
import { clockOfSibling } from '../../../../web/model/vector-clock.ts'
import { ada, ben } from '../../../setup/dynamo/cast.ts'

const inspect = (cluster: Cluster, name: PeerId, saved?: string) =>
  cluster.ask(name, async peer => inspectPeer(peer, { saved }))

test('shows the copy and the hint of a fallback, until the owner is back', async () => {
  const cluster = await simulateCluster({ peers: 4 })
  const [first, , absent, fallback] = cluster.preferenceList('cart') as [
    PeerId,
    PeerId,
    PeerId,
    PeerId
  ]
  const inspector = await inspect(cluster, first)
  await inspect(cluster, fallback)
  const replicas = async () => {
    await cluster.run(20_000)
    return cluster.ask(first, () => inspector.replicas('cart'))
  }
  cluster.crash(absent)
  await replicas()
  await cluster.put(first, 'cart', 'milk')
  const record = cluster.copy(first, 'cart')
  expect((await replicas()).slice(2)).toEqual([
    { peerId: absent, isOwner: true, hasAnswered: false, record: undefined, hintsFor: [] },
    { peerId: fallback, isOwner: false, hasAnswered: true, record, hintsFor: [absent] }
  ])
  cluster.start(absent)
  await cluster.settle()
  expect((await replicas()).slice(2)).toMatchObject([
    { record },
    { record: undefined, hintsFor: [] }
  ])
})

test('names the coordinator of a write from before its restart, beside a visitor who reports nonsense', async () => {
  const cluster = await simulateCluster({ peers: 3 })
  const before = await inspect(cluster, ada, 'no JSON')
  await cluster.put(ada, 'cart', 'milk')
  await cluster.restart(ada)
  await cluster.settle()
  await inspect(cluster, ada, JSON.stringify(before.coordinators.snapshot()))
  await cluster.ask(ada, async peer => {
    const room = peer.presence<unknown>('dynamesh:inspect')
    room.set({ name: 'other', state: { mintingIds: [7, 'x'], asked: ['%'], hints: null } })
    room.subscribe(() => {})
  })
  const inspector = await inspect(cluster, ben)
  await cluster.run(10_000)
  const { context } = await cluster.ask(ben, peer => peer.get('cart'))
  const names = inspector.coordinators.snapshot()
  expect(
    [...inspector.clock('cart', context).vector.keys()].map(actor => names[replicaOf(actor)])
  ).toEqual([ada])
  expect(Object.values(names).sort()).toEqual([ada, ada, ben])
})

test.each([0, 1, 40])(
  'after %i writes, the clock of a sibling leaves out a concurrent write of its coordinator',
  async writes => {
    const cluster = await simulateCluster({ peers: 1 })
    await cluster.ask(ada, async peer => {
      for (let write = 0; write < writes; write++) await peer.update('cart', () => `${write}`)
      const { context } = await peer.get('cart')
      for (const value of ['milk', 'eggs']) await peer.put('cart', context, value)
    })
    const record = cluster.copy(ada, 'cart')
    const isPartial = writes === 40
    expect(record?.siblings.map(sibling => clockOfSibling(record, sibling))).toMatchObject([
      { entries: [{ counter: writes + 1, gaps: [] }], isPartial },
      { entries: [{ counter: writes + 2, gaps: [[writes + 1, writes + 1]] }], isPartial }
    ])
  }
)
