/** Joining by the URL of a web server, with real peers on loopback. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { fetchPeerList, webSocketAddress } from '../../../src/adapters/libp2p/peer-list.ts'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { linkLines } from '../../../src/cli/shell/report/link-lines.ts'
import {
  createPeer,
  memoryStorage,
  type Peer,
  type PeerOptions
} from '../../../src/entry/nodejs.ts'
import { testClock } from '../../setup/network-peers.ts'
import { eventually, until } from '../../setup/until.ts'
import { virtualClock } from '../../setup/virtual-clock.ts'

async function start(options: Partial<PeerOptions>): Promise<Peer> {
  const peer = await createPeer({
    cluster: 'shop',
    storage: 'memory',
    partitions: 16,
    listen: [],
    ...options
  })
  onTestFinished(() => peer.stop({ discard: true }))
  return peer
}

async function edgePlace(): Promise<{ readonly url: string; readonly listen: readonly string[] }> {
  const [port = 0] = await freePorts('127.0.0.1', 1)
  return { url: `http://localhost:${port}`, listen: [`/ip4/127.0.0.1/tcp/${port}/ws`] }
}

async function serve(status: number, body: string): Promise<string> {
  const server = createServer((_, response) => response.writeHead(status).end(body)).listen(
    0,
    '127.0.0.1'
  )
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function connected(from: Peer, to: Peer): Promise<void> {
  await eventually(() =>
    expect(from.status().connections.map(({ peer }) => peer)).toContain(to.peerId)
  )
}

test('the URL of an edge peer is enough, also after it restarts with another identity', async () => {
  const { url, listen } = await edgePlace()
  const first = await start({ listen })
  await first.put('cart', undefined, 'milk')
  const tab = await start({ join: url })
  expect((await tab.get('cart')).texts).toEqual(['milk'])
  await first.stop()
  await connected(tab, await start({ listen }))
})

test('any web server can name the peers, and bad entries are skipped', async () => {
  const edge = await start({ listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
  const join = [
    7,
    'nonsense',
    'http://localhost:1',
    '/ip4/127.0.0.1/tcp/1/ws',
    ...edge.status().addresses
  ]
  const tab = await start({ join: await serve(200, JSON.stringify({ join })) })
  await connected(tab, edge)
  expect(tab.members()).toHaveLength(2)
})

test('an edge peer tells strangers no address, and without a secret tells pages of other sites nothing', async () => {
  const { url, listen } = await edgePlace()
  const { peerId } = await start({ listen })
  expect(await (await fetch(`${url}/dynamesh.json`)).json()).toEqual({ join: [`/p2p/${peerId}`] })
  expect(
    (await fetch(`${url}/dynamesh.json`, { headers: { origin: 'https://other.example' } })).status
  ).toBe(403)
})

test.each([
  ['is missing', 404, '', /status 404/],
  ['is forbidden', 403, '', /without a secret.*proxy/],
  ['is a page', 200, '<!doctype html>', /not a list of peers/],
  ['is null', 200, 'null', /not a list of peers/],
  [
    'is too long',
    200,
    `{"join":["/ip4/127.0.0.1/tcp/1/ws"]${' '.repeat(70_000)}}`,
    /not a list of peers/
  ]
])('a list that %s is reported', async (_, status, body, reason) => {
  await expect(
    fetchPeerList(await serve(status, body), new AbortController().signal, testClock)
  ).rejects.toThrow(reason)
})

test('a server that never answers is given up after ten seconds', async () => {
  const server = createServer().listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const clock = virtualClock()
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const reason = fetchPeerList(url, new AbortController().signal, clock).catch(String)
  await once(server, 'request')
  await clock.advance(10_000)
  expect(await reason).toMatch(/does not answer/)
})

test('a URL beyond this machine needs a secret, and one with a password is refused without showing it', async () => {
  await expect(start({ join: 'https://shop.example' })).rejects.toMatchObject({
    code: 'ERR_SECRET_REQUIRED'
  })
  await expect(start({ join: 'http://ada:sesame@localhost' })).rejects.toThrow(
    /^(?!.*sesame).*has no user/
  )
})

test('a URL stands for WebSockets at its host and port', () => {
  expect(webSocketAddress(new URL('https://shop.example'))).toBe('/dns/shop.example/tcp/443/wss')
  expect(webSocketAddress(new URL('http://[::1]:4302'))).toBe('/ip6/::1/tcp/4302/ws')
})

test('a page that comes back without join asks the same URL', async () => {
  const { url, listen } = await edgePlace()
  const page = { storage: memoryStorage(), listen: ['/p2p-circuit'] }
  const first = await start({ listen })
  await (await start({ ...page, join: url })).stop()
  await first.stop()
  const edge = await start({ listen })
  expect(edge.peerId).not.toBe(first.peerId)
  await connected(await start(page), edge)
})

test('the status says how each member is reached, and why not', async () => {
  const { url, listen } = await edgePlace()
  const edge = await start({ listen, durable: true })
  const tab = await start({ join: url, durable: true })
  await connected(tab, edge)
  expect(tab.status()).toMatchObject({
    links: [{ peer: edge.peerId, way: 'direct', obstacle: undefined }],
    joinFailures: []
  })
  tab.cutNetwork(true)
  expect(tab.status().links).toMatchObject([{ way: 'none', obstacle: { reason: 'offline' } }])
  await until(() => edge.status().links[0]?.obstacle?.reason === 'no-relay')
  await edge.stop()
  tab.cutNetwork(false)
  const said = /not connected. It does not answer.*not joined.*dynamesh.json does not answer/
  await eventually(() => expect(linkLines(tab.status()).join()).toMatch(said))
})
