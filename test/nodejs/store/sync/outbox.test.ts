/**
 * The outbox of real peers: many writes at once, and refusals as tabs see them. Its other stories
 * run under virtual time.
 */
import { expect, test } from 'vitest'
import { valueBytesMax } from '../../../../src/dynamo/core/limits.ts'
import {
  authorityOf,
  createKey,
  issueTicket,
  text,
  type Live,
  type PeerOptions
} from '../../../../src/entry/nodejs.ts'
import { addressOf, errorOf, nextEvent, startPeer } from '../../../setup/peers.ts'
import { links, origin } from '../origin.ts'

function when<Value>(live: Live<Value>, holds: (value: Value) => boolean): Promise<Value> {
  const { promise, resolve } = Promise.withResolvers<Value>()
  const unsubscribe = live.subscribe(value => (holds(value) ? resolve(value) : undefined))
  return promise.finally(unsubscribe)
}

test('a thousand offline puts at once all succeed, and reach the server', async () => {
  const server = await startPeer()
  const device = await startPeer({
    durable: false,
    settleMs: 600_000,
    listen: [],
    join: addressOf(server)
  })
  const items = device.collection('items', { of: text() })
  device.cutNetwork(true)
  const results = await Promise.all(
    Array.from({ length: 1000 }, (_, index) => items.put(`item-${index}`, 'new'))
  )
  expect(results.filter(({ durable }) => durable)).toEqual([])
  device.cutNetwork(false)
  await when(device.sync(), state => state === 'on the server')
  expect(await server.collection('items', { of: text() }).keys()).toHaveLength(1000)
})

test('a following tab sees refused writes, also after it has taken the lead, and can retry and discard them', async () => {
  const key = createKey()
  const common = { cluster: 'tabs', partitions: 64, authority: authorityOf(key) }
  const server = await startPeer({
    ...common,
    ticket: ({ peerId }) => issueTicket(key, { cluster: 'tabs', peerId, role: 'operator' })
  })
  let write = true
  const options: Partial<PeerOptions> = {
    ...common,
    join: addressOf(server),
    ticket: ({ peerId }) =>
      issueTicket(key, {
        cluster: 'tabs',
        peerId,
        grants: [{ prefix: 'prices', read: true, write }]
      })
  }
  const open = origin()
  const [leader, follower] = [await open(options), await open(options)]
  leader.cutNetwork(true)
  for (const item of ['tea', 'milk']) await follower.put(['prices', item], null, '0.30')
  write = false
  await follower.renewTicket()
  const told = nextEvent(follower, 'write:refused')
  follower.cutNetwork(false)
  const [tea, milk] = await when(follower.refused(), ({ length }) => length === 2)
  expect([tea, await told]).toMatchObject([
    { list: 'prices', item: 'tea', error: { code: 'ERR_FORBIDDEN' } },
    { code: 'ERR_FORBIDDEN' }
  ])
  await when(follower.sync(), state => state === 'refused')
  await milk?.discard()
  await leader.stop()
  const again = nextEvent(follower, 'write:refused')
  await tea?.retry()
  expect(await again).toMatchObject({ id: tea?.id })
  expect(await follower.outbox()).toMatchObject([{ item: 'tea', state: 'refused' }])
  write = true
  await follower.renewTicket()
  await when(follower.sync(), state => state === 'on the server')
  expect([
    (await server.range('prices')).entries.map(({ itemText }) => itemText),
    follower.refused().snapshot()
  ]).toEqual([['tea'], []])
})

test.each(['stop', 'forget'] as const)('after %s the list of refused writes says so', async end => {
  const key = createKey()
  const common = { cluster: 'tabs', partitions: 64, authority: authorityOf(key) }
  const server = await startPeer({
    ...common,
    ticket: ({ peerId }) => issueTicket(key, { cluster: 'tabs', peerId, role: 'operator' })
  })
  const grant = { prefix: 'prices', read: true, write: true }
  const tab = await origin()({
    ...common,
    join: addressOf(server),
    ticket: ({ peerId }) => issueTicket(key, { cluster: 'tabs', peerId, grants: [grant] })
  })
  tab.cutNetwork(true)
  await tab.put(['prices', 'tea'], null, '0.30')
  grant.write = false
  await tab.renewTicket()
  tab.cutNetwork(false)
  await when(tab.refused(), ({ length }) => length === 1)
  await (end === 'stop' ? tab.stop() : tab.forget({ force: true, timeoutMs: 0 }))
  const { length, error } = tab.refused().snapshot()
  expect([length, error?.code]).toEqual([end === 'stop' ? 1 : 0, 'ERR_CLOSED'])
})

test.each(links)(
  'a value that is too large leaves the sync state at refused $link',
  async ({ open }) => {
    const peer = await open()
    const notes = peer.collection('notes', { of: text() })
    const writes = [
      () => peer.put('note', null, new Uint8Array(valueBytesMax + 1)),
      () => notes.put('note', 'x'.repeat(valueBytesMax))
    ]
    for (const write of writes) {
      expect(await errorOf(write)).toMatchObject({ code: 'ERR_VALUE_TOO_LARGE' })
      await when(peer.sync(), state => state === 'refused')
      await peer.put('note', null, 'short')
      await when(peer.sync(), state => state === 'saved here')
    }
  }
)
