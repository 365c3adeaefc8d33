/** `dynamesh/testing` and `PeerProvider`. `package/testing-guide.test.ts` has them in jsdom. */
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { actionsOf, defineAction, serveActions } from '../../../src/entry/actions.ts'
import { PeerProvider, usePeer } from '../../../src/entry/react.ts'
import { testCluster } from '../../../src/entry/testing.ts'
import { twoUsers } from './devices.ts'

test('devices share the data of their cluster, and nothing with another', async () => {
  const [one, other] = [await twoUsers(), await twoUsers()]
  expect(await one.ada.put('cart', null, 'milk')).toMatchObject({ durable: true })
  expect([(await one.ben.get('cart')).texts, (await other.ben.get('cart')).texts]).toEqual([
    ['milk'],
    []
  ])
})

test('a device has only the rights that it was given', async () => {
  const { cluster } = await twoUsers()
  const guest = await cluster.device({ grants: [{ prefix: 'news', read: true }] })
  expect((await guest.get('news')).texts).toEqual([])
  await expect(guest.put('news', null, 'mine')).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
})

test('stop ends a device that is still starting, and mistakes get clear errors', async () => {
  const { cluster, ada } = await twoUsers()
  await expect(cluster.device({ grant: [] } as never)).rejects.toThrow(/did you mean grants/)
  await expect(cluster.setGrants(ada, [{ prefix: 7 as never }])).rejects.toMatchObject({
    code: 'ERR_OPTIONS'
  })
  await expect(cluster.setGrants(cluster.server, [])).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
  const late = cluster.device()
  await cluster.stop()
  expect([cluster.server, ada, await late].map(peer => peer.status().state)).toEqual([
    'stopped',
    'stopped',
    'stopped'
  ])
  await expect(cluster.device()).rejects.toMatchObject({ code: 'ERR_CLOSED' })
})

test('usePeer returns the provided peer, unless it has no options, as before a login', async () => {
  const { ada } = await twoUsers()
  const App = (): string =>
    `${usePeer({ cluster: 'shop', storage: 'data' }) === ada} ${usePeer(undefined) === undefined}`
  expect(renderToString(createElement(PeerProvider, { peer: ada }, createElement(App)))).toBe(
    'true true'
  )
})

test.for(['its cluster', 'its peer'])(
  'an action that never ends holds up no stop of %s',
  async what => {
    const testing = await testCluster()
    onTestFinished(() => testing.stop())
    const asked = Promise.withResolvers<void>()
    const apply = (): Promise<never> => new Promise(() => asked.resolve())
    const failures: unknown[] = []
    const backEnd = serveActions(
      testing.server,
      { pay: defineAction({ input: z.number(), decide: cents => cents, apply }) },
      { onError: failure => failures.push(failure) }
    )
    await actionsOf(await testing.device({ user: 'ada', grants: [] }), 'ada').send('pay', 500)
    await asked.promise
    await (what === 'its cluster' ? testing : testing.server).stop()
    await backEnd.stop()
    // A stop that had waited for the action would have seen it run out of time.
    expect(failures).toEqual([])
  }
)
