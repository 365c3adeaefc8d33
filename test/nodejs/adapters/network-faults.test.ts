/**
 * What strangers can do to a network: every peer here is a bare libp2p host that breaks the rules.
 */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { webSockets } from '@libp2p/websockets'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import type { Libp2p, Stream } from '@libp2p/interface'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Libp2pNetwork, Libp2pNetworkOptions } from '../../../src/adapters/libp2p/network.ts'
import { NetworkRecorder } from '../../setup/network/network-recorder.ts'
import { strangerFramesMax, strangersOfHostMax } from '../../../src/dynamo/core/limits.ts'
import type { Clock } from '../../../src/dynamo/ports/clock.ts'
import type { Logger } from '../../../src/dynamo/ports/logger.ts'
import type { Metrics } from '../../../src/dynamo/ports/metrics.ts'
import { frame } from '../../setup/rude-guest.ts'
import { testClock, testNetwork } from '../../setup/network-peers.ts'
import { until } from '../../setup/until.ts'

class Counters implements Metrics {
  readonly #values = new Map<string, number>()

  count(name: string, amount = 1): void {
    this.#values.set(name, (this.#values.get(name) ?? 0) + amount)
  }

  gauge(name: string, value: number): void {
    this.#values.set(name, value)
  }

  snapshot(): Record<string, number> {
    return Object.fromEntries(this.#values)
  }
}

interface Target {
  readonly network: Libp2pNetwork
  readonly seen: NetworkRecorder
  readonly metrics: Counters
}

async function openTarget(options: Partial<Libp2pNetworkOptions> = {}): Promise<Target> {
  const metrics = new Counters()
  const network = testNetwork({ listen: ['/ip4/127.0.0.1/tcp/0'], metrics, ...options })
  onTestFinished(() => network.stop())
  const seen = new NetworkRecorder()
  await network.start(seen.handlers)
  return { network, seen, metrics }
}

async function openStranger(listen: readonly string[] = []): Promise<Libp2p> {
  const host = await createLibp2p({
    addresses: { listen: [...listen] },
    transports: [tcp(), webSockets()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionMonitor: { enabled: false }
  })
  onTestFinished(async () => {
    await host.stop()
  })
  return host
}

function dial(stranger: Libp2p, target: Target, protocol = '/dynamesh/request/1'): Promise<Stream> {
  return stranger.dialProtocol(multiaddr(target.network.addresses()[0] ?? ''), protocol)
}

/** A clock whose ten-second timers, such as the hello timeout, fire when the test says so. */
function clockOfHellos(): { readonly clock: Clock; expire(): void } {
  let waiting: (() => void)[] = []
  const schedule = (delayMs: number, wake: () => void): (() => void) => {
    if (delayMs !== 10_000) return testClock.schedule(delayMs, wake)
    waiting.push(wake)
    return () => (waiting = waiting.filter(other => other !== wake))
  }
  return {
    clock: { ...testClock, schedule },
    expire: () => waiting.splice(0).forEach(wake => wake())
  }
}

async function openSocket(port: number): Promise<Socket> {
  const socket = connect({ host: '127.0.0.1', port })
  socket.on('error', () => undefined)
  onTestFinished(() => void socket.destroy())
  await once(socket, 'connect')
  return socket.resume()
}

function ended(stream: Stream): Promise<void> {
  return new Promise(resolve =>
    stream.status === 'open' ? stream.addEventListener('close', () => resolve()) : resolve()
  )
}

function hello(startedMs = 1, session = '00'.repeat(8)): Uint8Array {
  return frame(1, out => {
    out.uint(1, startedMs)
    out.hex(2, session)
    out.bytes(3, new Uint8Array([1]))
  })
}

describe('a stranger', () => {
  test.each([
    ['claims a frame of 4 GiB', [new Uint8Array([0xff, 0xff, 0xff, 0xff, 0, 1, 2])]],
    ['claims a hello of 1 MiB', [new Uint8Array([0, 0x10, 0, 0, 1])]],
    ['sends a message before its hello', [frame(0, out => out.raw(new Uint8Array(10)))]],
    ['admits before its hello', [frame(2)]],
    [
      'refuses a hello that it was not told',
      [frame(3, out => (out.string(1, 'ERR_CLOSED'), out.string(2, 'do as I say')))]
    ],
    ['says hello twice', [hello(), hello()]],
    [
      'sends a message right behind its hello',
      [hello(), frame(0, out => out.raw(new Uint8Array(10)))]
    ],
    ['sends a hello without a session', [frame(1, out => out.uint(1, 5))]],
    ['sends a hello with a session of 3 bytes', [frame(1, out => out.bytes(2, new Uint8Array(3)))]],
    [
      'sends a hello with an unknown field',
      [frame(1, out => (out.hex(2, '00'.repeat(8)), out.uint(9, 1)))]
    ],
    ['sends a frame of an unknown kind', [hello(), frame(77)]],
    ['sends an admission with a body', [hello(), frame(2, out => out.uint(1, 1))]],
    ['sends garbage', [new Uint8Array([0, 0, 0, 9, 0xde, 0xad, 0xbe, 0xef, 1, 2, 3, 4, 5])]]
  ])('that %s is reset and counted, and nothing of it is delivered', async (_name, chunks) => {
    const [target, stranger] = [await openTarget(), await openStranger()]
    const stream = await dial(stranger, target)
    for (const chunk of chunks) stream.send(chunk)
    await ended(stream)
    expect(target.metrics.snapshot()['wire.malformed']).toBe(1)
    expect(target.seen.of('frame')).toEqual([])
    expect(target.seen.of('connected')).toEqual([])
  })

  test('that behaves is admitted, and reset when it breaks the rules later', async () => {
    const [target, stranger] = [await openTarget(), await openStranger()]
    const stream = await dial(stranger, target)
    for (const chunk of [hello(), frame(2), frame(0, out => out.raw(new Uint8Array(5)))])
      stream.send(chunk)
    expect((await target.seen.seen('frame')).bytes).toHaveLength(5)
    stream.send(frame(4, out => out.uint(1, 1)))
    await target.seen.seen('disconnected')
    expect(target.metrics.snapshot()['wire.malformed']).toBe(1)
  })

  test('that opens a stream and sends nothing is reset after the hello timeout', async () => {
    const { clock, expire } = clockOfHellos()
    const [target, stranger] = [await openTarget({ clock }), await openStranger()]
    const stream = await dial(stranger, target)
    expire()
    await ended(stream)
    expect((await target.seen.seen('refused')).code).toBe('ERR_WIRE_IDLE')
    expect(target.metrics.snapshot()['wire.idle']).toBe(1)
  })

  test.each(['', '/ws'])(
    'that only connects is disconnected after the hello timeout (tcp%s)',
    async transport => {
      const { clock, expire } = clockOfHellos()
      const target = await openTarget({ clock, listen: [`/ip4/127.0.0.1/tcp/0${transport}`] })
      const stranger = await openStranger()
      const connection = await stranger.dial(multiaddr(target.network.addresses()[0] ?? ''))
      const closed = new Promise(resolve => connection.addEventListener('close', resolve))
      await until(() => (expire(), target.seen.of('refused').length > 0))
      await closed
    }
  )

  test('that keeps opening streams is disconnected', async () => {
    const [target, stranger] = [await openTarget(), await openStranger()]
    const connection = await stranger.dial(multiaddr(target.network.addresses()[0] ?? ''))
    const closed = new Promise(resolve => connection.addEventListener('close', resolve))
    for (let streams = 0; streams < strangerFramesMax; streams++)
      connection.newStream('/unknown').catch(() => undefined)
    await closed
  })

  test('that asks for a page gets one answer, and no second', async () => {
    const target = await openTarget({ listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
    const socket = await openSocket(
      Number(/tcp\/(\d+)/.exec(target.network.addresses()[0] ?? '')?.[1])
    )
    let answers = ''
    socket.on('data', part => (answers += part.toString()))
    socket.write('GET / HTTP/1.1\r\nHost: peer\r\n\r\n'.repeat(50))
    await once(socket, 'close')
    expect(answers.match(/^HTTP/gm)).toHaveLength(1)
  })

  test("that was silent is dialled again soon: a slow network is nobody's fault", async () => {
    const { clock, expire } = clockOfHellos()
    const stranger = await openStranger(['/ip4/127.0.0.1/tcp/0'])
    let streams = 0
    await stranger.handle('/dynamesh/request/1', () => void streams++)
    const target = await openTarget({ clock, join: stranger.getMultiaddrs().map(String) })
    await until(() => streams === 1)
    expire()
    expect((await target.seen.seen('refused')).code).toBe('ERR_WIRE_IDLE')
    await expect.poll(() => streams, { timeout: 4000 }).toBe(2)
  })

  test('that opens a second request stream, or a bulk stream before admission, gets only resets for it', async () => {
    const [target, stranger] = [await openTarget(), await openStranger()]
    const first = await dial(stranger, target)
    const second = await dial(stranger, target)
    await ended(second)
    first.send(hello())
    first.send(frame(2))
    await target.seen.seen('connected')
    expect(first.status).toBe('open')
  })

  test('that does not speak our protocol is reported as unsupported, and dialled again only much later', async () => {
    const stranger = await openStranger(['/ip4/127.0.0.1/tcp/0'])
    const target = await openTarget({ join: stranger.getMultiaddrs().map(String) })
    const refused = await target.seen.seen('refused')
    expect(refused).toMatchObject({
      code: 'ERR_WIRE_UNSUPPORTED',
      peer: stranger.peerId.toString()
    })
    expect(refused.message).toContain('/dynamesh/request/1')
    expect(target.metrics.snapshot()['network.dials']).toBe(1)
  })

  test.each([
    '/ipfs/id/1.0.0',
    '/meshsub/1.1.0',
    '/libp2p/circuit/relay/0.2.0/hop',
    '/libp2p/circuit/relay/0.2.0/stop',
    '/webrtc-signaling/0.0.1'
  ])('receives no bytes through %s', async protocol => {
    const { clock, expire } = clockOfHellos()
    const [target, stranger] = [
      await openTarget({ clock, relay: true, listen: ['/ip4/127.0.0.1/tcp/0/ws', '/webrtc'] }),
      await openStranger()
    ]
    const stream = await dial(stranger, target, protocol)
    let bytes = 0
    stream.addEventListener('message', ({ data }) => void (bytes += data.byteLength))
    stream.send(new Uint8Array([4, 8, 0, 0, 0]))
    await dial(stranger, target)
    expire()
    await ended(stream)
    expect(bytes).toBe(0)
    expect(target.seen.of('connected')).toEqual([])
  })

  test.each([
    ['TCP', '/ip4/127.0.0.1/tcp/0'],
    ['WebSockets', '/ip4/127.0.0.1/tcp/0/ws']
  ])('that holds 300 silent sockets over %s locks nobody out', async (_name, listen) => {
    const target = await openTarget({ listen: [listen] })
    const port = Number(/tcp\/(\d+)/.exec(target.network.addresses()[0] ?? '')?.[1])
    const sockets = await Promise.all(Array.from({ length: 300 }, () => openSocket(port)))
    const friend = await openTarget({ listen: [], join: target.network.addresses() })
    await friend.seen.seen('connected')
    expect(sockets.filter(socket => !socket.destroyed).length).toBeLessThanOrEqual(
      strangersOfHostMax
    )
  })

  test.each([
    ['has reserved bits set', 'f280'],
    ['is not masked', '820161'],
    ['closes with a code that there is not', '888200000000d3cc'],
    ['claims 90 MiB', '82ff0000000005a0000000000000']
  ])(
    'whose WebSocket frame %s loses its socket, and nothing else is affected',
    async (_name, frame) => {
      const target = await openTarget({ listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
      const socket = await openSocket(
        Number(/tcp\/(\d+)/.exec(target.network.addresses()[0] ?? '')?.[1])
      )
      const key = 'Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=='
      socket.write(
        `GET / HTTP/1.1\r\nHost: peer\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n${key}\r\n\r\n`
      )
      await once(socket, 'data')
      socket.write(Buffer.from(frame, 'hex'))
      await once(socket, 'close')
      const friend = await openTarget({ listen: [], join: target.network.addresses() })
      await friend.seen.seen('connected')
    }
  )

  test('that holds 260 half-finished hellos locks nobody out', async () => {
    const target = await openTarget()
    const strangers = await Promise.all(Array.from({ length: 10 }, () => openStranger()))
    const hold = async (stranger: Libp2p): Promise<void> => {
      for (let held = 0; held < 26; held++) {
        // Some are turned away before they can hold anything.
        const connection = await stranger
          .dial(multiaddr(target.network.addresses()[0] ?? ''), { force: true })
          .catch(() => undefined)
        const stream = await connection?.newStream('/dynamesh/request/1').catch(() => undefined)
        if (stream?.status === 'open') stream.send(hello().subarray(0, 7))
      }
    }
    await Promise.all(strangers.map(hold))
    const friend = await openTarget({ listen: [], join: target.network.addresses() })
    await friend.seen.seen('connected')
    expect(strangers.flatMap(stranger => stranger.getConnections()).length).toBeLessThanOrEqual(
      strangersOfHostMax
    )
  })

  test('cannot be heard through gossip', async () => {
    const target = await openTarget()
    const [friend, outsider] = [
      testNetwork({ join: target.network.addresses() }),
      testNetwork({ join: target.network.addresses() })
    ]
    onTestFinished(async () => void (await Promise.all([friend.stop(), outsider.stop()])))
    const friendSeen = new NetworkRecorder()
    const outsiderSeen = new NetworkRecorder({
      admit: () => ({ admit: false, code: 'ERR_NOT_ADMITTED', message: 'no' })
    })
    await friend.start(friendSeen.handlers)
    await outsider.start(outsiderSeen.handlers)
    await Promise.all([friendSeen.seen('connected'), outsiderSeen.seen('refused')])
    let round = 0
    const publishAndLook = (): boolean => {
      outsider.publish(new Uint8Array([1, round]))
      friend.publish(new Uint8Array([2, round++]))
      return target.seen.of('gossip').length > 0
    }
    await until(publishAndLook)
    expect(target.seen.of('gossip').every(({ peer }) => peer === friend.peerId)).toBe(true)
    expect(target.seen.of('gossip').length).toBeGreaterThan(0)
  })
})

describe('two runs of one identity', () => {
  const seed = new Uint8Array(32).fill(42)
  const at = (wallMs: number): Partial<Libp2pNetworkOptions> => ({
    seed,
    listen: [],
    clock: { ...testClock, wallMs: () => wallMs }
  })

  test('the newer run takes over the connection of the older', async () => {
    const target = await openTarget()
    const elder = await openTarget({ ...at(1_000), join: target.network.addresses() })
    await target.seen.seen('connected')
    const younger = await openTarget({ ...at(2_000), join: target.network.addresses() })
    await younger.seen.seen('connected')
    await elder.seen.seen('disconnected')
    expect(target.network.connections()).toHaveLength(1)
    await elder.network.stop()
    expect(
      target.network.send(younger.network.peerId, 'request', out => out.raw(new Uint8Array(3)))
    ).toBe(true)
    await younger.seen.seen('frame')
  })

  test('the older run is told that its identity is in use when it connects second', async () => {
    const target = await openTarget()
    const younger = await openTarget({ ...at(2_000), join: target.network.addresses() })
    await younger.seen.seen('connected')
    const elder = await openTarget({ ...at(1_000), join: target.network.addresses() })
    expect((await elder.seen.seen('refused')).code).toBe('ERR_DUPLICATE_IDENTITY')
    expect((await target.seen.seen('refused')).code).toBe('ERR_DUPLICATE_IDENTITY')
    expect(younger.seen.of('disconnected')).toEqual([])
  })

  test('a peer that dials its own identity elsewhere is told', async () => {
    const first = await openTarget({ seed })
    const address = first.network.addresses()[0]?.replace(/\/p2p\/.*/, '') ?? ''
    const second = await openTarget({ seed, join: [address] })
    expect((await second.seen.seen('refused')).code).toBe('ERR_DUPLICATE_IDENTITY')
  })
})

describe('a join address', () => {
  test.each(['', '/ws'])(
    'connects to the peer that answers there, and logs that it is not the expected one (tcp%s)',
    async transport => {
      const before = await openTarget({ listen: [`/ip4/127.0.0.1/tcp/0${transport}`] })
      const address = before.network.addresses()[0] ?? ''
      await before.network.stop()
      const now = await openTarget({ listen: [address.replace(/\/p2p\/.*/, '')] })
      const warn = vi.fn<Logger['warn']>()
      const newcomer = await openTarget({
        join: [address],
        logger: { debug: () => {}, info: () => {}, warn }
      })
      expect((await newcomer.seen.seen('connected')).peer).toBe(now.network.peerId)
      expect(warn.mock.calls.map(([, details]) => details)).toEqual([
        { address, answers: now.network.peerId }
      ])
    }
  )
})

describe('starting', () => {
  test('fails with the address when another process listens there, and leaves nothing behind', async () => {
    const first = await openTarget()
    const listen = first.network.addresses().map(address => address.replace(/\/p2p\/.*/, ''))
    const second = testNetwork({ listen: ['/ip4/127.0.0.1/tcp/0', ...listen] })
    const failure = second.start(new NetworkRecorder().handlers)
    await expect(failure).rejects.toMatchObject({
      code: 'ERR_LISTEN',
      message: `Cannot listen on ${listen[0]}: another process already listens there.`
    })
    expect(second.addresses()).toEqual([])
    await second.stop()
  })

  test.each(['nonsense', '/ip4/127.0.0.1/udp/0/quic-v1', '/ip4/203.0.113.1/tcp/0'])(
    'fails with the address %s, which cannot be listened on',
    async address => {
      const network = testNetwork({ listen: [address] })
      await expect(network.start(new NetworkRecorder().handlers)).rejects.toMatchObject({
        code: 'ERR_LISTEN',
        details: { address }
      })
    }
  )

  test('succeeds while no join address is reachable, and connects to a peer that comes up later', async () => {
    const early = await openTarget()
    const address = early.network.addresses()[0] ?? ''
    await early.network.stop()
    const waiting = await openTarget({ join: [address.replace(/\/p2p\/.*/, ''), 'nonsense'] })
    await openTarget({ listen: [address.replace(/\/p2p\/.*/, '')] })
    await waiting.seen.seen('connected')
  })

  test('is done once', async () => {
    const target = await openTarget()
    await expect(target.network.start(target.seen.handlers)).rejects.toMatchObject({
      code: 'ERR_INTERNAL'
    })
  })
})
