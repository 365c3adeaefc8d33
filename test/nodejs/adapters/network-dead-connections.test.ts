/**
 * Connections that died without being closed: after a network change, or behind a router that
 * dropped their state.
 */
import { describe, expect, onTestFinished, test } from 'vitest'
import { idleMs } from '../../../src/adapters/net/heartbeat.ts'
import type { Libp2pNetwork, Libp2pNetworkOptions } from '../../../src/adapters/libp2p/network.ts'
import { nodejsTransports } from '../../../src/adapters/libp2p/transports.nodejs.ts'
import { NetworkRecorder } from '../../setup/network/network-recorder.ts'
import type { Clock } from '../../../src/dynamo/ports/clock.ts'
import { testClock, testNetwork } from '../../setup/network-peers.ts'
import { tcpProxy } from '../../setup/links/tcp-proxy.ts'
import { until } from '../../setup/until.ts'

/** Twenty times as fast as real time. The timers that check idle connections never fire. */
function fastClock(): Clock {
  const idle: readonly number[] = Object.values(idleMs)
  return {
    monotonicMs: () => testClock.monotonicMs() * 20,
    wallMs: () => testClock.wallMs(),
    schedule: (delayMs, wake) =>
      idle.includes(delayMs) ? () => undefined : testClock.schedule(delayMs / 20, wake)
  }
}

interface End {
  readonly network: Libp2pNetwork
  readonly seen: NetworkRecorder
}

async function start(options: Partial<Libp2pNetworkOptions>): Promise<End> {
  const network = testNetwork({ listen: ['/ip4/127.0.0.1/tcp/0'], clock: fastClock(), ...options })
  onTestFinished(() => network.stop())
  const seen = new NetworkRecorder()
  await network.start(seen.handlers)
  return { network, seen }
}

/** A proxy to `port`. `die` silences all its current connections. */
async function wayTo(port: number): Promise<{ readonly address: string; die(): void }> {
  const proxy = await tcpProxy(port)
  onTestFinished(proxy.close)
  return { address: `/ip4/127.0.0.1/tcp/${proxy.port}`, die: proxy.silence }
}

const portOf = ({ network }: End): number =>
  Number(/tcp\/(\d+)/.exec(network.addresses()[0] ?? '')?.[1])
const say = (from: End, to: End): boolean =>
  from.network.send(to.network.peerId, 'request', out => out.raw(new Uint8Array([7])))

describe('a dead connection', () => {
  test('is replaced soon when one end uses it, whichever end dialled it', async () => {
    const [one, two] = [await start({}), await start({})]
    const ways = [await wayTo(portOf(one)), await wayTo(portOf(two))] as const
    one.network.want([{ peer: two.network.peerId, addresses: [ways[1].address] }])
    two.network.want([{ peer: one.network.peerId, addresses: [ways[0].address] }])
    for (const [user, other] of [
      [one, two],
      [two, one]
    ] as const) {
      await until(() => say(user, other) && other.seen.of('frame').length > 0)
      for (const way of ways) way.die()
      for (const [from, to] of [
        [user, other],
        [other, user]
      ] as const) {
        const before = to.seen.of('frame').length
        await until(() => (say(from, to), to.seen.of('frame').length > before))
      }
    }
  })

  test('is replaced soon after the device wakes or changes network, even if unused', async () => {
    let resume: () => void = () => undefined
    const onResume = (run: () => void): (() => void) => {
      resume = run
      return () => undefined
    }
    const server = await start({})
    const way = await wayTo(portOf(server))
    const device = await start({
      join: [way.address],
      listen: [],
      transports: { ...nodejsTransports, onResume }
    })
    await device.seen.seen('connected')
    way.die()
    resume()
    await until(() => device.seen.of('connected').length === 2)
    await until(() => say(server, device) && device.seen.of('frame').length > 0)
  })

  test('is replaced after a sleep that fires no event, and the reservation at the relay is renewed', async () => {
    const fast = fastClock()
    let sleptMs = 0
    let round: (() => void) | undefined
    // The test fires the one review in which the network sees that the wall clock has gone on.
    const schedule: Clock['schedule'] = (delayMs, wake) => {
      if (delayMs !== 10_000) return fast.schedule(delayMs, wake)
      round ??= wake
      return () => undefined
    }
    const server = await start({ relay: true, clock: testClock })
    const way = await wayTo(portOf(server))
    const device = await start({
      join: [way.address],
      listen: ['/p2p-circuit'],
      clock: { ...fast, schedule, wallMs: () => fast.wallMs() + sleptMs }
    })
    await until(() => device.network.addresses().length > 0)
    way.die()
    sleptMs = 3_600_000
    round?.()
    await until(
      () => device.seen.of('connected').length > 1 && device.network.addresses().length > 0
    )
    const guest = await start({ join: device.network.addresses(), listen: [], clock: testClock })
    await until(() => say(guest, device))
  })

  test('is not falsely detected on a live connection', async () => {
    let resume: () => void = () => undefined
    const onResume = (run: () => void): (() => void) => {
      resume = run
      return () => undefined
    }
    const server = await start({})
    const device = await start({
      join: [...server.network.addresses()],
      listen: [],
      transports: { ...nodejsTransports, onResume }
    })
    await device.seen.seen('connected')
    resume()
    for (let round = 0; round < 50; round++) {
      say(device, server)
      await until(() => server.seen.of('frame').length > round)
    }
    expect(device.seen.of('disconnected')).toEqual([])
  })
})
