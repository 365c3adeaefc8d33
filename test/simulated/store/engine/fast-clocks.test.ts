/** The edits of a device whose clock is an hour ahead of its server's. */
import { expect, test } from 'vitest'
import { text, type Peer } from '../../../../src/entry/public.ts'
import { ada, addTab, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'

const notes = (peer: Peer) => peer.collection('notes', { of: text() })

async function start() {
  const cluster = await clusterOf(1)
  const fast = await addTab(cluster, 1)
  cluster.peer(fast).clock.wallSkewMs += 3_600_000
  await cluster.run(30_000)
  return { cluster, fast }
}

test('an entry stays on the screen while it is renewed until a time that has passed by that clock', async () => {
  const { cluster, fast } = await start()
  const nowMs = cluster.peer(ada).clock.wallMs()
  const shown = new Set<string | undefined>()
  await cluster.ask(fast, async peer => {
    await notes(peer).put('a', 'first', { expiresAt: nowMs + 600_000 })
    return notes(peer)
      .liveEntry('a')
      .subscribe(({ isKnown, value }) => isKnown && shown.add(value))
  })
  await cluster.run(2000)
  await cluster.ask(fast, peer =>
    notes(peer).update('a', () => 'renewed', { expiresAt: nowMs + 1_200_000 })
  )
  await cluster.run(2000)
  expect([...shown]).toEqual(['first', 'renewed'])
})

test('of two concurrent edits of what it has written, the later one wins', async () => {
  const { cluster, fast } = await start()
  const [early, late] = [await addTab(cluster, 1), await addTab(cluster, 1)]
  await cluster.ask(fast, peer => notes(peer).put('a', 'first'))
  for (const tab of [early, late]) await cluster.ask(tab, peer => notes(peer).get('a'))
  await cutOff(cluster, early)
  for (const value of ['earliest', 'earlier'])
    await cluster.ask(early, peer => notes(peer).put('a', value))
  await cluster.run(5000)
  await cluster.ask(late, peer => notes(peer).put('a', 'later'))
  cluster.heal()
  await cluster.run(60_000)
  expect(await cluster.ask(ada, async peer => (await notes(peer).get('a')).value)).toBe('later')
})
