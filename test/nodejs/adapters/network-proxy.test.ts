/**
 * An edge peer behind a reverse proxy, and what peers say when the proxy or `announce` is wrong.
 */
import { once } from 'node:events'
import { createServer as createHttpsServer } from 'node:https'
import { connect, createServer, type AddressInfo, type Server } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { certificateOf } from '../../../src/adapters/libp2p/certificate.nodejs.ts'
import { handshakesAtOnceMax } from '../../../src/dynamo/core/limits.ts'
import { createPeer, createSecret, type Peer, type PeerOptions } from '../../../src/entry/nodejs.ts'
import { quietHandlers, testClock, testNetwork } from '../../setup/network-peers.ts'
import { eventually } from '../../setup/until.ts'

const secret = createSecret()

async function start(options: Partial<PeerOptions>): Promise<Peer> {
  const peer = await createPeer({
    cluster: 'shop',
    secret,
    storage: 'memory',
    partitions: 16,
    listen: [],
    ...options
  })
  onTestFinished(() => peer.stop())
  return peer
}

async function startEdge(options: Partial<PeerOptions> = {}) {
  const warnings: string[] = []
  const logger = {
    debug: () => {},
    info: () => {},
    warn: (message: string) => void warnings.push(message)
  }
  const edge = await start({ listen: ['/ip4/127.0.0.1/tcp/0/ws'], logger, ...options })
  return { edge, warnings, port: Number(/tcp\/(\d+)/.exec(edge.status().addresses[0] ?? '')?.[1]) }
}

async function listening(server: Server): Promise<number> {
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

/**
 * `passed` gives the head of a request as the proxy passes it on, or nothing for one that the
 * site's app answers.
 */
async function proxyTo(
  port: number,
  passed: (head: string) => string | undefined
): Promise<string> {
  const server = createServer(outer =>
    outer
      .on('error', () => {})
      .once('data', bytes => {
        const head = passed(bytes.toString('latin1'))
        if (head === undefined)
          return void outer.end(
            'HTTP/1.1 200 OK\r\nContent-Length: 7\r\nConnection: close\r\n\r\nthe app'
          )
        const inner = connect(port, '127.0.0.1')
          .on('error', () => {})
          .on('close', () => outer.end())
        inner.write(head, 'latin1')
        outer
          .on('close', () => inner.destroy())
          .pipe(inner)
          .pipe(outer)
      })
  )
  return `http://127.0.0.1:${await listening(server)}`
}

const belowMesh = (head: string): string | undefined =>
  head.startsWith('GET /mesh/') ? head : undefined
const fails = (peer: Peer, reason: string) =>
  eventually(() => expect(JSON.stringify(peer.status().joinFailures)).toContain(`"${reason}"`))

test.each([
  ['passes the path on', belowMesh],
  ['strips the path', (head: string) => belowMesh(head)?.replace('/mesh/', '/')],
  [
    'takes WebSockets only at its root',
    (head: string) => (/^GET \/(mesh\/dynamesh.json)? /.test(head) ? head : undefined)
  ]
])('a URL with a path is joined through a proxy that %s', async (_how, passed) => {
  const { edge, port } = await startEdge()
  const peer = await start({ join: `${await proxyTo(port, passed)}/mesh` })
  await eventually(() => expect(peer.members().map(({ peerId }) => peerId)).toContain(edge.peerId))
})

test('a wrong path is named as that', async () => {
  const { port } = await startEdge()
  await fails(await start({ join: `${await proxyTo(port, belowMesh)}/mash` }), 'wrong-path')
})

test('a proxy that drops the Upgrade header is named as that, at both ends', async () => {
  const { port, warnings } = await startEdge()
  await fails(
    await start({
      join: await proxyTo(port, head => head.replaceAll(/\r\n(upgrade|connection):[^\r]*/gi, ''))
    }),
    'no-upgrade'
  )
  expect(warnings.filter(warning => warning.includes('Upgrade header'))).toHaveLength(1)
})

test('a certificate that is not trusted is named as that', async () => {
  const { pem, privateKey } = certificateOf(new Uint8Array(32))
  await fails(
    await start({
      join: `https://127.0.0.1:${await listening(createHttpsServer({ cert: pem, key: privateKey }))}`
    }),
    'bad-certificate'
  )
})

test('the id of a former peer in announce is replaced, with a warning', async () => {
  const place = '/dns4/edge.example/tcp/443/wss'
  const { edge, warnings } = await startEdge({
    announce: [`${place}/p2p/${(await start({})).peerId}`]
  })
  expect(edge.status().addresses).toEqual([`${place}/p2p/${edge.peerId}`])
  expect(warnings).toEqual([expect.stringContaining('announce')])
})

test.each(['localhost', '10.0.0.0/33', '10.1', '010.0.0.1', '::1/129', ':::', '1.2.3.4/'])(
  'the proxy %s is refused',
  async proxy => {
    await expect(start({ proxies: ['::1', '10.0.0.0/8', proxy] })).rejects.toThrow(
      'proxies takes IP addresses'
    )
  }
)

test('a crowd that reads the list of peers uses up no handshakes, and no WebSocket gets past the turns in that way', async () => {
  // No turn is ever earned on a clock that stands still.
  const network = testNetwork({ clock: { ...testClock, monotonicMs: () => 1_000_000 } })
  onTestFinished(() => network.stop())
  await network.start(quietHandlers)
  const place = `127.0.0.1:${/tcp\/(\d+)/.exec(network.addresses()[0] ?? '')?.[1]}`
  for (let reads = 0; reads < 2 * handshakesAtOnceMax; reads++)
    expect(await (await fetch(`http://${place}/mesh/dynamesh.json`)).text()).toContain(
      network.peerId
    )
  const outcomeAt = (path: string): Promise<string> => {
    const socket = new WebSocket(`ws://${place}${path}`)
    onTestFinished(() => socket.close())
    return Promise.race(
      ['open', 'error'].map(name =>
        once(socket, name).then(
          () => name,
          () => 'error'
        )
      )
    )
  }
  expect([await outcomeAt('/mesh/dynamesh.json'), await outcomeAt('/mesh/')]).toEqual([
    'error',
    'open'
  ])
})
