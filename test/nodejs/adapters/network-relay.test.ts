/** Peers that nobody can dial, and the relay that makes them reachable. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { peerIdFromString } from '@libp2p/peer-id'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { nodejsIdentity } from '../../../src/adapters/identity/ed25519-identity.nodejs.ts'
import { certificateOf } from '../../../src/adapters/libp2p/certificate.nodejs.ts'
import { relayServer } from '../../../src/adapters/libp2p/relay-server.ts'
import { relayGrantsMax } from '../../../src/dynamo/core/limits.ts'
import type { Libp2pNetwork, Libp2pNetworkOptions } from '../../../src/adapters/libp2p/network.ts'
import { NetworkRecorder } from '../../setup/network/network-recorder.ts'
import type { NetworkHandlers } from '../../../src/dynamo/ports/network.ts'
import { testNetwork, testRandom } from '../../setup/network-peers.ts'
import { until } from '../../setup/until.ts'

interface Running {
  readonly network: Libp2pNetwork
  readonly seen: NetworkRecorder
  /** Resolves with the addresses once they satisfy `holds`. */
  addresses(holds: (texts: readonly string[]) => boolean): Promise<readonly string[]>
}

async function run(options: Partial<Libp2pNetworkOptions>): Promise<Running> {
  const network = testNetwork(options)
  onTestFinished(() => network.stop())
  const seen = new NetworkRecorder()
  const changed: (() => void)[] = []
  const addresses: NetworkHandlers['addresses'] = () => {
    for (const wake of changed.splice(0)) wake()
  }
  await network.start({ ...seen.handlers, addresses })
  return {
    network,
    seen,
    addresses: async holds => {
      while (!holds(network.addresses())) await new Promise<void>(resolve => changed.push(resolve))
      return network.addresses()
    }
  }
}

const isRelayed = (texts: readonly string[]): boolean =>
  texts.some(text => text.includes('/p2p-circuit/p2p/'))

/** A peer that can only be reached through relays. */
function hidden(relay: Running): Promise<Running> {
  return run({ listen: ['/p2p-circuit'], join: relay.network.addresses() })
}

describe('a peer that cannot be dialled', () => {
  test('is reached through a relay without limits, for requests and for bulk transfer', async () => {
    const relay = await run({ relay: true })
    const a = await hidden(relay)
    const b = await run({ listen: [], join: relay.network.addresses() })
    await b.seen.seen('connected')
    const texts = await a.addresses(isRelayed)
    b.network.want([
      { peer: a.network.peerId, addresses: texts.filter(text => !text.includes('/webrtc')) }
    ])
    await a.seen.until(
      () => a.seen.of('connected').some(({ peer }) => peer === b.network.peerId),
      'the relayed connection'
    )
    await b.seen.until(
      () => b.seen.of('connected').some(({ peer }) => peer === a.network.peerId),
      'the relayed connection'
    )
    const connection = b.network.connections().find(({ peer }) => peer === a.network.peerId)
    expect(connection).toMatchObject({ relayed: true, transport: 'websocket' })
    const large = new Uint8Array(500_000).fill(1)
    expect(b.network.send(a.network.peerId, 'request', out => out.raw(large))).toBe(true)
    expect((await a.seen.seen('frame')).bytes).toEqual(large)
    for (const [from, to] of [
      [a, b],
      [b, a]
    ] as const) {
      const isBulk = ({ lane }: { readonly lane?: string }): boolean => lane === 'bulk'
      await until(() => from.network.send(to.network.peerId, 'bulk', out => out.raw(large)))
      await to.seen.until(() => to.seen.of('frame').some(isBulk), 'a bulk transfer')
      expect(to.seen.of('frame').find(isBulk)?.bytes).toEqual(large)
    }
  })

  test('loses its address with the relay, and gets it again when the relay is back at the same place', async () => {
    const seed = testRandom.bytes(32)
    const relay = await run({ seed, relay: true })
    const listen = relay.network.addresses().map(text => text.replace(/\/p2p\/.*/, ''))
    const a = await hidden(relay)
    await a.addresses(isRelayed)
    for (let round = 0, current = relay; round < 3; round++) {
      await current.network.stop()
      await a.addresses(texts => !isRelayed(texts))
      current = await run({ seed, relay: true, listen })
      expect(await a.addresses(isRelayed)).toHaveLength(1)
    }
  })

  test('gets both of its relays back when they connect at the same moment', async () => {
    const relays = [await run({ relay: true }), await run({ relay: true })]
    const a = await run({
      listen: ['/p2p-circuit'],
      join: relays.flatMap(({ network }) => network.addresses())
    })
    for (let round = 0; round < 3; round++) {
      expect(await a.addresses(texts => texts.length > 1)).toHaveLength(2)
      a.network.cut(true)
      await a.addresses(texts => texts.length === 0)
      a.network.cut(false)
    }
  })

  test('asks no relay when it does not listen through relays', async () => {
    const relay = await run({ relay: true })
    const a = await run({ join: relay.network.addresses() })
    const b = await hidden(relay)
    await Promise.all([a.seen.seen('connected'), b.addresses(isRelayed)])
    expect(isRelayed(a.network.addresses())).toBe(false)
  })
})

test('a relay gives a client no reservation, and clients take no place of a member', async () => {
  const clients = new Set<string>()
  const relay = testNetwork({ relay: true, connectionsMax: 1 })
  onTestFinished(() => relay.stop())
  await relay.start({
    ...new NetworkRecorder().handlers,
    clients,
    connected: peer => void (clients.size === 0 && clients.add(peer))
  })
  const denied = Promise.withResolvers<void>()
  const note = (_message: string, details?: object): void =>
    JSON.stringify({ details }).includes('PERMISSION_DENIED') ? denied.resolve() : undefined
  const client = await run({
    listen: ['/p2p-circuit'],
    join: relay.addresses(),
    logger: { debug: note, info: note, warn: note }
  })
  await denied.promise
  await (await run({ listen: ['/p2p-circuit'], join: relay.addresses() })).addresses(isRelayed)
  expect(isRelayed(client.network.addresses())).toBe(false)
})

describe('a place at a relay', () => {
  test('is ended and renewed by no timer within a week', async () => {
    const relay = await run({ relay: true })
    const timers = vi.spyOn(globalThis, 'setTimeout')
    const signals = vi.spyOn(AbortSignal, 'timeout')
    await (await hidden(relay)).addresses(isRelayed)
    const delaysMs = [
      ...timers.mock.calls.map(([, ms = 0]) => ms),
      ...signals.mock.calls.map(([ms]) => ms)
    ]
    expect(delaysMs.filter(ms => ms > 3_600_000 && ms < 7 * 86_400_000)).toEqual([])
  })

  test('is free again when its peer has gone, and does not expire by any clock that a device may have', () => {
    const connected = new Set<unknown>()
    const components = {
      logger: { forComponent: () => () => {} },
      connectionManager: {
        getConnections: (peer: unknown) => (connected.has(String(peer)) ? [{}] : [])
      }
    }
    const { reservationStore } = relayServer(components as never) as {
      reservationStore: { reserve(peer: unknown): { status: string; expire: number } }
    }
    const come = (): string => {
      const peer = peerIdFromString(nodejsIdentity(testRandom.bytes(32)).peerId)
      connected.add(String(peer))
      return reservationStore.reserve(peer).status
    }
    expect(new Set(Array.from({ length: relayGrantsMax }, come))).toEqual(new Set(['OK']))
    expect(come()).toBe('RESERVATION_REFUSED')
    connected.clear()
    expect(come()).toBe('OK')
    expect(
      reservationStore.reserve(peerIdFromString(String([...connected][0]))).expire * 1000
    ).toBeGreaterThan(Date.UTC(2150, 0))
  })
})

describe('a peer that listens by webrtc-direct', () => {
  test('has the same certificate at each start, and is reached with it', async () => {
    const [seed, listen] = [testRandom.bytes(32), ['/ip4/127.0.0.1/udp/0/webrtc-direct']]
    const edge = await run({ seed, listen })
    expect(edge.network.addresses()[0]).toContain(`/certhash/${certificateOf(seed).certhash}/`)
    expect(certificateOf(seed)).toEqual(certificateOf(seed))
    const other = await run({ listen: [], join: edge.network.addresses() })
    expect((await other.seen.seen('connected')).peer).toBe(edge.network.peerId)
  })

  test('is told when its port is taken', async () => {
    const socket = createSocket('udp4')
    onTestFinished(() => void socket.close())
    await once(socket.bind(0, '127.0.0.1'), 'listening')
    await expect(
      run({ listen: [`/ip4/127.0.0.1/udp/${socket.address().port}/webrtc-direct`] })
    ).rejects.toMatchObject({
      code: 'ERR_LISTEN',
      message: expect.stringContaining('another process') as string
    })
  })
})
