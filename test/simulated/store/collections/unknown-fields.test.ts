/** An old page moves an entry or puts it back, and cannot read all that the entry has. */
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import {
  counter,
  encrypted,
  map,
  record,
  register,
  set,
  text,
  type Peer
} from '../../../../src/entry/public.ts'
import { ada, addTab, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'

const oldCard = record({
  title: text(),
  photo: text(),
  state: register('open', z.enum(['open', 'done'])),
  steps: map(record({ name: text() }))
})
const newCard = record({
  title: text(),
  photo: text(),
  state: register('open', z.enum(['open', 'done', 'blocked'])),
  steps: map(record({ name: text(), by: text() })),
  due: text(),
  tags: set(),
  votes: map(counter()),
  likes: counter()
})
const seen = { title: 'Taxes', photo: '', state: 'open', steps: { a: { name: 'Sign' } } } as const
const card = {
  ...seen,
  state: 'blocked',
  steps: { a: { name: 'Sign', by: 'Ada' } },
  due: '31 May',
  tags: ['home'],
  votes: { ada: 2 },
  likes: 3
} as const
const keys = [{ id: 'key', key: new Uint8Array(32).fill(7) }]

type Act = (peer: Peer) => Promise<unknown>

async function withOldPage(fill: Act) {
  const cluster = await clusterOf(1)
  const ben = await addTab(cluster, 1)
  await cluster.ask(ada, fill)
  return { cluster, ben }
}

describe.each([false, true])('an old page, with encryption: %s,', isEncrypted => {
  const his = (peer: Peer, list: string) =>
    peer.collection('cards', { of: isEncrypted ? encrypted(oldCard, keys) : oldCard }).in(list)
  const hers = (peer: Peer, list: string) =>
    peer
      .collection('cards', {
        of: isEncrypted ? encrypted(newCard, keys) : newCard,
        version: 2,
        upgrade: old => ({ ...old, due: 'some day' })
      })
      .in(list)
  const put: Act = peer => his(peer, 'doing').put('tax', seen)
  const remove: Act = peer => his(peer, 'backlog').delete('tax')
  const clear: Act = peer => his(peer, 'backlog').clear()
  const putBack: Act = peer => his(peer, 'backlog').put('tax', seen)

  async function after(list: string, steps: readonly Act[]) {
    const { cluster, ben } = await withOldPage(peer => hers(peer, 'backlog').put('tax', card))
    expect((await cluster.ask(ben, peer => his(peer, 'backlog').get('tax'))).value).toEqual(seen)
    for (const step of steps) await cluster.ask(ben, step)
    return (await cluster.ask(ada, peer => hers(peer, list).get('tax'))).value
  }

  test.each<[string, string, readonly Act[]]>([
    ['a put and a delete', 'doing', [put, remove]],
    ['a delete and a put', 'doing', [remove, put]],
    ['both at once', 'doing', [peer => Promise.all([put(peer), remove(peer)])]],
    ['a put and a clear', 'doing', [put, clear]],
    ['an undo', 'backlog', [remove, putBack]],
    ['the undo of a clear', 'backlog', [clear, putBack]],
    [
      'an undo by an update',
      'backlog',
      [remove, peer => his(peer, 'backlog').update('tax', now => now ?? seen)]
    ]
  ])('keeps all fields through %s', async (_, list, steps) => {
    expect(await after(list, steps)).toEqual(card)
  })

  test('keeps them through a batch that moves the card and then changes it', async () => {
    const changed = { title: 'Tax return', photo: 'copy' }
    const move: Act = peer =>
      peer.batch(batch => {
        batch.delete(his(peer, 'backlog'), 'tax')
        batch.put(his(peer, 'doing'), 'tax', seen)
        batch.update(his(peer, 'doing'), 'tax', old => old && { ...old, ...changed })
      })
    expect(await after('doing', [move])).toEqual({ ...card, ...changed })
  })

  const other = { ...seen, title: 'Taxi' }
  const replace: Act = peer =>
    peer.batch(batch => {
      batch.put(his(peer, 'doing'), 'tax', other)
      batch.delete(his(peer, 'backlog'), 'tax')
    })
  test.each<[string, string, readonly Act[]]>([
    ['an equal card, while the first stays', 'doing', [put]],
    [
      'another card in its place',
      'backlog',
      [remove, peer => his(peer, 'backlog').put('tax', other)]
    ],
    ['another card in the same batch', 'doing', [replace]],
    ['another card elsewhere', 'doing', [peer => his(peer, 'doing').put('tax', other), remove]]
  ])('gives none to %s', async (_, list, steps) => {
    expect(await after(list, steps)).toMatchObject({
      due: 'some day',
      tags: [],
      likes: 0,
      steps: { a: { by: '' } }
    })
  })

  test('puts back what merges with a concurrent edit', async () => {
    const { cluster, ben } = await withOldPage(peer => hers(peer, 'backlog').put('tax', card))
    await cluster.ask(ben, peer => his(peer, 'backlog').get('tax'))
    await cutOff(cluster, ben)
    const edited = { ...card, due: '30 June', likes: 4, votes: { ada: 3 } }
    await cluster.ask(ada, peer => hers(peer, 'backlog').update('tax', () => edited))
    for (const step of [remove, putBack]) await cluster.ask(ben, step)
    cluster.heal()
    await cluster.run(60_000)
    expect((await cluster.ask(ada, peer => hers(peer, 'backlog').get('tax'))).value).toEqual(edited)
  })
})

test('a card keeps all fields through the trash and a reload', async () => {
  const his = (peer: Peer) => peer.collection('cards', { of: oldCard })
  const hers = (peer: Peer) => peer.collection('cards', { of: newCard })
  const trash = (peer: Peer) =>
    peer.collection('cards', { of: record({ card: oldCard, by: text() }) }).in('trash')
  const { cluster, ben } = await withOldPage(peer => hers(peer).put('tax', card))
  await cluster.ask(ben, async peer => {
    await trash(peer).put('tax', { card: seen, by: 'Ben' })
    await his(peer).delete('tax')
  })
  await cluster.restart(ben)
  await cluster.ask(ben, async peer => {
    await his(peer).put('tax', seen)
    await trash(peer).delete('tax')
  })
  expect((await cluster.ask(ada, peer => hers(peer).get('tax'))).value).toEqual(card)
})

test.each(['put', 'delete'])(
  'no hidden field reaches another collection if the %s comes first',
  async first => {
    const { cluster, ben } = await withOldPage(peer =>
      peer.collection('cards', { of: newCard }).put('tax', card)
    )
    await cluster.ask(ben, async peer => {
      const cards = peer.collection('cards', { of: oldCard })
      const { value = expect.unreachable() } = await cards.get('tax')
      if (first === 'delete') await cards.delete('tax')
      await peer.collection('published', { of: oldCard }).put('tax', value)
      if (first === 'put') await cards.delete('tax')
    })
    const { value } = await cluster.ask(ada, peer =>
      peer.collection('published', { of: newCard }).get('tax')
    )
    expect(value).toMatchObject({ ...seen, due: '', tags: [], steps: { a: { by: '' } } })
  }
)

const [open, done] = [{ open: { tax: seen } }, { done: { tax: seen } }]
const neither = { open: {}, done: {} }

test.each([
  { how: 'one update moves', steps: [done], column: 'done' },
  { how: 'two updates move', steps: [{ ...open, ...done }, done], column: 'done' },
  { how: 'an update puts back', steps: [{}, open], column: 'open' }
])('a key of a map keeps all fields if $how it', async ({ steps, column }) => {
  const his = (peer: Peer) =>
    peer.collection('boards', { of: record({ open: map(oldCard), done: map(oldCard) }) })
  const hers = (peer: Peer) =>
    peer.collection('boards', { of: record({ open: map(newCard), done: map(newCard) }) })
  const { cluster, ben } = await withOldPage(peer =>
    hers(peer).put('board', { ...neither, open: { tax: card } })
  )
  for (const step of steps)
    await cluster.ask(ben, peer => his(peer).update('board', () => ({ ...neither, ...step })))
  const { value } = await cluster.ask(ada, peer => hers(peer).get('board'))
  expect(value).toEqual({ ...neither, [column]: { tax: card } })
})
