/** An edit that is made to the screen is merged with what others wrote before it was stored. */
import { expect, test } from 'vitest'
import { ada, cutOff } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'
import { adding, cartsOf, twoTabs } from '../two-tabs.ts'

async function scene() {
  const { cluster, server, tabs } = await twoTabs()
  const nowMs = cluster.peer(server).clock.wallMs()
  const cartAfter = async (ms: number) => {
    await cluster.run(nowMs + ms - cluster.peer(server).clock.wallMs())
    return (await cluster.ask(server, peer => cartsOf(peer).get('ours'))).value?.toSorted()
  }
  return { cluster, server, ...tabs.follower, nowMs, cartAfter }
}

test('an edit that names an expiry does not cut a concurrent value short', async () => {
  const { cluster, server, tab, carts, nowMs, cartAfter } = await scene()
  tab.suspend('hangs')
  await cluster.ask(server, peer =>
    cartsOf(peer).update('ours', adding('jam'), { expiresAt: nowMs + 20_000 })
  )
  await cluster.run(500)
  // The leading tab has the jam by now, and this one has not heard of it.
  cluster.time.watch(carts.update('ours', adding('tea'), { expiresAt: nowMs + 10_000 }))
  tab.resume()
  expect(await cartAfter(15_000)).toEqual(['jam', 'milk', 'tea'])
  expect(await cartAfter(21_000)).toBeUndefined()
})

test('an edit that names an expiry shortens the value that it has seen', async () => {
  const { cluster, carts, nowMs, cartAfter } = await scene()
  cluster.time.watch(carts.update('ours', adding('tea')))
  cluster.time.watch(carts.update('ours', adding('jam'), { expiresAt: nowMs + 10_000 }))
  expect(await cartAfter(9000)).toEqual(['jam', 'milk', 'tea'])
  expect(await cartAfter(11_000)).toBeUndefined()
})

test('an offline delete of an overdue edit counts, although another user has renewed the value', async () => {
  const cluster = await guardedCluster(1)
  const device = await cluster.client(() => own('carts'))
  const expiresAt = cluster.peer(ada).clock.wallMs() + 60_000
  await cluster.ask(device, peer => cartsOf(peer).update('ours', adding('milk'), { expiresAt }))
  await cutOff(cluster, device)
  await cluster.ask(ada, peer =>
    cartsOf(peer).update('ours', adding('jam'), { expiresAt: Infinity })
  )
  await cluster.ask(device, peer => cartsOf(peer).update('ours', adding('tea')))
  await cluster.run(31_000)
  await cluster.ask(device, peer => cartsOf(peer).delete('ours'))
  cluster.heal()
  await cluster.run(30_000)
  const { value } = await cluster.ask(ada, peer => cartsOf(peer).get('ours'))
  expect(value?.toSorted()).toEqual(['jam', 'milk'])
})

test.each([
  ['has named none', undefined, undefined],
  ['has named Infinity', Infinity, ['jam', 'milk', 'tea']]
])('an edit that adds an expiry meets a concurrent one that %s', async (_what, expiresAt, left) => {
  const { cluster, server, tab, carts, nowMs, cartAfter } = await scene()
  tab.suspend('hangs')
  await cluster.ask(server, peer => cartsOf(peer).update('ours', adding('jam'), { expiresAt }))
  await cluster.run(500)
  cluster.time.watch(carts.update('ours', adding('tea'), { expiresAt: nowMs + 10_000 }))
  tab.resume()
  expect(await cartAfter(9000)).toEqual(['jam', 'milk', 'tea'])
  expect(await cartAfter(11_000)).toEqual(left)
})
