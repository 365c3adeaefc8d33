/** A network that the app itself has cut. */
import { expect, test } from 'vitest'
import { guardedCluster, own } from '../../authority.ts'

test('a device whose network is cut stores a write without waiting for a connection, and sends it afterwards', async () => {
  const cluster = await guardedCluster(1)
  const device = await cluster.client(own('cart'))
  let isStored = false
  await cluster.ask(device, async peer => {
    peer.cutNetwork(true)
    // A simulated connection closes a little later than a real one.
    await new Promise(resolve => peer.addEventListener('connection:closed', resolve))
    void peer.put('cart', null, 'milk').then(() => (isStored = true))
  })
  await cluster.run(200)
  expect(isStored).toBe(true)
  await cluster.ask(device, async peer => peer.cutNetwork(false))
  await cluster.run(10_000)
  expect(await cluster.texts(cluster.peers[0] ?? device, 'cart')).toEqual(['milk'])
})
