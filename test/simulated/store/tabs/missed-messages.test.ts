/** Chromium drops the messages of other tabs while a page stands in a debugger. */
import { describe, expect, test } from 'vitest'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { counter } from '../../../../src/store/crdt/data-types.ts'
import { adding, cartsOf, twoTabs } from '../two-tabs.ts'

const countsOf = (peer: Peer) => peer.collection('counts', { of: counter() })

describe.each(['follower', 'leader'] as const)('a %s in a debugger', role => {
  // The leader has given the follower up after 15 seconds, and the follower the leader.
  test.each([300, 3000, 15_000])('catches up after %d ms, and edits count once', async forMs => {
    const { cluster, server, tabs } = await twoTabs()
    const counts = countsOf(await tabs.follower.tab.created)
    const ended: string[] = []
    void counts.update('taps', (taps = 0) => taps + 1).then(() => ended.push('tap'))
    void tabs.follower.carts.update('ours', adding('tea')).then(() => ended.push('tea'))
    tabs[role].tab.suspend('in a debugger')
    await cluster.ask(server, peer => cartsOf(peer).update('ours', adding('jam')))
    await cluster.run(forMs)
    tabs[role].tab.resume()
    await cluster.run(10_000)
    expect(ended.toSorted()).toEqual(['tap', 'tea'])
    for (const { shown } of Object.values(tabs)) expect(shown.at(-1)).toBe('jam,milk,tea')
    expect((await cluster.ask(server, peer => countsOf(peer).get('taps'))).value).toBe(1)
  })
})
