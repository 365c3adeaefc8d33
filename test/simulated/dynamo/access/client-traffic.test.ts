/** What a client and the members send each other when the application does nothing. */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { bytesOf } from '../../../setup/dynamo/message-arbitraries.ts'
import { guardedCluster, own, type GuardedCluster } from '../../authority.ts'

/** What a WebSocket, Noise, yamux and a lane put around a message. */
const framingBytes = 41

async function bytesDuring(cluster: GuardedCluster, client: PeerId, ms: number): Promise<number> {
  let bytes = 0
  cluster.observer = {
    sent: (from, to, message) =>
      void (bytes +=
        from !== to && [from, to].includes(client) ? bytesOf(message).length + framingBytes : 0)
  }
  await cluster.run(ms)
  return bytes
}

const knowsAll = (cluster: GuardedCluster, client: PeerId): boolean =>
  cluster.inside(client).membership.shared.digest ===
  cluster.inside(cluster.peers[0] as PeerId).view.digest

test.each([0, 1])(
  'after %i restarts, the messages of a client at rest cost at most 3 bytes a second',
  async restarts => {
    const cluster = await guardedCluster()
    const client = await cluster.client(own('a'))
    if (restarts > 0) await cluster.restart(client)
    await cluster.run(10_000)
    expect(await bytesDuring(cluster, client, 600_000)).toBeLessThanOrEqual(3 * 600)
  }
)

test('the messages of a client that comes back online cost at most 1 kB', async () => {
  const cluster = await guardedCluster()
  const client = await cluster.client(own('a'))
  cluster.network.isolate(client)
  await cluster.run(30_000)
  cluster.network.reconnect(client)
  expect(await bytesDuring(cluster, client, 10_000)).toBeLessThanOrEqual(1000)
  expect(cluster.network.connectionsOf(client)).not.toEqual([])
})

test('a client learns of a new member within seconds without gossip, although the first news is lost', async () => {
  const cluster = await guardedCluster(3, { network: { gossipLossPerMille: 1000 } })
  const client = await cluster.client(own('a'))
  await cluster.run(5000)
  cluster.withholds = ({ to }) => to === client
  cluster.admit(() => ({ role: 'replica' }))
  await cluster.run(1500)
  expect(knowsAll(cluster, client)).toBe(false)
  cluster.withholds = () => false
  await cluster.run(5000)
  expect(knowsAll(cluster, client)).toBe(true)
})
