/** Three edge peers behind one address that balances them, below a path and without `announce`. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { nodejsTransports } from '../../../src/adapters/libp2p/transports.nodejs.ts'
import {
  authorityOf,
  createKey,
  createPeer,
  issueTicket,
  text,
  type Peer,
  type PeerOptions,
  type TicketOptions
} from '../../../src/entry/nodejs.ts'
import { tcpProxy } from '../../setup/links/tcp-proxy.ts'
import { eventually } from '../../setup/until.ts'

const key = createKey()

async function start(terms: Partial<TicketOptions>, options: Partial<PeerOptions>): Promise<Peer> {
  const ticket: PeerOptions['ticket'] = ({ peerId }) =>
    issueTicket(key, { cluster: 'shop', peerId, ...terms })
  const peer = await createPeer({
    cluster: 'shop',
    authority: authorityOf(key),
    ticket,
    storage: 'memory',
    partitions: 16,
    listen: [],
    ...options
  })
  onTestFinished(() => peer.stop({ discard: true }))
  return peer
}

/** Gives each connection to the next edge peer that runs. */
async function balanced() {
  const edges: Peer[] = []
  for (const _edge of [1, 2, 3])
    edges.push(
      await start(
        { role: 'replica' },
        { durable: true, listen: ['/ip4/127.0.0.1/tcp/0/ws'], join: edges[0]?.status().addresses }
      )
    )
  await eventually(() =>
    expect(edges.flatMap(edge => edge.members().map(({ status }) => status))).toEqual(
      Array(9).fill('up')
    )
  )
  let turn = 0
  const { port, close } = await tcpProxy(() => {
    const running = edges.filter(edge => edge.status().state !== 'stopped')
    return Number(
      /tcp\/(\d+)/.exec(running[turn++ % running.length]?.status().addresses[0] ?? '')?.[1]
    )
  })
  onTestFinished(close)
  return { edges, port }
}

test('a client keeps one connection, and goes on writing and watching when its edge peer stops', async () => {
  const { edges, port } = await balanced()
  const client = () =>
    start(
      { grants: [{ prefix: 'notes', read: true, write: true }] },
      { join: `http://127.0.0.1:${port}/mesh` }
    )
  const [writer, reader] = [await client(), await client()]
  const live = reader.collection('notes', { of: text() }).live()
  onTestFinished(live.subscribe(() => {}))
  const shows = (...ids: string[]) =>
    eventually(() => expect(live.snapshot().entries.map(({ id }) => id)).toEqual(ids))
  expect(
    await writer.collection('notes', { of: text() }).put('first', 'x', { w: 3 })
  ).toMatchObject({ durable: true })
  await shows('first')
  expect(reader.status().connections).toHaveLength(1)
  await edges.find(({ peerId }) => peerId === reader.status().connections[0]?.peer)?.stop()
  await writer.collection('notes', { of: text() }).put('second', 'x')
  await shows('first', 'second')
  expect(reader.status().connections.length).toBeLessThanOrEqual(2)
})

test('a member that can dial only the balancer reaches each edge peer through it', async () => {
  const { edges, port } = await balanced()
  // A page from the internet is barred from the inner addresses in the same way.
  const inner = { reason: 'not-dialable', message: 'Its address is private.' } as const
  vi.spyOn(nodejsTransports, 'barrier').mockImplementation(address =>
    address.text.includes(`/tcp/${port}/`) ? undefined : inner
  )
  const tab = await start({ role: 'replica' }, { weight: 0, join: `http://127.0.0.1:${port}/mesh` })
  await eventually(() =>
    expect(new Set(tab.status().connections.map(({ peer }) => peer))).toEqual(
      new Set(edges.map(({ peerId }) => peerId))
    )
  )
  expect(tab.status().connections.map(({ address }) => address.includes(`/tcp/${port}/`))).toEqual([
    true,
    true,
    true
  ])
})
