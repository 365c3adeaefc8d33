/**
 * An update that is made while the device connects is stored as a draft. It counts once, whichever
 * leading tab sends the draft or the write, so a delete that has seen the update holds.
 */
import { describe, expect, test } from 'vitest'
import { adding, cartsOf, twoTabs } from '../two-tabs.ts'

/** The only tab shows its kept cart, and has just begun to lead again. The server is slow. */
async function connecting() {
  const scene = await twoTabs()
  const { cluster, server, host, tabs } = scene
  tabs.follower.tab.close('close')
  tabs.leader.tab.suspend('frozen')
  await cluster.run(1000)
  cluster.network.clog(host.peer, server, 500)
  tabs.leader.tab.resume()
  await cluster.run(200)
  const stored = async () => (await cluster.ask(server, peer => cartsOf(peer).get('ours'))).value
  const remove = () => cluster.ask(server, peer => cartsOf(peer).delete('ours'))
  return { ...scene, ...tabs.leader, stored, remove }
}

describe.each([[['tea']], [['tea', 'jam', 'salt']]])('early updates that add %j', goods => {
  test.each([1, 2])('stay deleted when their tab wakes, after %i freezes', async freezes => {
    const { cluster, server, host, tab, carts, openTab, stored, remove } = await connecting()
    const calls = Promise.all(goods.map(good => carts.update('ours', adding(good))))
    await cluster.run(100)
    tab.suspend('frozen')
    const next = await openTab('next')
    await cluster.run(3000)
    expect(await stored()).toEqual(['milk', ...goods].sort())
    await remove()
    await cluster.run(1000)
    if (freezes === 2) {
      // The tab repeats its calls to itself, and is frozen again before it has answered them.
      next.tab.close('close')
      cluster.network.clog(host.peer, server, 500)
      tab.resume()
      await cluster.run(100)
      tab.suspend('frozen')
      await openTab('last')
    }
    tab.resume()
    await cluster.run(10_000)
    await calls
    expect(await stored()).toBeUndefined()
  })
})

test('a draft that outlives its write does not undo a delete of that write', async () => {
  const { cluster, server, host, tab, carts, openTab, stored, remove } = await connecting()
  void carts.update('ours', adding('tea'))
  await cluster.run(100)
  const withDraft = host.storage.snapshot()
  await cluster.runUntil(() => cluster.copyValues(server, 'carts/ours').join().includes('tea'))
  // The write has reached the server, and the tab crashes before the write is on its disk.
  tab.close('crash')
  await cluster.run(1000)
  host.storage.restore(withDraft)
  await remove()
  await openTab('next')
  await cluster.run(10_000)
  expect(await stored()).toBeUndefined()
})

test.each([0, 5, 10, 20, 40, 100])(
  'an early update behind a delete is kept when its tab is frozen after %i ms',
  async afterMs => {
    const { cluster, tab, carts, openTab, stored } = await connecting()
    const calls = Promise.all([carts.delete('ours'), carts.update('ours', adding('tea'))])
    await cluster.run(afterMs)
    tab.suspend('frozen')
    await openTab('next')
    tab.resume()
    await cluster.run(10_000)
    await calls
    expect(await stored()).toEqual(['tea'])
  }
)

test('an early update behind a delete stays deleted when its tab wakes', async () => {
  const { cluster, tab, carts, openTab, stored, remove } = await connecting()
  const calls = Promise.all([carts.delete('ours'), carts.update('ours', adding('tea'))])
  await cluster.run(100)
  tab.suspend('frozen')
  await openTab('next')
  expect(await stored()).toEqual(['tea'])
  await remove()
  tab.resume()
  await cluster.run(10_000)
  await calls
  expect(await stored()).toBeUndefined()
})
