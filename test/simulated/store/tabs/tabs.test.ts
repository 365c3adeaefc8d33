/** Tabs that share a peer, and are frozen at every moment of their edits. */
import { describe, expect, test } from 'vitest'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { counter, text } from '../../../../src/store/crdt/data-types.ts'
import { adding, cartsOf, twoTabs, type Carts } from '../two-tabs.ts'

const emptyings = {
  delete: (carts: Carts): Promise<unknown> => carts.delete('ours'),
  put: (carts: Carts): Promise<unknown> => carts.put('ours', [])
}

describe.each([
  { frozen: 'leader', other: 'follower' },
  { frozen: 'follower', other: 'leader' }
] as const)('a $frozen that is frozen', ({ frozen, other }) => {
  describe.each(['delete', 'put'] as const)('does not repeat a %s over its next edit', how => {
    test.each([
      { afterMs: 0, isSentAlone: false },
      { afterMs: 20, isSentAlone: false },
      { afterMs: 0, isSentAlone: true },
      { afterMs: 20, isSentAlone: true }
    ])('$afterMs ms after both, sent alone: $isSentAlone', async ({ afterMs, isSentAlone }) => {
      const { cluster, server, host, tabs } = await twoTabs()
      const { tab, carts } = tabs[frozen]
      cluster.network.clog(host.peer, server, 300)
      const calls = Promise.all([
        // While this edit waits for the server, the outbox makes one write of the next two.
        isSentAlone ? undefined : carts.update('ours', adding('tea')),
        emptyings[how](carts),
        carts.update('ours', adding('eggs'))
      ])
      await cluster.run(afterMs)
      tab.suspend('frozen')
      await cluster.run(10_000)
      await cluster.ask(server, peer => cartsOf(peer).update('ours', adding('jam')))
      await cluster.run(10_000)
      const screens = [frozen, other].map(role => tabs[role].shown)
      for (const shown of screens) shown.splice(0, shown.length - 1)
      tab.resume()
      await cluster.run(10_000)
      await calls
      const stored = await cluster.ask(server, peer => cartsOf(peer).get('ours'))
      expect(stored.value).toEqual(['eggs', 'jam'])
      for (const shown of screens) {
        const sinceEggs = shown.slice(shown.findIndex(cart => cart.includes('eggs')))
        expect(sinceEggs.filter(cart => !cart.includes('eggs'))).toEqual([])
        expect(shown.at(-1)).toBe('eggs,jam')
      }
    })
  })
})

test.each([0, 1, 5, 20, 200])(
  'a delete of nothing, repeated by a tab that froze after %d ms, spares the put behind it',
  async afterMs => {
    const { cluster, server, tabs } = await twoTabs()
    const { tab, carts } = tabs.follower
    carts.liveEntry('new').subscribe(() => undefined)
    await cluster.run(3000)
    const calls = Promise.all([carts.delete('new'), carts.put('new', ['tea'])])
    await cluster.run(afterMs)
    tab.suspend('frozen')
    await cluster.run(10_000)
    tab.resume()
    await cluster.run(10_000)
    await calls
    expect((await cluster.ask(server, peer => cartsOf(peer).get('new'))).value).toEqual(['tea'])
  }
)

test.each([10, 22, 25, 40])(
  'a tab that hangs %d ms after two puts does not write the first again',
  async afterMs => {
    const { cluster, server, host, tabs } = await twoTabs()
    const { tab, carts } = tabs.follower
    await cluster.ask(server, peer => cartsOf(peer).put('old', ['jam']))
    // The leader stores a draft of the first put, and asks the tab again when the server answers.
    cluster.network.isolate(host.peer, true)
    carts.live().subscribe(() => undefined)
    await cluster.run(1000)
    const calls = Promise.all([carts.put('old', ['tea']), carts.put('old', ['eggs'])])
    await cluster.run(afterMs)
    tab.suspend('hangs')
    await cluster.run(1000)
    cluster.network.reconnect(host.peer)
    await cluster.run(10_000)
    tab.resume()
    await cluster.run(10_000)
    await calls
    const { value = [] } = await cluster.ask(server, peer => cartsOf(peer).get('old'))
    // The jam stays if the puts were made without having seen it.
    expect(value.filter(good => good !== 'jam')).toEqual(['eggs'])
  }
)

test.each(Array.from({ length: 16 }, (_, index) => index + 1))(
  'an edit stays on the screen if the leader crashes %d ms after it',
  async afterMs => {
    const { cluster, server, host, tabs } = await twoTabs()
    const { carts, shown } = tabs.follower
    cluster.network.clog(host.peer, server, 300)
    const call = carts.update('ours', adding('tea'))
    const since = shown.length - 1
    await cluster.run(afterMs)
    tabs.leader.tab.close('crash')
    await cluster.run(10_000)
    await call
    expect(new Set(shown.slice(since))).toEqual(new Set(['milk,tea']))
    const stored = await cluster.ask(server, peer => cartsOf(peer).get('ours'))
    expect(stored.value).toEqual(['milk', 'tea'])
  }
)

test('an edit that is made while the network is cut arrives when the cut ends', async () => {
  const { cluster, server, tabs } = await twoTabs()
  const leader = await tabs.leader.tab.created
  const stored = async () => (await cluster.ask(server, peer => cartsOf(peer).get('ours'))).value
  leader.cutNetwork(true)
  cluster.time.watch(tabs.follower.carts.update('ours', adding('tea')))
  await cluster.run(10_000)
  expect(await stored()).toEqual(['milk'])
  leader.cutNetwork(false)
  await cluster.run(10_000)
  expect(await stored()).toEqual(['milk', 'tea'])
})

test.each([0, 1, 2, 4, 8, 30])(
  'a batch counts once if the leader is frozen %i ms after its call',
  async afterMs => {
    const { cluster, server, tabs } = await twoTabs()
    const peer = await tabs.follower.tab.created
    const countsOf = (each: Peer) => each.collection('counts', { of: counter() })
    const call = peer.batch(batch => {
      batch.update(countsOf(peer), 'moves', (count = 0) => count + 1)
      batch.delete(tabs.follower.carts, 'ours')
    })
    await cluster.run(afterMs)
    tabs.leader.tab.suspend('frozen')
    await cluster.run(20_000)
    await call
    const found = await cluster.ask(server, each =>
      Promise.all([countsOf(each).get('moves'), cartsOf(each).get('ours')])
    )
    expect(found.map(({ values }) => values)).toEqual([[1], []])
  }
)

test.each(['leader', 'follower'] as const)(
  'each letter stays that the %s types into an entry as soon as a batch has moved it',
  async role => {
    const { cluster, server, tabs } = await twoTabs()
    const peer = await tabs[role].tab.created
    const cardsOf = (each: Peer, board: string) =>
      each.collection('cards', { of: text() }).in(board)
    const [home, work] = [cardsOf(peer, 'home'), cardsOf(peer, 'work')]
    const list = work.live()
    const field = () => list.snapshot().entries[0]?.value
    const calls: Promise<unknown>[] = [home.put('tax', 'Do')]
    list.subscribe(() => undefined)
    await cluster.run(3000)
    calls.push(
      peer.batch(batch => {
        batch.put(work, 'tax', 'Do')
        batch.delete(home, 'tax')
      })
    )
    await cluster.runUntil(() => field() !== undefined)
    for (const letter of ' the taxes') {
      const typed = `${field()}${letter}`
      calls.push(work.update('tax', () => typed))
      await cluster.run(1)
    }
    await cluster.run(3000)
    await Promise.all(calls)
    const { value } = await cluster.ask(server, each => cardsOf(each, 'work').get('tax'))
    expect([field(), value]).toEqual(['Do the taxes', 'Do the taxes'])
  }
)

test('a repeated delete whose leader is frozen again spares the edit behind it', async () => {
  const { cluster, server, host, tabs } = await twoTabs()
  const { tab, carts } = tabs.leader
  tabs.follower.tab.close('close')
  await cluster.ask(server, peer => cartsOf(peer).put('old', ['jam']))
  cluster.time.watch(carts.get('old'))
  await cluster.run(3000)
  cluster.network.clog(host.peer, server, 300)
  // No screen shows this cart, so the delete asks the server first, and so does its repetition.
  const calls = Promise.all([carts.delete('old'), carts.put('old', ['tea'])])
  for (const runsMs of [100, 200]) {
    await cluster.run(runsMs)
    tab.suspend('frozen')
    cluster.network.clog(host.peer, server, 3000)
    await cluster.run(1000)
    tab.resume()
  }
  await cluster.run(20_000)
  await calls
  expect((await cluster.ask(server, peer => cartsOf(peer).get('old'))).value).toEqual(['tea'])
})

test.each(['put', 'update'] as const)(
  'a delete stays behind a waiting %s that the leader has passed over',
  async how => {
    const { cluster, server, host, tabs } = await twoTabs()
    const { tab, carts } = tabs.follower
    await cluster.ask(server, peer => cartsOf(peer).put('old', ['jam']))
    cluster.time.watch(carts.get('old'))
    await cluster.run(3000)
    cluster.network.clog(host.peer, server, 300)
    // No screen shows this cart, so only the tab can make the edit.
    const edit = how === 'put' ? carts.put('old', ['tea']) : carts.update('old', adding('tea'))
    const calls = Promise.all([edit, carts.delete('old')])
    await cluster.run(1)
    tab.suspend('hangs')
    await cluster.run(10_000)
    tab.resume()
    await cluster.run(10_000)
    await calls
    expect((await cluster.ask(server, peer => cartsOf(peer).get('old'))).value).toBeUndefined()
  }
)

test('a put that was shown on top of an unfinished put is made only by its own tab', async () => {
  const { cluster, server, tabs } = await twoTabs()
  const { tab, carts } = tabs.follower
  const stored = async () => (await cluster.ask(server, peer => cartsOf(peer).get('old'))).value
  await cluster.ask(server, peer => cartsOf(peer).put('old', ['jam']))
  // The screen has nothing yet, so the first put is made again of the server's value. What the
  // screen shows of the second is built on a value that is never written.
  carts.liveEntry('old').subscribe(() => undefined)
  const calls = Promise.all([carts.put('old', ['tea']), carts.put('old', ['eggs'])])
  cluster.observer = {
    sent: (_from, _to, { type }) => {
      if (type !== 'forward-put') return
      cluster.observer = {}
      tab.suspend('hangs')
    }
  }
  await cluster.run(10_000)
  expect(await stored()).toEqual(['tea'])
  tab.resume()
  await cluster.run(10_000)
  await calls
  expect(await stored()).toEqual(['eggs'])
})

test("a leading tab that has drawn a snapshot of 'saving' is told when that has ended", async () => {
  const { cluster, host, tabs } = await twoTabs()
  const { tab, carts } = tabs.leader
  const sync = (await tab.created).sync()
  let drawn = ''
  sync.subscribe(() => (drawn = sync.snapshot()))
  cluster.network.isolate(host.peer)
  for (const good of ['tea', 'jam', 'salt', 'eggs']) {
    await cluster.run(10_070)
    cluster.time.watch(carts.update('ours', adding(good)))
    await cluster.run(1)
    drawn = sync.snapshot()
    await cluster.run(5000)
    expect(drawn).toBe('waiting for the network')
  }
})

test("a tab that takes the lead with an open write does not say 'on the server' before the server has it", async () => {
  const { cluster, server, tabs } = await twoTabs()
  const { tab, carts } = tabs.follower
  const sync = (await tab.created).sync()
  let isSaved = false
  const states = new Set<string>()
  sync.subscribe(state => isSaved || states.add(state))
  await cluster.run(1000)
  tabs.leader.tab.close('crash')
  cluster.time.watch(carts.update('ours', adding('tea')).then(() => (isSaved = true)))
  states.clear()
  await cluster.runUntil(() => cluster.copyValues(server, 'carts/ours').join().includes('tea'))
  expect([...states]).not.toContain('on the server')
  await cluster.run(3000)
  expect([isSaved, sync.snapshot()]).toEqual([true, 'on the server'])
})
