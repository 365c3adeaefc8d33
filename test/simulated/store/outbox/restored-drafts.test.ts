/**
 * A device whose backup has the draft of a put, and which is restored after the real write has
 * arrived.
 */
import { expect, test } from 'vitest'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { counter, map, record } from '../../../../src/store/crdt/data-types.ts'
import { ada, cutOff } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'

const carts = (peer: Peer) =>
  peer.collection('u', { of: record({ count: counter(), goods: map(counter()) }) })

const kinds = [
  'a new entry',
  'an entry that the page has written',
  'an entry that was deleted',
  'an entry that another has changed',
  'an entry that only another has'
]

test.each(kinds)('a put of %s counts once beside its restored draft', async kind => {
  const cluster = await guardedCluster(1)
  const device = await cluster.client(own('u'))
  const { storage } = cluster.peer(device)
  if (kind !== 'a new entry' && kind !== 'an entry that only another has')
    await cluster.ask(device, peer => carts(peer).put('c', { count: 5, goods: { tea: 1 } }))
  if (kind === 'an entry that was deleted') await cluster.ask(ada, peer => carts(peer).delete('c'))
  if (kind.includes('another'))
    await cluster.ask(ada, peer => carts(peer).put('c', { count: 7, goods: { jam: 1 } }))
  cluster.network.quality = { ...cluster.network.quality, delayMinMs: 150, delayMaxMs: 150 }
  await cluster.ask(
    device,
    async peer => void carts(peer).put('c', { count: 45, goods: { tea: 3 } })
  )
  await cluster.run(100)
  const backup = storage.snapshot()
  await cluster.run(5000)
  await cutOff(cluster, device)
  await cluster.stop(device)
  storage.restore(backup)
  await cluster.restart(device)
  await cluster.ask(device, peer =>
    carts(peer).update(
      'c',
      cart => cart && { count: cart.count + 1, goods: { tea: (cart.goods['tea'] ?? 0) + 1 } }
    )
  )
  const sync = await cluster.ask(device, async peer => peer.sync())
  cluster.heal()
  expect(await cluster.runUntil(() => sync.snapshot() === 'on the server')).toBe(true)
  // A put states what differs from the device's copy, so the other's two and her jam stay.
  expect((await cluster.ask(ada, peer => carts(peer).get('c'))).value).toEqual(
    kind === 'an entry that another has changed'
      ? { count: 48, goods: { jam: 1, tea: 4 } }
      : { count: 46, goods: { tea: 4 } }
  )
})

test('an entry stays in the view when the owners say that its restored draft is superseded', async () => {
  const cluster = await guardedCluster(1)
  const device = await cluster.client(own('u'))
  const { storage } = cluster.peer(device)
  cluster.network.quality = { ...cluster.network.quality, delayMinMs: 150, delayMaxMs: 150 }
  await cluster.ask(device, async peer => void carts(peer).put('c', { count: 45, goods: {} }))
  await cluster.run(100)
  const backup = storage.snapshot()
  await cluster.run(5000)
  await cutOff(cluster, device)
  await cluster.stop(device)
  storage.restore(backup)
  await cluster.restart(device)
  const sync = await cluster.ask(device, async peer => peer.sync())
  cluster.heal()
  expect(await cluster.runUntil(() => sync.snapshot() === 'on the server')).toBe(true)
  await cutOff(cluster, device)
  expect((await cluster.ask(device, peer => carts(peer).get('c'))).value).toEqual({
    count: 45,
    goods: {}
  })
})
