/** Writes with `until: 'saved here'`, which wait for the device's disk and for no owner. */
import { describe, expect, test } from 'vitest'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { counter } from '../../../../src/store/crdt/data-types.ts'
import { ada, clusterOf } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own, type Terms } from '../../authority.ts'
import { deliver, kinds, texts } from '../device-scenes.ts'

const counts = (peer: Peer) => peer.collection('u', { of: counter() })
const savedHere = { until: 'saved here' } as const

describe.each(Object.entries(kinds))('%s', (_kind, begin) => {
  test('resolves each kind of write from its disk on a silent link, and delivers them after a crash', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    for (const id of ['old', 'more']) await cluster.ask(device, peer => counts(peer).put(id, 1))
    cluster.network.isolate(device, true)
    const sinceMs = cluster.time.nowMs
    await cluster.ask(device, async peer => {
      await peer.put('u:note', null, 'typed', savedHere)
      await counts(peer).put('new', 7, savedHere)
      await counts(peer).update('more', count => (count ?? 0) + 1, savedHere)
      await counts(peer).delete('old', savedHere)
      // These make a stream, in which the rows of other writes wait for their acknowledgements.
      await Promise.all(
        Array.from({ length: 30 }, (_, index) => peer.put(`u:${index}`, null, 'x', savedHere))
      )
    })
    expect(cluster.time.nowMs - sinceMs).toBeLessThan(50)
    cluster.crash(device, 'lost')
    cluster.network.reconnect(device)
    await cluster.restart(device)
    await deliver(scene)
    expect(await texts(cluster, ada, 'u:note')).toEqual(['typed'])
    expect(await texts(cluster, ada, 'u:29')).toEqual(['x'])
    expect((await cluster.ask(ada, peer => counts(peer).entries())).entries).toMatchObject([
      { id: 'more', value: 2 },
      { id: 'new', value: 7 }
    ])
  })

  test("comes to say 'on the server' if a listener of the state has written too", async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await cluster.ask(device, async peer => {
      let second: Promise<unknown> | undefined
      peer.sync().subscribe(state => {
        if (state === 'saving') second ??= peer.put('u:second', null, 'b', savedHere)
      })
      await peer.put('u:first', null, 'a', savedHere)
      await second
    })
    await deliver(scene)
    expect(await texts(cluster, ada, 'u:second')).toEqual(['b'])
  })

  test('asks the owners for an update of a key that it has never read', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await cluster.ask(ada, peer => counts(peer).put('n', 5))
    await cluster.ask(device, peer => counts(peer).update('n', n => (n ?? 0) * 2, savedHere))
    await deliver(scene)
    expect((await cluster.ask(ada, peer => counts(peer).get('n'))).values).toEqual([10])
  })
})

test('a put that the ticket has no grant for is kept, and is sent when it has', async () => {
  const cluster = await guardedCluster(1)
  let terms: Terms = { grants: [] }
  const device = await cluster.client(() => terms)
  await cluster.ask(device, peer => peer.put('u:note', null, 'typed', savedHere))
  await cluster.run(1000)
  expect(await cluster.ask(device, async peer => peer.refused().snapshot())).toMatchObject([
    { item: 'u:note', error: { code: 'ERR_FORBIDDEN' } }
  ])
  terms = own('u')
  await cluster.ask(device, peer => peer.renewTicket())
  await cluster.run(5000)
  expect(await cluster.texts(ada, 'u:note')).toEqual(['typed'])
})

test('a server waits for its owners all the same', async () => {
  const cluster = await clusterOf(3)
  const { acknowledged } = await cluster.ask(ada, peer => peer.put('a', null, 'x', savedHere))
  expect(acknowledged.length).toBeGreaterThan(1)
})

test.each([{ until: 'saved' }, { ...savedHere, w: 1 }, { ...savedHere, sloppy: false }])(
  'the options %j are refused',
  async options => {
    const cluster = await clusterOf(1)
    await expect(
      cluster.ask(ada, peer => peer.put('a', null, 'x', options as never))
    ).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
  }
)
