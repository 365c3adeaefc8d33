/** The network of a peer that knows only relays. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { RTCPeerConnection } from 'node-datachannel/polyfill'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { EarlyDial } from '../../../src/adapters/libp2p/early-dial.ts'
import { Credentials } from '../../../src/adapters/libp2p/rendezvous/credentials.ts'
import { RelaySocket } from '../../../src/adapters/libp2p/rendezvous/relay-socket.ts'
import { nodejsTransports } from '../../../src/adapters/libp2p/transports.nodejs.ts'
import type { NetworkHandlers } from '../../../src/dynamo/ports/network.ts'
import { testClock, testRandom } from '../../setup/network-peers.ts'
import {
  barePeer,
  clusterKey,
  meshed,
  networkAt,
  newKey,
  portOf,
  sampleOf,
  testRelay
} from '../../setup/relay/relay-fixtures.ts'
import { slowLink } from '../../setup/links/slow-link.ts'
import { pipeBothWays, tcpProxy } from '../../setup/links/tcp-proxy.ts'
import { until } from '../../setup/until.ts'
import { virtualClock } from '../../setup/virtual-clock.ts'

test('WebRTC replaces the circuit, and carries gossip after the relay has gone', async () => {
  const relay = await testRelay()
  const handlers = { gossip: vi.fn(() => 'accept' as const), disconnected: vi.fn() }
  const ada = await networkAt(relay, { listen: ['/webrtc'] }, handlers)
  const ben = await networkAt(relay)
  await until(() => [ada, ben].every(each => each.connections()[0]?.transport === 'webrtc'))
  await until(() => sampleOf(relay, 'circuits') === 0)
  await relay.stop()
  await until(() => {
    ben.publish(testRandom.bytes(8))
    return handlers.gossip.mock.calls.length > 0
  })
  expect(handlers.disconnected).not.toHaveBeenCalled()
})

test.each([
  ['both ends pace their lanes', {}],
  ['only one end offers to pace, as beside an earlier release', { relays: [] }]
])('a direct link carries messages of all sizes when %s', async (_, options) => {
  const [relay, got] = [await testRelay(), [] as number[]]
  const frame: NetworkHandlers['frame'] = (_peer, _lane, { length }) => void got.push(length)
  const listen = ['/ip4/127.0.0.1/tcp/0']
  // With a secret of her own, Ada is not met at the relay.
  const ada = await networkAt(relay, { listen, clusterKeys: [newKey()] }, { frame })
  const ben = await networkAt(relay, { join: ada.addresses(), ...options }, { frame })
  const sent: number[] = []
  for (const [from, to] of [
    [ada, ben],
    [ben, ada]
  ] as const)
    for (const lane of ['request', 'bulk'] as const)
      for (const bytes of [30_000, 1, 200_000]) {
        await until(() => from.send(to.peerId, lane, out => out.raw(new Uint8Array(bytes))))
        sent.push(bytes)
      }
  await until(() => got.length === sent.length)
  expect(got.toSorted((a, b) => a - b)).toEqual(sent.toSorted((a, b) => a - b))
})

test('a dialler sends its candidates only once it has applied the answer', async () => {
  const described = vi.spyOn(RTCPeerConnection.prototype, 'setRemoteDescription')
  const added = vi.spyOn(RTCPeerConnection.prototype, 'addIceCandidate')
  onTestFinished(() => [described, added].forEach(spy => spy.mockRestore()))
  const relay = await testRelay()
  await networkAt(relay, { listen: ['/webrtc'] })
  await networkAt(relay)
  await until(() => added.mock.calls.length > 0 && described.mock.calls.length > 1)
  expect(added.mock.invocationCallOrder[0]).toBeGreaterThan(
    described.mock.invocationCallOrder[1] ?? Infinity
  )
})

test('the bulk lane stays usable at the moment when WebRTC takes over', async () => {
  const relay = await testRelay()
  const ada = await networkAt(relay, { listen: ['/webrtc'] })
  const ben = await networkAt(relay)
  const send = (): boolean => ada.send(ben.peerId, 'bulk', out => out.varint(1))
  await until(send)
  // The new connection opens its own bulk lane within a few turns of the event loop.
  while (ada.connections()[0]?.transport !== 'webrtc') await new Promise(setImmediate)
  expect(send()).toBe(true)
})

test('a circuit that WebRTC has replaced stays until its slow transfer has ended', async () => {
  const relay = await testRelay()
  const line = await slowLink(portOf(relay), 128_000)
  onTestFinished(line.close)
  const frame = vi.fn()
  const ada = await networkAt(relay, { listen: ['/webrtc'] }, { frame })
  const connected = (): void =>
    void ben.send(ada.peerId, 'request', out => out.raw(new Uint8Array(200_000)))
  const ben = await networkAt({ url: `http://127.0.0.1:${line.port}` }, {}, { connected })
  await until(() => frame.mock.calls.length > 0)
  expect(frame).toHaveBeenCalledOnce()
})

test('a TURN server gets a user name that has a colon whole', async () => {
  const username = '1800000000:ada@home'
  // The attributes ERROR-CODE 401, REALM "test" and NONCE "once" (RFC 8489, section 14).
  const challenge = Buffer.from(
    ['0009000400000401', '0014000474657374', '001500046f6e6365'].join(''),
    'hex'
  )
  const requests: Buffer[] = []
  const turn = createSocket('udp4', (request, { port, address }) => {
    requests.push(request)
    const allocateError = Buffer.of(0x01, 0x13, 0, challenge.length)
    turn.send([allocateError, request.subarray(4, 20), challenge], port, address)
  })
  await once(turn.bind(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void turn.close())
  const urls = `turn:127.0.0.1:${turn.address().port}`
  const iceServers = async () => [{ urls, username, credential: 'a/b+c=' }]
  const relay = await testRelay()
  await networkAt(relay, { listen: ['/webrtc'], iceServers })
  await networkAt(relay, { iceServers })
  const login = await until(() => requests.find(request => request.includes('once')))
  expect(login.toString('latin1')).toContain(username)
})

test('a peer registers on the socket that its page has opened early', async () => {
  const relay = await testRelay({ limits: { connectionsMax: 1 } })
  const early = new EarlyDial({ relay: relay.url }, { ...testClock, schedule: () => () => {} })
  await until(() => early.firstMessage)
  const ada = await networkAt(relay, { transports: { ...nodejsTransports, early } })
  await until(() => ada.relays()[0]?.connected === true || ada.relays()[0]?.obstacle)
  expect(ada.relays()).toMatchObject([{ connected: true }])
})

test('two peers that dial each other at once keep their link', async () => {
  const relay = await testRelay()
  const handlers = { disconnected: vi.fn(), frame: vi.fn() }
  const metrics = { count: vi.fn(), gauge: vi.fn(), snapshot: () => ({}) }
  const ada = await networkAt(relay, { metrics }, handlers)
  const ben = await networkAt(relay, { metrics }, handlers)
  await meshed(ada, ben)
  const redial = (): void => [ada, ben].forEach(each => each.redial())
  // Both skip their backoff as soon as the second has seen the disconnect.
  handlers.disconnected.mockImplementationOnce(() => {}).mockImplementationOnce(redial)
  ada.disconnect(ben.peerId)
  await until(() => handlers.disconnected.mock.calls.length >= 2)
  await until(() => ada.send(ben.peerId, 'bulk', out => out.varint(1)))
  await until(() => handlers.frame.mock.calls.length > 0)
  expect(handlers.disconnected).toHaveBeenCalledTimes(2)
  expect(metrics.count).not.toHaveBeenCalledWith('network.dial-failures')
})

test('peers outlive a relay that is down at their start, and its restart', async () => {
  const away = await testRelay()
  await away.stop()
  const [ada, ben] = [await networkAt(away), await networkAt(away)]
  expect(await until(() => ada.obstacle(away.url))).toMatchObject({ reason: 'no-answer' })
  for (let start = 0; start < 2; start++) {
    const relay = await testRelay({ port: portOf(away) })
    await meshed(ada, ben)
    expect(ada.relays()).toEqual([{ url: away.url, connected: true, obstacle: undefined }])
    await relay.stop()
    await until(() => ada.connections().length + ben.connections().length === 0)
    expect(ada.obstacle(ben.peerId)?.message).toContain('reaches no relay')
  }
})

test('peers move to their second relay when the one in use stops', async () => {
  const [first, second] = [await testRelay(), await testRelay()]
  const relays = [first.url, second.url]
  const [ada, ben] = [await networkAt(first, { relays }), await networkAt(first, { relays })]
  await meshed(ada, ben)
  const isInUse = (port: number): boolean =>
    ada.connections().some(({ address }) => address.includes(`/${port}/`))
  const [used, spare] = isInUse(portOf(first)) ? [first, second] : [second, first]
  await used.stop()
  await until(() => isInUse(portOf(spare)))
  expect(ada.relays().filter(({ connected }) => connected)).toMatchObject([{ url: spare.url }])
})

describe('a socket that falls silent', () => {
  async function behindProxy() {
    const relay = await testRelay()
    const links: [Socket, Socket][] = []
    const path = { isOpen: true }
    const proxy = await tcpProxy(portOf(relay), (...ends) => {
      links.push(ends)
      if (path.isOpen) pipeBothWays(...ends)
    })
    onTestFinished(proxy.close)
    const handlers = { frame: vi.fn(), disconnected: vi.fn(), duplicated: vi.fn() }
    const ada = await networkAt(relay, {}, handlers)
    await until(() => ada.relays()[0]?.connected)
    const ben = await networkAt({ url: `http://127.0.0.1:${proxy.port}` }, {}, handlers)
    await meshed(ada, ben)
    const send = (): boolean => ben.send(ada.peerId, 'request', out => out.varint(1))
    return { links, path, proxy, handlers, send }
  }

  test('is replaced as soon as a new one reaches the relay', async () => {
    const { links, path, proxy, handlers, send } = await behindProxy()
    const count = links.length
    path.isOpen = false
    proxy.silence()
    await until(() => send() && links.length > count)
    expect(handlers.disconnected).not.toHaveBeenCalled()
    for (const ends of links.slice(count)) pipeBothWays(...ends)
    path.isOpen = true
    await until(() => send() && handlers.frame.mock.calls.length > 0)
    expect(handlers.duplicated).not.toHaveBeenCalled()
  })

  test('is replaced by a member that only listens, also after a gap between the networks', async () => {
    const relay = await testRelay()
    let sockets = 0
    // The second socket falls into the gap.
    const proxy = await tcpProxy(portOf(relay), (...ends) => {
      if (++sockets !== 2) pipeBothWays(...ends)
    })
    onTestFinished(proxy.close)
    const [clock, page] = [virtualClock(), { isVisible: false }]
    const pathStalled = vi.fn()
    const friend = await barePeer(relay)
    const socket = new RelaySocket(`http://127.0.0.1:${proxy.port}`, {
      clock,
      credentials: new Credentials(testRandom.bytes(32), [clusterKey]),
      offersWebRtc: false,
      needsProbes: () => page.isVisible,
      pathStalled,
      describeCircuit: () => expect.unreachable(),
      changed: () => {},
      accepted: () => {},
      moved: () => {},
      duplicated: () => {}
    })
    onTestFinished(() => [socket, socket.successor].forEach(each => each?.close()))
    await until(() => socket.isRegistered && socket.peers.has(friend.id))
    proxy.silence()
    await clock.advance(10_000)
    expect(pathStalled).not.toHaveBeenCalled()
    page.isVisible = true
    await clock.advance(3000)
    expect(pathStalled).toHaveBeenCalledOnce()
    await until(() => sockets === 2)
    await clock.advance(3000)
    await until(() => clock.advance(5).then(() => socket.successor))
  })

  test('keeps its circuits while a new one is just as slow', async () => {
    const { links, path, handlers, send } = await behindProxy()
    const before = [...links]
    path.isOpen = false
    for (const end of before.flat()) end.unpipe()
    await until(() => send() && links.length > before.length)
    for (const ends of before) pipeBothWays(...ends)
    await until(() => handlers.frame.mock.calls.length > 0)
    expect(handlers.disconnected).not.toHaveBeenCalled()
  })
})

test('a cut network leaves the relay, and comes back', async () => {
  const relay = await testRelay()
  const [ada, ben] = [await networkAt(relay), await networkAt(relay)]
  await meshed(ada, ben)
  ada.cut(true)
  expect(ada.relays()).toMatchObject([{ connected: false, obstacle: { reason: 'offline' } }])
  await until(() => ben.obstacle(ada.peerId)?.message.includes('closed, or is offline'))
  ada.cut(false)
  await meshed(ada, ben)
})

test('the few who are online connect, also if the ring does not make them neighbours', async () => {
  const relay = await testRelay()
  const networks = []
  for (let count = 1; count <= 4; count++) {
    networks.push(await networkAt(relay, {}, { distant: () => [] }))
    await meshed(...networks)
  }
  expect(sampleOf(relay, 'circuits')).toBeGreaterThanOrEqual(6)
})

test('a group that has outgrown its connections keeps room for a newcomer', async () => {
  const [relay, connectionsMax] = [await testRelay(), 10]
  const networks = []
  while (networks.length < connectionsMax) networks.push(await networkAt(relay, { connectionsMax }))
  await meshed(...networks)
  for (let late = 0; late < 2; late++) {
    const newcomer = await networkAt(relay, { connectionsMax })
    await until(() => newcomer.connections().length > 0)
    expect(newcomer.connections().length).toBeLessThan(connectionsMax)
  }
})

describe('the obstacle of a relay', () => {
  test('is its refusal, until there is room', async () => {
    const relay = await testRelay({ limits: { topicPeersMax: 1 } })
    const first = await barePeer(relay)
    const ada = await networkAt(relay)
    expect(await until(() => ada.relays()[0]?.obstacle)).toEqual({
      reason: 'refused',
      message: expect.stringContaining('limit of 1 peers of one cluster')
    })
    first.socket.close()
    await until(() => ada.relays()[0]?.connected)
  })

  test.each([
    ['wrong-path', 404, ''],
    ['wrong-path', 200, '<!doctype html>'],
    ['no-answer', 502, ''],
    ['no-upgrade', 200, '{"service":"dynamesh relay"}']
  ])('is %s where the health route answers %i %s', async (reason, status, body) => {
    const site = await serve((_, response) => response.writeHead(status).end(body))
    const ada = await networkAt(site)
    expect(await until(() => ada.obstacle(site.url))).toMatchObject({ reason })
  })
})

test('where failed WebSockets delay the next, a relay that is away is polled by fetch', async () => {
  const away = await serve((_, response) => response.writeHead(502).end())
  const counts = { request: 0, upgrade: 0 }
  away.server.on('request', () => counts.request++)
  away.server.on('upgrade', (_, socket) => {
    counts.upgrade++
    socket.destroy()
  })
  // Time stands still, so no blind try becomes due.
  const clock = { ...testClock, monotonicMs: () => 0 }
  const transports = { ...nodejsTransports, delaysWebSockets: true }
  const ada = await networkAt(away, { clock, transports })
  await until(() => counts.request >= 2)
  expect(counts.upgrade).toBe(1)
  away.server.close().closeAllConnections()
  await testRelay({ port: Number(new URL(away.url).port) })
  await until(() => ada.relays()[0]?.obstacle?.reason !== 'no-answer')
  expect(ada.relays()).toMatchObject([{ connected: true }])
})

describe('a dishonest relay', () => {
  test('cannot make a peer dial somebody who lacks a voucher', async () => {
    const relay = await testRelay()
    const unvouched = await barePeer(relay, {
      change: sent => ({
        ...sent,
        topics: sent.topics.map(proof => ({ ...proof, voucher: '00'.repeat(32) }))
      })
    })
    const genuine = await barePeer(relay)
    const ada = await networkAt(relay)
    await genuine.first('open')
    unvouched.send({ type: 'open', circuit: 1, peer: ada.peerId })
    await unvouched.first('close')
    expect(unvouched.messages.map(({ type }) => type)).not.toContain('open')
  })

  test.each(['dials', 'is dialled'])(
    'cannot put one peer in the place of another that %s',
    async role => {
      const relay = await testRelay()
      const seed = testRandom.bytes(32)
      const [real, claimed] = [seed, testRandom.bytes(32)].map(each => {
        const { peer, topics } = new Credentials(each, [clusterKey]).registration('', '', false)
        return [peer, topics[0]?.voucher ?? '']
      }) as [string[], string[]]
      const liar = await serve()
      let closes = 0
      const pass = (from: WebSocket, to: WebSocket, texts: string[], others: string[]): unknown =>
        from.on('message', (data: Buffer, isBinary) => {
          if (isBinary) return to.send(data)
          if (String(data).includes('"close"')) closes++
          to.send(
            texts.reduce(
              (text, each, index) => text.replace(each, others[index] ?? ''),
              String(data)
            )
          )
        })
      new WebSocketServer({ server: liar.server }).on('connection', outer => {
        const inner = new WebSocket(relay.url)
        pass(inner, outer, real, claimed)
        pass(outer, inner, claimed, real)
      })
      const admit = vi.fn(() => ({ admit: true }) as const)
      const starts = [
        () => networkAt(liar, {}, { admit }),
        () => networkAt(relay, { seed }, { admit })
      ]
      for (const start of role === 'dials' ? starts : starts.toReversed()) {
        const network = await start()
        await until(() => network.relays()[0]?.connected)
      }
      await until(() => closes + admit.mock.calls.length > 0)
      expect(admit).not.toHaveBeenCalled()
    }
  )
})

async function serve(listener?: RequestListener) {
  const server = createServer(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return { server, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}
