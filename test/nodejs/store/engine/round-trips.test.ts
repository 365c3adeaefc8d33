/**
 * How many round trips connecting takes. The proxy lets bytes pass in one direction at a time, and
 * only twice towards the server. So a client that needs a third round trip never gets in.
 */
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import * as today from '../../../../src/entry/nodejs.ts'
import { runOf } from '../../../../src/store/peer/service/direct-link.ts'
import { addressOf, temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'

const key = today.createKey()
/** The server's agreement to Noise. */
const agreementBytes = 28
/** A hello is longer than all that yamux and the agreement to a protocol send before it. */
const helloBytesMin = 400

async function start(role: 'replica' | 'client', join: readonly string[]): Promise<today.Peer> {
  const terms = role === 'client' ? { grants: [{ prefix: 'cart', read: true, write: true }] } : {}
  const peer = await today.createPeer({
    cluster: 'test',
    storage: await temporaryFolder(),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    authority: today.authorityOf(key),
    ticket: ({ peerId }) => today.issueTicket(key, { cluster: 'test', peerId, role, ...terms }),
    join
  })
  onTestFinished(() => peer.stop())
  return peer
}

/** Passes on what the client sends, and holds the server's answer until it `isThere`. */
async function roundTrip(
  client: Socket,
  server: Socket,
  isThere: (answer: Buffer) => boolean
): Promise<void> {
  let answer = Buffer.alloc(0)
  const hold = (bytes: Buffer): unknown => (answer = Buffer.concat([answer, bytes]))
  client.pipe(server.on('data', hold).resume())
  await until(() => isThere(answer))
  client.unpipe(server.off('data', hold).pause())
  client.write(answer)
}

function hasHandshake(answer: Buffer): boolean {
  const message = answer.subarray(agreementBytes)
  return message.length >= 2 && message.length === 2 + message.readUInt16BE()
}

interface Connected {
  readonly client: today.Peer
  /** From now on the server hears the client, and the client hears nothing. */
  readonly sendOnly: () => void
}

/** Starts a client of today, whose link to this server carries two round trips. */
async function afterTwoTrips(target: today.Peer): Promise<Connected> {
  const proxy = createServer().listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  const { port } = proxy.address() as AddressInfo
  const starting = start('client', [`/ip4/127.0.0.1/tcp/${port}/p2p/${target.peerId}`])
  const [client] = (await once(proxy, 'connection')) as [Socket]
  proxy.close()
  const server = connect(Number(addressOf(target).split('/')[4]), '127.0.0.1')
  for (const socket of [client, server]) {
    socket.on('error', () => undefined)
    onTestFinished(() => void socket.destroy())
  }
  await roundTrip(client, server, hasHandshake)
  await roundTrip(client, server, answer => answer.length >= helloBytesMin)
  // The rest of the second answer.
  server.pipe(client)
  return { client: await starting, sendOnly: () => void client.pipe(server.unpipe(client)) }
}

test('two round trips after its socket opens, a new client is let in and knows all servers', async () => {
  const first = await start('replica', [])
  const second = await start('replica', [addressOf(first)])
  const { client } = await afterTwoTrips(first)
  expect(client.status().connections.map(({ peer }) => peer)).toContain(first.peerId)
  expect(client.members().map(({ peerId }) => peerId)).toContain(second.peerId)
})

test('the third round trip asks for the feed of a list', async () => {
  const server = await start('replica', [])
  const { client, sendOnly } = await afterTwoTrips(server)
  const received = vi.spyOn(runOf(server).ringPeer, 'receive')
  sendOnly()
  onTestFinished(
    client
      .collection('cart', { of: today.text() })
      .live()
      .subscribe(() => undefined)
  )
  const types = (): readonly string[] => received.mock.calls.map(([, { type }]) => type)
  await until(() => types().includes('follow-list'))
  // Another connection would have had round trips of its own.
  expect(client.status().connections.map(({ address }) => address)).not.toContain(addressOf(server))
})
