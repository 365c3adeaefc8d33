/** The step that a page takes towards its server before its network has started. */
import type { Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { EarlyDial } from '../../../src/adapters/libp2p/early-dial.ts'
import { patchedWebSockets } from '../../../src/adapters/libp2p/patches/web-sockets.ts'
import { nodejsTransports } from '../../../src/adapters/libp2p/transports.nodejs.ts'
import { NetworkRecorder } from '../../setup/network/network-recorder.ts'
import { quietHandlers, testClock, testNetwork } from '../../setup/network-peers.ts'
import { pipeBothWays, tcpProxy } from '../../setup/links/tcp-proxy.ts'
import { until } from '../../setup/until.ts'

const byAddress = (port: number): string => `/ip4/127.0.0.1/tcp/${port}/ws`
const byUrl = (port: number): string => `http://127.0.0.1:${port}`

/** An early dial that has reached a server. `sockets` has those on which a request came. */
async function begun(targetOf: (port: number) => string) {
  const server = testNetwork()
  await server.start(quietHandlers)
  onTestFinished(() => server.stop())
  const sockets: Socket[] = []
  const proxy = await tcpProxy(Number(server.addresses()[0]?.split('/')[4]), (near, far) => {
    near.once('data', () => sockets.push(near))
    pipeBothWays(near, far)
  })
  onTestFinished(proxy.close)
  const target = targetOf(proxy.port)
  const timers: (() => void)[] = []
  const early = new EarlyDial(target, {
    ...testClock,
    schedule: (_ms, wake) => (timers.push(wake), () => undefined)
  })
  await until(() => sockets.length === 1)
  const join = async (): Promise<void> => {
    const network = testNetwork({
      listen: [],
      join: [target],
      transports: {
        ...nodejsTransports,
        early,
        load: async ({ webSocketPaths }) => ({
          factories: [patchedWebSockets(webSocketPaths, early)]
        })
      }
    })
    const recorder = new NetworkRecorder()
    await network.start({ ...recorder.handlers, isClient: true })
    onTestFinished(() => network.stop())
    await recorder.seen('connected')
  }
  return { sockets, join, expire: () => timers.forEach(wake => wake()) }
}

test.each([
  ['the socket of an address', byAddress, 1],
  ['the list of a URL', byUrl, 2]
])('the first dial takes over %s', async (_what, targetOf, requests) => {
  const { sockets, join } = await begun(targetOf)
  await join()
  expect(sockets).toHaveLength(requests)
})

test('a socket that no dial takes is closed, and a later dial opens its own', async () => {
  const { sockets, join, expire } = await begun(byAddress)
  expire()
  await until(() => sockets[0]?.readableEnded === true || sockets[0]?.destroyed === true)
  await join()
  expect(sockets).toHaveLength(2)
})
