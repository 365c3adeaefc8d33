/** Rooms in tabs that share a peer. */
import { expect, test } from 'vitest'
import type { Peer } from '../../../../src/entry/nodejs.ts'
import { startPeer } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { origin } from '../origin.ts'

function enter(peer: Peer, name: string) {
  const room = peer.presence<number>('hall')
  const seen: string[] = []
  room.set({ name })
  const leave = room.subscribe(visitors =>
    seen.push(visitors.map(each => `${each.name}${each.state ?? ''}`).join())
  )
  return { room, seen, leave }
}

test('each tab is a visitor of its own, and none blinks out when the leading tab changes', async () => {
  const server = await startPeer({ cluster: 'tabs', partitions: 64, durable: true })
  const [open, options] = [origin(), { join: server.status().addresses, weight: 0 }]
  const [leader, second, third] = [await open(options), await open(options), await open(options)]
  const [a, b, c, d] = [
    enter(server, 'A'),
    enter(leader, 'B'),
    enter(second, 'C'),
    enter(third, 'D')
  ]
  const allSee = (text: string, ...guests: (typeof a)[]): Promise<unknown> =>
    until(() => guests.every(({ seen }) => seen.at(-1) === text))
  await allSee('A,B,C,D', a, b, c, d)
  expect(a.room.snapshot().map(({ peerId }) => peerId)).toEqual([
    server.peerId,
    leader.peerId,
    leader.peerId,
    leader.peerId
  ])
  expect(d.room.snapshot().map(({ self }) => self)).toEqual([false, false, false, true])
  b.leave()
  await allSee('A,C,D', a, c, d)
  const [before] = d.room.snapshot()
  for (const { seen } of [a, c, d]) seen.length = 0
  await leader.stop()
  c.room.set({ name: 'C', state: 1 })
  await allSee('A,C1,D', a, c, d)
  expect([a.seen, c.seen, d.seen]).toEqual([['A,C1,D'], ['A,C1,D'], ['A,C1,D']])
  expect(d.room.snapshot()[0]).toBe(before)
  d.leave()
  await allSee('A,C1', a, c)
  await second.stop()
  await allSee('', c)
})
