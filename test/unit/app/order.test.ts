/** Two people order the same cards while they cannot reach each other. */
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { inColumns, move, place, placeFor, type Destination } from '../../../src/entry/order.ts'
import { record, register, text, type Peer } from '../../../src/entry/public.ts'
import { long } from '../../setup/sample.ts'
import { eventually, until } from '../../setup/until.ts'
import { reconnect, twoUsers } from './devices.ts'

const of = record({ title: text(), place: place('open') })

/** A board as one user has it open. */
async function boardOf(peer: Peer, group: string) {
  const cards = peer.collection('cards', { of }).in(group)
  const list = cards.live()
  onTestFinished(list.subscribe(() => undefined))
  await until(() => list.snapshot().from === 'owners')
  const entries = () => list.snapshot().entries
  return {
    cards,
    entries,
    add: (id: string, to: Destination = { column: 'open' }) =>
      cards.put(id, { title: id, place: placeFor(entries(), id, to) }),
    move: (id: string, to: Destination) => move(cards, entries(), id, to),
    shown: () =>
      [...inColumns(entries(), ['open', 'done']).values()]
        .map(column => column.map(({ id }) => id).join(''))
        .join('|')
  }
}

/**
 * Both have the cards a, b and c, and are offline. `meet` gives what both show once they have met.
 */
async function apart(users?: Awaited<ReturnType<typeof twoUsers>>, group = 'home') {
  const { cluster, ...peers } = users ?? (await twoUsers())
  const [ada, ben, server] = await Promise.all([
    boardOf(peers.ada, group),
    boardOf(peers.ben, group),
    boardOf(cluster.server, group)
  ])
  for (const id of 'abc') await ada.add(id)
  await until(() => ben.shown() === 'abc|')
  for (const peer of [peers.ada, peers.ben]) peer.cutNetwork(true)
  const meet = async (): Promise<string> => {
    await reconnect(peers.ada, peers.ben)
    const { entries } = await server.cards.entries()
    await eventually(() => expect([ada.entries(), ben.entries()]).toEqual([entries, entries]), 5)
    expect(ada.shown()).toBe(ben.shown())
    return ada.shown()
  }
  return { ada, ben, meet }
}

test('two inserts at one place both stay there, and a later one goes between them', async () => {
  const { ada, ben, meet } = await apart()
  await Promise.all([ada.add('x', { after: 'a' }), ben.add('y', { after: 'a' })])
  expect(await meet()).toMatch(/^a(xy|yx)bc\|$/)
  await ben.add('z', { column: 'open', index: 2 })
  expect(await meet()).toMatch(/^a(xzy|yzx)bc\|$/)
})

test('a copy of a card has the same position, and an insert between the two writes neither', async () => {
  const { ada, meet } = await apart()
  const before = ada.entries()
  await ada.cards.put('d', before[0]?.value as never)
  await ada.add('x', { before: 'd' })
  expect(await meet()).toBe('axdbc|')
  expect(ada.entries().slice(0, 3)).toEqual(before)
})

test('of two moves of one card, one wins with its column and its position', async () => {
  const { ada, ben, meet } = await apart()
  await Promise.all([ada.move('a', { column: 'done' }), ben.move('a', { after: 'b' })])
  const chosen = [ada, ben].map(({ entries }) => entries()[0]?.value.place)
  expect(['bc|a', 'bac|']).toContain(await meet())
  expect(chosen).toContainEqual(ada.entries()[0]?.value.place)
})

test('a move between columns and an edit of the same card both count', async () => {
  const { ada, ben, meet } = await apart()
  await Promise.all([
    ada.move('b', { column: 'done' }),
    ben.cards.update('b', card => card && { ...card, title: 'Tea' })
  ])
  expect(await meet()).toBe('ac|b')
  expect(ada.entries()[1]?.value.title).toBe('Tea')
})

test('a move wins over a concurrent delete, but brings back neither a neighbour nor a card that it knew to be deleted', async () => {
  const { ada, ben, meet } = await apart()
  const stale = ada.entries()
  await Promise.all([ada.move('a', { after: 'b' }), ben.cards.delete('a'), ben.cards.delete('b')])
  expect(await meet()).toBe('ac|')
  expect(ben.entries()[0]?.value.title).toBe('a')
  expect(await move(ada.cards, stale, 'b', { column: 'done' })).toBeUndefined()
  expect(await meet()).toBe('ac|')
})

test('a card that is dropped where it was is not written, and so undoes no move of another user', async () => {
  const { ada, ben, meet } = await apart()
  await ben.move('b', { column: 'done' })
  expect(await ada.move('b', { before: 'c' })).toBeUndefined()
  expect(await meet()).toBe('ac|b')
})

test('a new card without a column goes to the default one, and an edit of its title is no move', async () => {
  const { ada, ben, meet } = await apart()
  await ada.move('c', { column: 'done' })
  for (const [id, to] of [
    ['x', { index: 0 }],
    ['y', {}],
    ['z', { before: 'deleted' }]
  ] as const)
    await ada.add(id, to)
  expect(await meet()).toBe('xabyz|c')
  expect(ben.entries().at(-1)?.value.place.column).toBe('open')
  for (const { cards } of [ada, ben]) (cards.peer as Peer).cutNetwork(true)
  await ben.move('x', { column: 'done' })
  await ada.cards.update('x', card => card && { ...card, title: 'Tea' })
  expect(await meet()).toBe('abyz|cx')
})

test('cards of an older app, which wrote no place or another one, show in the default column and can be moved', async () => {
  const { cluster, ada } = await twoUsers()
  const { server } = cluster
  await server
    .collection('cards', { of: record({ title: text() }) })
    .in('old')
    .put('b', { title: 'b' })
  await server
    .collection('cards', { of: record({ place: register(0) }) })
    .in('old')
    .put('a', { place: 17 })
  const board = await boardOf(ada, 'old')
  await board.add('c')
  await board.move('c', { before: 'b' })
  expect(board.shown()).toBe('acb|')
})

test(
  'whatever two people add and move, every card shows once, at a place that one of them chose',
  long,
  async () => {
    const users = await twoUsers()
    const step = fc.record({
      id: fc.constantFrom('a', 'b', 'c', 'd', 'e'),
      column: fc.constantFrom('open', 'done'),
      index: fc.nat(3)
    })
    const steps = fc.array(step, { maxLength: 6 })
    let boards = 0
    await fc.assert(
      fc.property(steps, steps, async (adaSteps, benSteps) => {
        const plans = [adaSteps, benSteps]
        const { ada, ben, meet } = await apart(users, `board ${boards++}`)
        for (const [user, board] of [ada, ben].entries())
          for (const { id, ...to } of plans[user] ?? [])
            await (board.shown().includes(id) ? board.move(id, to) : board.add(id, to))
        const chosen = [...ada.entries(), ...ben.entries()]
        const shown = await meet()
        expect(shown.split('').sort()).toEqual(
          [...new Set([...chosen.map(({ id }) => id), '|'])].sort()
        )
        for (const entry of ada.entries()) expect(chosen).toContainEqual(entry)
      }),
      { numRuns: 20 }
    )
  }
)
