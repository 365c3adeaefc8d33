/** An attempt of a put arrives after its key was rewritten many times, and deleted. */
import { expect, test } from 'vitest'
import { rememberedRequestsMax } from '../../../../src/dynamo/core/limits.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, ben, clusterOf, cyd, dee } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'

async function ringWithCaller() {
  const cluster = await clusterOf(4, {
    trace: false,
    network: { delayMinMs: 1, delayMaxMs: 1 },
    profile: index => ({ weight: index === 3 ? 0 : 1 })
  })
  return { cluster, key: cluster.keyWhere(([first]) => first === ada) }
}

const counted = async (cluster: Cluster, name: string) =>
  (await cluster.ask(ada, peer => Promise.resolve(peer.metrics())))[name]

async function rewriteAndDelete(cluster: Cluster, key: string, stall: () => void): Promise<void> {
  await cluster.ask(dee, async app => {
    let { context } = await app.put(key, null, 'new')
    stall()
    for (let step = 0; step < 60; step++) ({ context } = await app.put(key, context, `${step}`))
    await app.delete(key, context)
  })
}

/** Fills the owners' tables as the updates of other keys would, at a fraction of the cost. */
async function supersedeOtherWrites(cluster: Cluster): Promise<void> {
  await cluster.ask(ben, peer => peer.put('other', null, 'x'))
  const record = cluster.copy(ben, 'other')
  expect.assert(record !== undefined)
  for (const { ringPeer } of cluster.running())
    for (let other = 0; other < rememberedRequestsMax; other++)
      ringPeer?.member?.operations.superseded.remember(Uint8Array.of(other >> 8, other), record, {
        ...record,
        siblings: []
      })
}

test.each<[string, (cluster: Cluster) => void, number | undefined]>([
  ['arrives before its deadline', ({ network }) => network.clog(dee, ada, 4000), undefined],
  ['arrives after its deadline', ({ network }) => network.clog(dee, ada, 8000), 1],
  [
    'got a dot that nobody has heard of',
    ({ network }) => [ben, cyd, dee].forEach(other => network.clog(ada, other, 40_000)),
    undefined
  ]
])(
  'a late copy of a hedged put does not undo a delete in a busy ring, if it %s',
  async (_, stall, expired) => {
    const { cluster, key } = await ringWithCaller()
    await rewriteAndDelete(cluster, key, () => stall(cluster))
    await supersedeOtherWrites(cluster)
    await cluster.run(90_000)
    for (const owner of [ada, ben, cyd]) expect(cluster.copyValues(owner, key)).toEqual([])
    expect(await counted(cluster, 'put.expired')).toBe(expired)
  }
)

test('nor does the put of a page that was reloaded, whose coordinator has died', async () => {
  const cluster = await guardedCluster(3, { network: { delayMinMs: 1, delayMaxMs: 1 } })
  const device = await cluster.client(own([]), { isEntrance: false })
  const key = cluster.keyWhere(([first]) => first === ada)
  cluster.withholds = (_, from) => from === ada
  await cluster.ask(device, app => app.put(key, null, 'old', { until: 'saved here' }))
  expect(await cluster.runUntil(() => cluster.copy(ada, key) !== undefined, 3000)).toBe(true)
  cluster.crash(device, 'kept')
  cluster.crash(ada)
  cluster.withholds = () => false
  cluster.start(device)
  await cluster.run(10_000)
  await cluster.ask(device, async app => {
    for (let step = 0; step < 40; step++) await app.update(key, () => `${step}`)
    await app.delete(key, (await app.get(key)).context)
  })
  await supersedeOtherWrites(cluster)
  cluster.start(ada)
  await cluster.run(60_000)
  for (const owner of [ada, ben, cyd]) expect(cluster.copyValues(owner, key)).toEqual([])
})

test("a put succeeds although its coordinator's clock has jumped past the deadline", async () => {
  const { cluster, key } = await ringWithCaller()
  cluster.peer(ada).clock.wallSkewMs += 3_600_000
  for (const value of ['first', 'second'])
    expect(await cluster.put(dee, key, value)).toMatchObject({ status: 'ok', coordinator: ada })
  expect(await counted(cluster, 'put.expired')).toBe(1)
})
