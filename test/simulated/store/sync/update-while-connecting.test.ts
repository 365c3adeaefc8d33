/** With `r: 1`, an update just after a start gets the server's value, and still works offline. */
import { describe, expect, test } from 'vitest'
import { json, number, type Peer } from '../../../../src/entry/public.ts'
import { ada, cutOff } from '../../../setup/dynamo/cast.ts'
import { kinds } from '../device-scenes.ts'

const stocks = {
  'data type': (peer: Peer) => peer.collection('u', { of: number() }),
  codec: (peer: Peer) => peer.collection('u', { codec: json<number>(), merge: 'last-write-wins' })
}

describe.each(Object.entries(kinds))('%s that last saw 10 of the 4 kettles', (_kind, begin) => {
  test.each([
    ['data type', 'connecting', [4, 3]],
    ['codec', 'connecting', [4, 3]],
    ['codec', 'offline', [10, 9]]
  ] as const)('sells two with a %s while %s', async (format, link, expected) => {
    const { cluster, device } = await begin()
    const stock = stocks[format]
    const show = (peer: Peer) =>
      new Promise<void>(resolve => {
        stock(peer)
          .liveEntry('kettle')
          .subscribe(({ value }) => value !== undefined && resolve())
      })
    await cluster.ask(ada, peer => stock(peer).update('kettle', () => 10))
    await cluster.ask(device, show)
    await cutOff(cluster, device)
    await cluster.ask(ada, peer => stock(peer).update('kettle', () => 4))
    await cluster.restart(device)
    const given: number[] = []
    await cluster.ask(device, async peer => {
      await show(peer)
      if (link === 'connecting') cluster.heal()
      const sell = () =>
        stock(peer).update('kettle', (left = 0) => (given.push(left), left - 1), { r: 1 })
      await Promise.all([sell(), sell()])
    })
    expect(given).toEqual(expected)
  })
})
