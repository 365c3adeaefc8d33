/** `readableValues` shows what real collections have stored, without knowing their types. */
import { expect, test } from 'vitest'
import {
  counter,
  encrypted,
  flag,
  json,
  map,
  readableValues,
  record,
  register,
  set,
  text,
  type Json
} from '../../../../src/entry/nodejs.ts'
import { bytes, startPeer } from '../../../setup/peers.ts'

const card = record({
  title: text(),
  done: flag(),
  likes: counter(),
  tags: set(),
  votes: map(record({ count: counter(), note: text() })),
  more: register<Json>(null)
})
const milk = {
  title: 'Milk',
  done: true,
  likes: 3,
  tags: ['a', 'b'],
  votes: { 'a/b': { count: 2, note: '' } },
  more: { deep: [1, null] }
}

test('an entry of a data type reads as its collection reads it, also after removals', async () => {
  const peer = await startPeer()
  const cards = peer.collection('cards', { of: card })
  await cards.put('milk', {
    ...milk,
    tags: ['a', 'b', 'gone'],
    votes: { ...milk.votes, gone: { count: 1, note: 'x' } }
  })
  await cards.update('milk', () => milk)
  expect(readableValues((await peer.get(['cards', 'milk'])).values)).toEqual([
    { kind: 'entry', value: milk }
  ])
})

test('the siblings of a data type are merged, and other values stay beside them', async () => {
  const [one, other] = [await startPeer(), await startPeer()]
  await one.collection('likes', { of: counter() }).put('post', 2)
  await other.collection('likes', { of: counter() }).put('post', 5)
  const values = [
    bytes('note'),
    ...(await one.get(['likes', 'post'])).values,
    ...(await other.get(['likes', 'post'])).values
  ]
  expect(readableValues(values)).toEqual([
    { kind: 'entry', value: 7 },
    { kind: 'text', value: 'note' }
  ])
})

test('what holds nothing is left out, or is null', async () => {
  const peer = await startPeer()
  await peer
    .collection('a', { of: record({ title: text(), tags: set() }) })
    .put('x', { title: 'T', tags: [] })
  await peer.collection('b', { of: set() }).put('x', [])
  expect(readableValues((await peer.get(['a', 'x'])).values)).toEqual([
    { kind: 'entry', value: { title: 'T' } }
  ])
  expect(readableValues((await peer.get(['b', 'x'])).values)).toEqual([
    { kind: 'entry', value: null }
  ])
})

test('an encrypted value names its key', async () => {
  const peer = await startPeer()
  const codec = encrypted(json<string>(), [{ id: 'k-2026', key: new Uint8Array(32).fill(7) }])
  await peer.collection('notes', { codec, merge: 'last-write-wins' }).put('x', null, 'hidden')
  expect(readableValues((await peer.get(['notes', 'x'])).values)).toMatchObject([
    { kind: 'encrypted', keyId: 'k-2026' }
  ])
})

test.each([
  ['JSON', bytes('{"a":[1]}'), 'json'],
  ['text', bytes('héllo'), 'text'],
  ['nothing', bytes(''), 'text'],
  [
    'JSON that is nested too deeply to print',
    bytes('['.repeat(100_000) + ']'.repeat(100_000)),
    'text'
  ],
  ['a number that would be rounded', bytes('{"id":12345678901234567891}'), 'text'],
  [
    'an entry with a damaged note',
    bytes('[2,[],[[],[["^",[[["a",1,1,"0"],["b",1,1,"0"]],[]]]]]]'),
    'json'
  ],
  ['bytes', Uint8Array.of(1, 200, 255), 'bytes']
])('%s is told apart', (_what, value, kind) => {
  expect(readableValues([value]).map(each => each.kind)).toEqual([kind])
})
