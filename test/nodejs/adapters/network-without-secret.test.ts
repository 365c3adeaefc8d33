/** A cluster without a secret stays on its machine, also when a proxy is put in front of it. */
import { once } from 'node:events'
import { request, type IncomingMessage } from 'node:http'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { createPeer, createSecret, type Peer, type PeerOptions } from '../../../src/entry/nodejs.ts'
import { pipeBothWays, tcpProxy } from '../../setup/links/tcp-proxy.ts'

type Headers = Readonly<Record<string, string>>

const warnings: string[] = []
const logger = {
  debug: () => {},
  info: () => {},
  warn: (...told: unknown[]) => void warnings.push(JSON.stringify(told))
}
const common = {
  cluster: 'shop',
  storage: 'memory',
  partitions: 16,
  listen: ['/ip4/127.0.0.1/tcp/0/ws']
}
const secret = createSecret()
let local: Peer
let guarded: Peer

beforeAll(async () => {
  local = await createPeer({ ...common, durable: true, logger })
  guarded = await createPeer({ ...common, durable: true, secret })
})
afterAll(() => Promise.all([local.stop(), guarded.stop()]))

const portOf = (peer: Peer): number =>
  Number(/tcp\/(\d+)/.exec(peer.status().addresses[0] ?? '')?.[1])

async function statusOf(peer: Peer, path: string, headers: Headers): Promise<number | undefined> {
  const asked = request({
    host: '127.0.0.1',
    port: portOf(peer),
    path,
    headers,
    agent: false
  }).end()
  const [response] = (await Promise.race([once(asked, 'response'), once(asked, 'upgrade')])) as [
    IncomingMessage
  ]
  response.socket.destroy()
  return response.statusCode
}

/** The statuses of a request for a WebSocket, and of one for the list of peers. */
function answers(peer: Peer, headers: Headers): Promise<readonly (number | undefined)[]> {
  const upgrade = {
    connection: 'Upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': `${'A'.repeat(22)}==`
  }
  return Promise.all([
    statusOf(peer, '/', { ...upgrade, ...headers }),
    statusOf(peer, '/dynamesh.json', headers)
  ])
}

test.each<Headers>([
  { host: 'edge.example' },
  { host: 'edge.example:443' },
  { host: '192.0.2.1:4302' },
  { host: '127.0.0.1.example:4302' },
  { host: 'localhost' },
  { 'x-forwarded-for': '203.0.113.7' },
  { 'x-forwarded-for': '127.0.0.1' },
  { 'x-forwarded-proto': 'https' },
  { forwarded: 'for=203.0.113.7' },
  { 'x-real-ip': '203.0.113.7' },
  { 'cf-connecting-ip': '203.0.113.7' },
  { via: '1.1 proxy' },
  { origin: 'https://other.example' },
  { origin: 'null' }
])('a request with %j is refused without a secret, and served with one', async headers => {
  expect(await answers(local, headers)).toEqual([403, 403])
  expect(await answers(guarded, headers)).toEqual([101, 200])
})

test.each<Headers>([
  {},
  { host: 'localhost:4302' },
  { host: '[::1]:4302' },
  { origin: 'http://localhost:5173' }
])('a request with %j is served without a secret', async headers =>
  expect(await answers(local, headers)).toEqual([101, 200])
)

test('the operator is told once what to do', async () => {
  for (const via of ['1.1 one', '1.1 another']) await answers(local, { via })
  expect(warnings.filter(text => text.includes('a proxy adds'))).toEqual([
    expect.stringContaining('give it a secret')
  ])
})

/** A peer that joins `edge` by a proxy which names the client, as most do. */
async function behindProxy(edge: Peer, options: Partial<PeerOptions>): Promise<Peer> {
  const proxy = await tcpProxy(portOf(edge), (outer, inner) =>
    outer.once('data', head => {
      inner.write(
        head.toString('latin1').replace('\r\n', '\r\nX-Forwarded-For: 203.0.113.7\r\n'),
        'latin1'
      )
      pipeBothWays(outer, inner)
    })
  )
  onTestFinished(proxy.close)
  const join = `/ip4/127.0.0.1/tcp/${proxy.port}/ws`
  const peer = await createPeer({ ...common, weight: 0, listen: [], join, ...options })
  onTestFinished(() => peer.stop())
  return peer
}

test('a peer that comes by a proxy reads a value only where the cluster has a secret', async () => {
  for (const edge of [local, guarded]) await edge.put('order', null, 'private')
  expect((await (await behindProxy(guarded, { secret })).get('order')).texts).toEqual(['private'])
  const stranger = await behindProxy(local, { timeoutMs: 1000 })
  expect(
    await stranger.get('order').then(
      ({ texts }) => texts,
      () => []
    )
  ).toEqual([])
  expect(local.members()).toHaveLength(1)
})

test('announcing an address beyond this machine needs a secret', async () => {
  const announce = ['/dns4/edge.example/tcp/443/wss']
  await expect(createPeer({ ...common, announce })).rejects.toMatchObject({
    code: 'ERR_SECRET_REQUIRED'
  })
  await using open = await createPeer({ ...common, announce, open: true })
  expect(open.status().addresses).toEqual([expect.stringContaining('edge.example')])
})
