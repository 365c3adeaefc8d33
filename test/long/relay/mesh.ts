/** A class behind one NAT: whole peers with the connection limits of a browser, and without WebRTC. */
import assert from 'node:assert/strict'
import { nodejsTransports } from '../../../src/adapters/libp2p/transports.nodejs.ts'
import { connectionsMaxBrowser, neighboursMaxBrowser } from '../../../src/dynamo/core/limits.ts'
import { createSecret, type Peer } from '../../../src/entry/nodejs.ts'
import { platformWith } from '../../../src/platforms/nodejs/platform-parts.ts'
import { loadReunion } from '../../../src/store/peer/collections/reunion.ts'
import { PublicPeer } from '../../../src/store/peer/peer.ts'
import { startPeer } from '../../../src/store/peer/service/start.ts'
import { poll } from '../../setup/poll.ts'

export async function mesh(url: string): Promise<void> {
  const secret = createSecret()
  const peers: Peer[] = []
  let lostLinks = 0
  const growTo = async (count: number): Promise<void> => {
    while (peers.length < count) {
      const platform = platformWith({
        transports: { ...nodejsTransports, connectionsMax: connectionsMaxBrowser }
      })
      const defaults = { ...platform.defaults, neighboursMax: neighboursMaxBrowser }
      const network: typeof platform.network = settings => {
        const made = platform.network(settings)
        const start = made.start.bind(made)
        made.start = handlers =>
          start({
            ...handlers,
            disconnected: peer => {
              lostLinks++
              handlers.disconnected(peer)
            }
          })
        return made
      }
      peers.push(
        new PublicPeer(
          await startPeer(
            { ...platform, defaults, network },
            {
              cluster: 'class',
              secret,
              relays: url,
              replicas: 'all',
              storage: 'memory',
              listen: []
            }
          ),
          loadReunion
        )
      )
    }
    await poll(
      `${count} members have one ring`,
      () => {
        const statuses = peers.map(peer => peer.status())
        return statuses.every(
          ({ members, ringDigest }) => members === count && ringDigest === statuses[0]?.ringDigest
        )
      },
      300_000
    )
  }

  await growTo(24)
  await poll('each is connected to each', () =>
    peers.every(peer => peer.status().connections.length === 23)
  )
  console.log(`24 members are fully meshed, and have lost ${lostLinks} links`)
  assert.equal(lostLinks, 0)
  // With 33 members, a full mesh would leave no connection for the next.
  for (const count of [32, 33, 34, 36]) await growTo(count)
  console.log('36 members have one ring')
  await Promise.all(peers.map(peer => peer.stop()))
}
