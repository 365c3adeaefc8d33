/**
 * Storages of format 3 open whole. The fixture has all rows of a server and of a client, and the
 * throwaway key of their cluster. The client followed the list `likes`, and edited it offline. The
 * server wrote and deleted the key `gone`, and has reaped its tombstone.
 */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import {
  authorityOf,
  counter,
  createPeer,
  issueTicket,
  memoryStorage,
  type PeerOptions,
  type TicketOptions
} from '../../../../src/entry/nodejs.ts'

type Rows = readonly (readonly [key: string, value: string])[]
const text = gunzipSync(
  readFileSync(new URL('../../../setup/third-format.json.gz', import.meta.url))
).toString()
const fixture = JSON.parse(text) as { key: string; requestId: string; server: Rows; device: Rows }

async function open(rows: Rows, terms: Partial<TicketOptions>, options: Partial<PeerOptions>) {
  const storage = memoryStorage()
  await storage.open()
  await storage.write(
    rows.map(([key, value]) => ({
      type: 'put',
      key: Buffer.from(key, 'base64'),
      value: Buffer.from(value, 'base64')
    }))
  )
  await storage.close()
  const ticket: PeerOptions['ticket'] = ({ peerId }) =>
    issueTicket(fixture.key, { cluster: 'fixture', peerId, ...terms })
  const peer = await createPeer({
    cluster: 'fixture',
    partitions: 8,
    authority: authorityOf(fixture.key),
    ticket,
    storage,
    ...options
  })
  onTestFinished(() => peer.stop())
  const likes = async () =>
    (await peer.collection('likes', { of: counter() }).entries()).entries.map(
      ({ id, value }) => `${id} ${value}`
    )
  return { peer, likes }
}

test('the fixture has the kinds of rows that format 3 adds', () => {
  const kinds = [...fixture.server, ...fixture.device].map(([key]) => atob(key)[0])
  expect(kinds).toEqual(expect.arrayContaining(['l', 'g', 'c', 'o']))
})

test('a device shows its kept list and its outbox, and delivers each edit once; a grave still covers its write', async () => {
  const device = await open(
    fixture.device,
    { grants: [{ prefix: [], read: true, write: true }] },
    {}
  )
  expect(await device.likes()).toEqual(['edited 15', 'kept 1', 'unsent 7'])
  expect(await device.peer.outbox()).toHaveLength(2)

  const server = await open(
    fixture.server,
    { role: 'operator' },
    { durable: true, listen: ['/ip4/127.0.0.1/tcp/0'] }
  )
  device.peer.join(server.peer.status().addresses)
  await expect.poll(() => device.peer.sync().snapshot()).toBe('on the server')
  expect(await server.likes()).toEqual(['edited 15', 'kept 1', 'unsent 7'])
  await server.peer.put('gone', null, 'old', { requestId: fixture.requestId })
  expect((await server.peer.get('gone')).values).toEqual([])
})
