/**
 * The reasons that are given for a missing or relayed connection. `npm run long -- networks` checks
 * them in real networks.
 */
import { expect, onTestFinished, test, vi } from 'vitest'
import { diagnoseCandidates } from '../../../src/adapters/libp2p/ice.ts'
import { dialObstacle } from '../../../src/adapters/libp2p/dialling/obstacles.ts'
import { browserTransports } from '../../../src/adapters/libp2p/transports.browser.ts'
import { ed25519Identity } from '../../../src/adapters/identity/ed25519-identity.ts'
import { quietHandlers, testNetwork } from '../../setup/network-peers.ts'
import { until } from '../../setup/until.ts'

const relay = ed25519Identity(new Uint8Array(32)).peerId

test.each([
  ['no-stun', [], ['host']],
  ['udp-blocked', ['stun:a'], ['host']],
  ['no-path', ['stun:a'], ['host', 'srflx']],
  ['turn-failed', ['turn:a'], ['host', 'srflx']],
  ['no-path', ['turn:a'], ['relay']]
])('the reason is %s when the servers %j give the candidates %j', (reason, servers, types) => {
  expect(
    diagnoseCandidates(
      servers.map(urls => ({ urls })),
      new Set(types)
    ).reason
  ).toBe(reason)
})

test.each([
  ['not-https', ['/dns4/a.example/tcp/2/ws', '/dns4/a.example/tcp/1']],
  ['no-answer', ['/dns4/a.example/tcp/2/ws', '/dns4/a.example/tcp/443/wss']],
  ['not-dialable', ['/ip4/10.0.0.1/tcp/443/wss']],
  ['not-dialable', ['/dns4/a.example/tcp/443/wss/http-path/edge1']],
  ['no-relay', [`/dns4/a.example/tcp/443/wss/p2p/${relay}/p2p-circuit`]]
])('an https page says %s of a peer at %j', (reason, addresses) => {
  vi.stubGlobal('location', { protocol: 'https:' })
  onTestFinished(() => void vi.unstubAllGlobals())
  expect(
    dialObstacle(addresses, address =>
      browserTransports(
        () => import('../../../src/adapters/libp2p/member-transports.browser.ts')
      ).barrier(address, false)
    ).reason
  ).toBe(reason)
})

test('a refusal is given in the words of the other peer', async () => {
  const [edge, guest] = [testNetwork(), testNetwork()]
  onTestFinished(async () => void (await Promise.all([edge.stop(), guest.stop()])))
  await edge.start({
    ...quietHandlers,
    admit: () => ({ admit: false, code: 'ERR_NOT_ADMITTED', message: 'No ticket.' })
  })
  await guest.start(quietHandlers)
  guest.join(edge.addresses())
  const obstacle = await until(() => guest.obstacle(edge.peerId))
  expect(obstacle).toEqual({ reason: 'refused', message: 'The connection was refused. No ticket.' })
})
