import { networkInterfaces } from 'node:os'
import type { Listener } from '@libp2p/interface'
import { expect, onTestFinished, test } from 'vitest'
import { guardedWebRtc } from '../../../src/adapters/libp2p/admission/guards.nodejs.ts'
import type { Entrance, TransportFactory } from '../../../src/adapters/libp2p/transport-set.ts'
import { NetworkRecorder } from '../../setup/network/network-recorder.ts'
import { strangerBytesMax, webRtcHandshakesMax } from '../../../src/dynamo/core/limits.ts'
import { testNetwork } from '../../setup/network-peers.ts'
import { until } from '../../setup/until.ts'

interface Asked {
  incomingConnection(...request: unknown[]): Promise<void>
}

test('a peer can be joined over WebRTC', async () => {
  const host = testNetwork({ listen: ['/ip4/127.0.0.1/udp/0/webrtc-direct'] })
  const hostSeen = new NetworkRecorder()
  onTestFinished(() => host.stop())
  await host.start(hostSeen.handlers)
  const guest = testNetwork({ listen: [], join: host.addresses() })
  onTestFinished(() => guest.stop())
  await guest.start(new NetworkRecorder().handlers)
  expect((await hostSeen.seen('connected')).peer).toBe(guest.peerId)
})

const hasIPv6 = Object.values(networkInterfaces()).some(addresses =>
  addresses?.some(({ address }) => address === '::1')
)

test.each([
  '/ip4/127.0.0.1/tcp/0',
  '/ip4/127.0.0.1/tcp/0/ws',
  ...(hasIPv6 ? ['/ip6/::1/tcp/0', '/ip6/::1/tcp/0/ws'] : [])
])('a member may send more than a stranger over %s', async listen => {
  const target = testNetwork({ listen: [listen] })
  const seen = new NetworkRecorder()
  onTestFinished(() => target.stop())
  await target.start(seen.handlers)
  const guest = testNetwork({ listen: [], join: target.addresses() })
  onTestFinished(() => guest.stop())
  const guestSeen = new NetworkRecorder()
  await guest.start(guestSeen.handlers)
  await guestSeen.seen('connected')
  for (let part = 0; part < 4; part++)
    guest.send(target.peerId, 'request', out => out.raw(new Uint8Array(strangerBytesMax / 2)))
  await until(() => seen.of('frame').length === 4)
  expect(seen.of('disconnected')).toEqual([])
})

test('WebRTC connection requests start a bounded number of handshakes, and finished ones free their slots', async () => {
  const made: (() => void)[] = []
  const listener = {
    listen: () => {},
    connections: new Map(),
    incomingConnection: () => new Promise<void>(resolve => made.push(resolve))
  }
  const factory = (() => ({
    createListener: () => listener as unknown as Listener
  })) as unknown as TransportFactory
  const entrance = {
    accept: () => expect.unreachable(),
    isWelcome: () => true
  } as unknown as Entrance
  const transport = guardedWebRtc(factory, entrance)({} as never)
  const asked = transport.createListener({} as never) as unknown as Asked
  const { signal } = new AbortController()
  const asking = Array.from({ length: 1000 }, (_, port) =>
    asked.incomingConnection(4301, 'server', 'client', undefined, '192.0.2.1', port, signal)
  )
  expect(made).toHaveLength(webRtcHandshakesMax)
  for (const end of made) end()
  await Promise.all(asking)
  void asked.incomingConnection(4301, 'server', 'client', undefined, '192.0.2.1', 1, signal)
  expect(made).toHaveLength(webRtcHandshakesMax + 1)
})
