/** Addresses that answer late, wrongly or never. */
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { isIPv4, type AddressInfo } from 'node:net'
import type { Libp2p } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Dialler } from '../../../src/adapters/libp2p/dialling/dialler.ts'
import type { Libp2pNetwork, Libp2pNetworkOptions } from '../../../src/adapters/libp2p/network.ts'
import type { Session } from '../../../src/adapters/libp2p/sessions/session.ts'
import { nodejsTransports } from '../../../src/adapters/libp2p/transports.nodejs.ts'
import { quietHandlers, testNetwork } from '../../setup/network-peers.ts'
import { virtualClock, type VirtualClock } from '../../setup/virtual-clock.ts'
import { until } from '../../setup/until.ts'

const somebody = testNetwork().peerId
const at = (port: number): string => `/ip4/127.0.0.1/tcp/${port}`

describe('an address that answers late', () => {
  const never = 60_000

  /** Each port answers after as many milliseconds as its number. */
  function lateDialler(clock: VirtualClock): Dialler {
    const dial = (
      address: Multiaddr,
      { signal }: { readonly signal: AbortSignal }
    ): Promise<object> =>
      new Promise((resolve, reject) => {
        clock.schedule(Number(address.getComponents()[1]?.value), () =>
          resolve({ remotePeer: somebody })
        )
        signal.addEventListener('abort', () => reject(new Error('aborted')))
      })
    return new Dialler({
      self: testNetwork().peerId,
      options: { transports: nodejsTransports, clock },
      host: () => ({ dial }) as unknown as Libp2p,
      ownAddresses: () => [],
      isBehindBalancer: () => false,
      isLocal: () => true,
      session: () => ({ peer: somebody }) as Session,
      reach: () => 'not',
      isOurself: () => {},
      join: () => {}
    })
  }

  test.each([
    ['is waited for longer the second time', [16_000], 0, ['reached after 22000']],
    ['holds up the next address no longer for that', [never, 1], 5, ['reached after 6001']],
    ['gets its turn behind one that never answers', [never, 16_000], 1, ['reached after 28000']],
    [
      'leaves room for other dials',
      [never],
      0,
      ['failed after 30000', 'failed after 30000', 'failed after 6000']
    ]
  ])('%s', async (_what, ports, failures, expected) => {
    const clock = virtualClock(0)
    const dialler = lateDialler(clock)
    const ends = expected.map(() =>
      dialler.dial(somebody, ports.map(at), 'not', new AbortController().signal, failures).then(
        () => `reached after ${clock.monotonicMs()}`,
        () => `failed after ${clock.monotonicMs()}`
      )
    )
    await clock.advance(2 * never)
    expect(await Promise.all(ends)).toEqual(expected)
  })
})

async function started(options: Partial<Libp2pNetworkOptions> = {}): Promise<Libp2pNetwork> {
  const network = testNetwork({ listen: [at(0)], ...options })
  onTestFinished(() => network.stop())
  await network.start(quietHandlers)
  return network
}

const placeOf = (network: Libp2pNetwork): string => network.addresses()[0]?.split('/p2p/')[0] ?? ''

/** A network whose first dial has failed. */
async function failing(join: (own: string) => readonly string[]): Promise<{
  readonly network: Libp2pNetwork
  readonly clock: VirtualClock
  readonly warnings: readonly string[]
}> {
  const [clock, warnings, failed] = [virtualClock(), [] as string[], Promise.withResolvers<void>()]
  const logger = {
    debug: (what: string) => (what === 'a dial failed' ? failed.resolve() : undefined),
    info: () => {},
    warn: (what: string, details?: object) =>
      void warnings.push(`${what} ${JSON.stringify(details)}`)
  }
  const network = await started({ clock, logger })
  network.join(join(placeOf(network)))
  await failed.promise
  return { network, clock, warnings }
}

async function webServer(): Promise<string> {
  const server = createServer().listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  return at((server.address() as AddressInfo).port)
}

function unknownName(): string {
  const fail = (
    name: string,
    _options: object,
    done: (error: Error | null, found?: object) => void
  ): void =>
    queueMicrotask(() =>
      isIPv4(name)
        ? done(null, [{ address: name, family: 4 }])
        : done(new Error(`getaddrinfo ENOTFOUND ${name}`))
    )
  const lookup = vi.spyOn(dns, 'lookup').mockImplementation(fail as never)
  onTestFinished(() => lookup.mockRestore())
  return '/dns4/edge.invalid/tcp/4301'
}

describe('a join address', () => {
  test.each([
    ['where nothing listens', () => at(1), 'nothing listens'],
    ['of a web server', webServer, 'is no peer'],
    ['with /ws at a TCP port', async () => `${placeOf(await started())}/ws`, 'No WebSocket'],
    [
      'without /ws at a WebSocket port',
      async () => placeOf(await started({ listen: [`${at(0)}/ws`] })).replace('/ws', ''),
      'is no peer'
    ],
    ['whose name does not resolve', unknownName, 'name does not resolve']
  ])('%s causes one warning, with the reason and what to do', async (_what, place, reason) => {
    const address = `${await place()}/p2p/${somebody}`
    const { clock, warnings } = await failing(() => [address])
    await clock.advance(5000)
    expect(warnings).toEqual([])
    await clock.advance(60_000)
    expect(warnings).toEqual([expect.stringMatching(`${address}.*${reason}.*Check`)])
  })

  test('causes no warning when its peer is reached at another address', async () => {
    const host = await started()
    const { network, clock, warnings } = await failing(() => [
      `${at(1)}/p2p/${host.peerId}`,
      ...host.addresses()
    ])
    await until(() => network.connections().length === 1)
    await clock.advance(15_000)
    expect(warnings).toEqual([])
  })

  test("causes no warning when it is the peer's own", async () => {
    const { clock, warnings } = await failing(own => [own])
    await clock.advance(15_000)
    expect(warnings).toEqual([])
  })

  test('causes no warning after the network has stopped', async () => {
    const { network, clock, warnings } = await failing(() => [at(1)])
    await network.stop()
    await clock.advance(15_000)
    expect(warnings).toEqual([])
  })

  test('at which a different peer answers causes only that warning', async () => {
    const host = await started()
    const { network, clock, warnings } = await failing(() => [`${placeOf(host)}/p2p/${somebody}`])
    await until(() => network.connections().length === 1)
    await clock.advance(15_000)
    expect(warnings).toEqual([expect.stringContaining('another peer answers')])
  })
})
