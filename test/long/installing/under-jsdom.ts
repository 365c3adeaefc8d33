/** A user's tests, which `run.ts` gives to Vitest with the real jsdom. */
import { createPeer, type Peer } from 'dynamesh'
import { usePeer } from 'dynamesh/react'
import { createElement } from 'react'
import { createRoot } from 'react-dom/client'
import { expect, test } from 'vitest'

test('a component gets a peer in memory', async () => {
  const { promise, resolve, reject } = Promise.withResolvers<Peer>()
  function App(): null {
    const peer = usePeer({ cluster: 'shop', storage: 'memory' })
    if (peer !== undefined) resolve(peer)
    return null
  }
  createRoot(document.createElement('div'), { onUncaughtError: reject }).render(createElement(App))
  const peer = await promise
  await peer.put('cart', null, 'milk')
  expect((await peer.get('cart')).texts).toEqual(['milk'])
  await peer.stop()
})

test('a peer says why it cannot join another', async () => {
  const first = await createPeer({ cluster: 'shop', storage: 'memory' })
  await expect(
    createPeer({ cluster: 'shop', storage: 'memory', join: first.status().addresses })
  ).rejects.toThrow(/jsdom/)
  await first.stop()
})
