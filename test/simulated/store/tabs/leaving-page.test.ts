/** A page that is being left makes its waiting updates to a copy that it was offered earlier. */
import { expect, test } from 'vitest'
import { adding, cartsOf, twoTabs } from '../two-tabs.ts'

test.each(['leader', 'follower'] as const)(
  'what has reached the screen of a %s since the offer stays there',
  async role => {
    const { cluster, server, tabs } = await twoTabs()
    const { tab, carts } = tabs[role]
    await cluster.ask(server, peer => cartsOf(peer).put('ann', ['milk']))
    cluster.time.watch(carts.entries())
    await cluster.run(1000)
    await cluster.ask(server, peer => cartsOf(peer).update('ann', adding('jam')))
    // The list is not current, so the updates wait for a read.
    cluster.withholds = ({ message }) => ['list-page', 'fetched'].includes(message.type)
    const shown: string[] = []
    carts.live().subscribe(({ entries }) => shown.push(entries[0]?.value.toSorted().join() ?? ''))
    await cluster.run(30)
    for (const good of ['tea', 'rice']) cluster.time.watch(carts.update('ann', adding(good)))
    await cluster.run(50)
    cluster.time.watch(carts.entries())
    await cluster.run(30)
    expect(shown.at(-1)).toBe('jam,milk')

    shown.length = 0
    tab.beginLeaving()
    await cluster.run(100)
    cluster.withholds = () => false
    await cluster.run(10_000)
    expect(shown.filter(cart => !cart.includes('jam'))).toEqual([])
    expect(shown.at(-1)).toBe('jam,milk,rice,tea')
  }
)

test.each(['leader', 'follower'] as const)(
  'a %s does not edit an offered value that has expired since',
  async role => {
    const { cluster, server, tabs } = await twoTabs()
    const { tab, carts } = tabs[role]
    const expiresAt = cluster.peer(server).clock.wallMs() + 1500
    await cluster.ask(server, peer => cartsOf(peer).put('ann', ['milk'], { expiresAt }))
    cluster.time.watch(carts.entries())
    await cluster.run(1300)
    cluster.withholds = ({ message }) => message.type === 'fetched'
    cluster.time.watch(carts.update('ann', adding('tea')))
    await cluster.run(300)

    tab.beginLeaving()
    await cluster.run(100)
    cluster.withholds = () => false
    await cluster.run(10_000)
    expect((await cluster.ask(server, peer => cartsOf(peer).get('ann'))).value).toEqual(['tea'])
  }
)
