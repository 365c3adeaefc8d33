/** What discovery makes of answers that no peer would give, and what its own packets reveal. */
import assert from 'node:assert/strict'
import multicastDns from 'multicast-dns'
import { clusterKey } from '../../../src/adapters/identity/cluster-key.ts'
import { ed25519Identity } from '../../../src/adapters/identity/ed25519-identity.ts'
import { MdnsDiscovery } from '../../../src/adapters/libp2p/lan/discovery.nodejs.ts'
import { systemClock } from '../../../src/adapters/system/system-clock.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { createSecret } from '../../../src/platforms/secret.ts'
import { poll } from '../../setup/poll.ts'
import { cloudIp, passed, routerIp } from './site.ts'

const idOf = (seed: number): PeerId => ed25519Identity(new Uint8Array(32).fill(seed)).peerId

export async function answersStory(): Promise<void> {
  const clusterKeys = [await clusterKey(createSecret(), 'farm')]
  const heard: PeerId[] = []
  const discovery = new MdnsDiscovery({
    lan: { cluster: 'farm', clusterKeys, authorities: [] },
    peerId: idOf(0),
    clock: systemClock(),
    listening: () => [],
    changed: peer => void heard.push(peer)
  })
  const usable = `/ip4/${routerIp}/tcp/4301/p2p/${idOf(1)}`
  const unusable = [
    'nonsense',
    `/ip4/${cloudIp}/tcp/4301`,
    '/ip4/127.0.0.1/tcp/4301',
    '/dns4/shop.example/tcp/4301',
    `/ip4/${routerIp}/tcp/4301/p2p/${idOf(3)}/p2p-circuit`
  ].map(address => `${address}/p2p/${idOf(2)}`)
  const socket = multicastDns({ interface: routerIp, bind: '0.0.0.0' })
  socket.on('query', ({ questions }) => {
    const name = questions?.[0]?.name ?? ''
    assert.match(name, /^_dm-[\da-f]{12}\._udp\.local$/)
    for (const address of [...unusable, usable])
      socket.respond([
        { name, type: 'PTR', data: `other.${name}` },
        { name: `other.${name}`, type: 'TXT', data: `dnsaddr=${address}` }
      ])
  })
  discovery.start()
  await poll('the usable answer', () => heard.includes(idOf(1)))
  assert.deepEqual(heard, [idOf(1)])
  assert.deepEqual(discovery.addressesOf(idOf(1)), [usable])
  discovery.stop()
  socket.destroy()
  passed('an answer leads to no address beyond the subnet')
}
