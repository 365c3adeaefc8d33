/** What an admitted client can do below the gate. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { ed25519Identity } from '../../../src/adapters/identity/ed25519-identity.ts'
import { FrameKind } from '../../../src/adapters/libp2p/frame.ts'
import type { Libp2pNetwork, Libp2pNetworkOptions } from '../../../src/adapters/libp2p/network.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { NetworkHandlers } from '../../../src/dynamo/ports/network.ts'
import { frame, helloFrame, rudeGuest, type RudeGuest } from '../../setup/rude-guest.ts'
import { quietHandlers, testNetwork, testRandom } from '../../setup/network-peers.ts'
import { eventually, until } from '../../setup/until.ts'

const seed = testRandom.bytes(32)
const clients = new Set([ed25519Identity(seed).peerId])

async function run(
  options: Partial<Libp2pNetworkOptions>,
  handlers: Partial<NetworkHandlers>
): Promise<Libp2pNetwork> {
  const network = testNetwork({ listen: ['/ip4/127.0.0.1/tcp/0'], ...options })
  onTestFinished(() => network.stop())
  await network.start({ ...quietHandlers, ...handlers })
  return network
}

/** Connects as the client, and sends one message. */
async function enter(server: Libp2pNetwork): Promise<RudeGuest> {
  const guest = await rudeGuest(server.addresses()[0] ?? '', seed)
  onTestFinished(() => guest.leave())
  guest.say(
    helloFrame(Uint8Array.of(1)),
    frame(FrameKind.admit),
    frame(FrameKind.message, out => out.varint(1))
  )
  return guest
}

test('further connections of a client take no place of a member', async () => {
  const heard = vi.fn<() => void>()
  const server = await run({ connectionsMax: 1 }, { clients, frame: heard })
  await Promise.all([enter(server), enter(server)])
  await until(() => heard.mock.calls.length === 2)
  const { promise, resolve } = Promise.withResolvers<string>()
  await run(
    { join: server.addresses() },
    { connected: () => resolve('connected'), refused: (_peer, { code }) => resolve(code) }
  )
  expect(await promise).toBe('connected')
})

test('a client that asks for gossip hears it, and what it says is not even remembered as seen', async () => {
  const listener = () => vi.fn<(from: PeerId) => 'ignore'>(() => 'ignore')
  const [atServer, atClient, atMember] = [listener(), listener(), listener()]
  const server = await run({}, { clients, gossip: atServer })
  for (const [options, gossip] of [
    [{ seed }, atClient],
    [{}, atMember]
  ] as const) {
    const peer = await run({ ...options, join: server.addresses() }, { gossip })
    await eventually(() => {
      server.publish(testRandom.bytes(8))
      expect(gossip.mock.calls.length).toBeGreaterThan(2)
    })
    peer.publish(Uint8Array.of(1))
  }
  await until(() => atServer.mock.calls.length > 0)
  expect(atServer.mock.calls.map(([from]) => clients.has(from))).toEqual([false])
})

test('a peer that knows that it is a client is sent no gossip', async () => {
  const [atClient, atMember] = [
    vi.fn<() => 'ignore'>(() => 'ignore'),
    vi.fn<() => 'ignore'>(() => 'ignore')
  ]
  const server = await run({}, { clients })
  const client = await run({ seed, join: server.addresses() }, { isClient: true, gossip: atClient })
  await until(() => client.connections().length === 1)
  await run({ join: server.addresses() }, { gossip: atMember })
  await eventually(() => {
    server.publish(testRandom.bytes(8))
    expect(atMember.mock.calls.length).toBeGreaterThan(5)
  })
  expect(atClient).not.toHaveBeenCalled()
})

test('a client, which has no mesh, still reaches an edge peer that listens only at a relay', async () => {
  const relay = await run({ relay: true }, {})
  const hidden = await run({ listen: ['/p2p-circuit'], join: relay.addresses() }, {})
  await until(() => hidden.addresses().length > 0)
  const client = await run(
    { listen: [], join: [...relay.addresses(), ...hidden.addresses()] },
    { isClient: true }
  )
  await until(() => client.connections().some(({ peer }) => peer === hidden.peerId))
  expect(client.connections().find(({ peer }) => peer === hidden.peerId)?.relayed).toBe(true)
})
