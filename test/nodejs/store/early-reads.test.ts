/** What a page shows from its database before the code of the peer has arrived. */
import { expect, test } from 'vitest'
import { memoryStorage, text } from '../../../src/entry/nodejs.ts'
import { addressOf, startPeer } from '../../setup/peers.ts'
import { origin } from './origin.ts'

const idOf = (number: number): string => `${number}`.padStart(3, '0')

test('a page shows a long list with its unsent edits before the peer runs, and says what is only a part', async () => {
  const server = await startPeer()
  const ids = Array.from({ length: 300 }, (_, number) => idOf(number))
  const stored = server.collection('notes', { of: text() })
  await Promise.all(ids.map(id => stored.put(id, 'new')))
  for (const day of ['mon', 'tue']) await server.put(['days', day], null, 'free')

  const storage = memoryStorage()
  let engine = Promise.withResolvers<void>()
  engine.resolve()
  const open = origin(storage, () => engine.promise)

  const options = { cluster: server.cluster, partitions: server.ring().partitions, weight: 1, settleMs: 60_000, join: [addressOf(server)] }
  const before = await open(options)
  await before.collection('notes', { of: text() }).entries()
  await before.range('days', { limit: 1 })
  before.cutNetwork(true)
  await before.collection('notes', { of: text() }).put('unsent', 'offline')
  await before.stop()

  engine = Promise.withResolvers()
  await storage.open()
  const page = await open(options)
  const states = page.collection('notes', { of: text() }).watch()[Symbol.asyncIterator]()
  const first = await states.next()
  expect(first.value).toMatchObject({ from: 'kept', isWhole: true, entries: [...ids, 'unsent'].map(id => ({ id })) })
  expect(await page.range('days')).toMatchObject({ from: 'kept', isWhole: false, entries: [{ itemText: 'mon' }] })

  await storage.close()
  engine.resolve()
  let state = await states.next()
  while (state.done !== true && state.value.from === 'kept') state = await states.next()
  expect(state.value).toMatchObject({ from: 'owners', entries: [...ids, 'unsent'].map(id => ({ id })) })
})
