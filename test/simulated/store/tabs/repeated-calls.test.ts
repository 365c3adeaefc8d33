/** A tab misses the answers to its writes, and repeats them. Each counts once, and none is lost. */
import { describe, expect, test } from 'vitest'
import { metaKey } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { counter } from '../../../../src/store/crdt/data-types.ts'
import { adding, cartsOf, twoTabs } from '../two-tabs.ts'

const countsOf = (peer: Peer) => peer.collection('counts', { of: counter() })
const told = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => 'resolved',
    (error: unknown) => error
  )

const halts = [
  { role: 'follower', halt: 'hangs' },
  { role: 'follower', halt: 'frozen' },
  { role: 'leader', halt: 'frozen' },
  { role: 'leader', halt: 'hangs' }
] as const
const moments = halts.flatMap(halt => [0, 3, 30].map(afterMs => ({ ...halt, afterMs })))

async function story({ role, halt, afterMs }: (typeof moments)[number]) {
  const { cluster, server, host, tabs } = await twoTabs()
  const { tab, carts } = tabs[role]
  const atServer = <Result>(call: (peer: Peer) => Promise<Result>) => cluster.ask(server, call)
  return {
    cluster,
    host,
    carts,
    atServer,
    peer: await tab.created,
    cart: async (id: string) => (await atServer(peer => cartsOf(peer).get(id))).value,
    /** Halts the tab in the middle of its calls, and lets it go on later. */
    halted: async (meanwhile?: () => Promise<unknown>): Promise<void> => {
      await cluster.run(afterMs)
      tab.suspend(halt)
      await cluster.run(13_000)
      // The answers that wait for a tab that hangs are lost if the browser freezes it.
      if (role === 'follower' && halt === 'hangs') tab.suspend('frozen')
      await meanwhile?.()
      await cluster.run(1000)
      tab.resume()
      await cluster.run(8000)
    }
  }
}

describe.each(moments)('a $role that $halt $afterMs ms after its calls', moment => {
  // A leader needs the tab for a batch or an update, and makes the calls behind them without it.
  test('loses no call that a later one has overtaken', async () => {
    const { peer, carts, cart, atServer, halted } = await story(moment)
    const calls = Promise.all([
      peer.batch(batch => batch.update(countsOf(peer), 'moves', (count = 0) => count + 1)),
      carts.update('hers', adding('tea')),
      peer.update('note', () => 'updated'),
      peer.put('note', undefined, 'put'),
      carts.delete('ours')
    ])
    await halted()
    await calls
    expect((await atServer(each => countsOf(each).get('moves'))).value).toBe(1)
    expect([await cart('hers'), await cart('ours')]).toEqual([['tea'], undefined])
    expect((await atServer(each => each.get('note'))).texts).toContain('updated')
  })

  test('makes a batch without the entry that it has deleted since', async () => {
    const { peer, carts, cart, halted } = await story(moment)
    const pasting = peer.batch(batch => {
      batch.put(carts, 'ours', ['jam'])
      batch.put(carts, 'hers', ['tea'])
    })
    const calls = Promise.all([pasting, carts.delete('ours')])
    await halted()
    await calls
    expect([await cart('hers'), await cart('ours')]).toEqual([['tea'], undefined])
  })

  test('does not clear a list twice', async () => {
    const { carts, cart, atServer, halted } = await story(moment)
    const clearing = told(carts.clear())
    let hadRun = false
    await halted(async () => {
      hadRun = (await cart('ours')) === undefined
      await atServer(peer => cartsOf(peer).put('his', ['jam']))
    })
    const outcome = await clearing
    // A clear that had not begun is made now, and takes what is there by then.
    expect(await cart('his')).toEqual(outcome === 'resolved' && !hadRun ? undefined : ['jam'])
    expect(outcome).toBeOneOf(['resolved', expect.objectContaining({ outcome: 'indeterminate' })])
  })

  test('does not repeat a delete of nothing over the put behind it', async () => {
    const { peer, atServer, halted } = await story(moment)
    const calls = Promise.all([
      peer.delete('note', undefined, { force: true }),
      peer.put('note', undefined, 'put')
    ])
    await halted()
    await calls
    expect((await atServer(each => each.get('note'))).texts).toEqual(['put'])
  })
})

describe('a follower that hangs before it hears the answer', () => {
  const moment = { role: 'follower', halt: 'hangs', afterMs: 0 } as const

  test("does not repeat a delete of nothing over another user's put", async () => {
    const { carts, cart, atServer, halted } = await story(moment)
    const deleting = carts.delete('his')
    await halted(() => atServer(peer => cartsOf(peer).put('his', ['jam'])))
    expect(await deleting).toMatchObject({ existed: false })
    expect(await cart('his')).toEqual(['jam'])
  })

  test('does not repeat a direct delete when its request id is forgotten', async () => {
    const { carts, cart, atServer, halted } = await story(moment)
    const deleting = carts.delete('ours', { sloppy: false })
    await halted(async () => {
      for (let count = 1; count <= 40; count++)
        await atServer(peer => cartsOf(peer).put('ours', [`jam ${count}`]))
    })
    expect(await deleting).toMatchObject({ existed: true })
    expect(await cart('ours')).toEqual(['jam 40'])
  })

  test('makes a write that had failed on a full disk', async () => {
    const { cluster, host, peer, atServer, halted } = await story(moment)
    cluster.network.isolate(host.peer)
    await cluster.run(10_000)
    host.storage.isFull = true
    const putting = peer.put('note', undefined, 'put')
    await halted(async () => {
      host.storage.isFull = false
      cluster.network.reconnect(host.peer)
    })
    await putting
    await cluster.run(20_000)
    expect((await atServer(each => each.get('note'))).texts).toEqual(['put'])
  })
})

test('the next leader knows of a clear that the last one has made', async () => {
  const { cluster, server, tabs } = await twoTabs()
  const clearing = told(tabs.follower.carts.clear())
  tabs.follower.tab.suspend('hangs')
  await cluster.run(3000)
  tabs.follower.tab.suspend('frozen')
  tabs.leader.tab.close('crash')
  await cluster.ask(server, peer => cartsOf(peer).put('his', ['jam']))
  tabs.follower.tab.resume()
  await cluster.run(10_000)
  expect(await clearing).toMatchObject({ code: 'ERR_ABORTED', outcome: 'indeterminate' })
  const { entries } = await cluster.ask(server, peer => cartsOf(peer).entries())
  expect(entries.map(({ id }) => id)).toEqual(['his'])
})

test('a mark goes when its tab has had the answer, or has been silent for an hour', async () => {
  const { cluster, host, tabs } = await twoTabs()
  const marks = (): number => host.storage.rows(metaKey('call/')).length
  for (const good of ['tea', 'jam', 'salt']) {
    cluster.time.watch(tabs.follower.carts.update('ours', adding(good)))
    await cluster.run(1000)
  }
  // Each tab has the mark of its last call.
  expect(marks()).toBe(2)
  tabs.leader.tab.close('close')
  host.clock.wallSkewMs += 2 * 3_600_000
  await cluster.run(3000)
  cluster.time.watch(tabs.follower.carts.update('ours', adding('eggs')))
  await cluster.run(3000)
  expect(marks()).toBe(1)
})
