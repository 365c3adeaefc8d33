/** Counters that are deleted and put back, or moved, while somebody else edits their entry. */
import { describe, expect, test } from 'vitest'
import { movingMsMax } from '../../../../src/dynamo/core/limits.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import {
  counter,
  encrypted,
  flag,
  map,
  number,
  record,
  text,
  type Peer,
  type ValueOf
} from '../../../../src/entry/public.ts'
import { ada, addTab, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'
import { sample } from '../../../setup/sample.ts'

const card = record({ title: text(), done: flag(), amount: counter() })
const milk = { title: 'Milk', done: false, amount: 3 }
const keys = [{ id: 'key', key: new Uint8Array(32).fill(7) }]

type Act = (peer: Peer) => Promise<unknown>

/** Three devices that know what `fill` has written. */
async function devices(fill: Act, read: Act) {
  const cluster = await clusterOf(1)
  const tabs = [await addTab(cluster, 1), await addTab(cluster, 2), await addTab(cluster, 3)]
  await cluster.ask(ada, fill)
  for (const tab of tabs) await cluster.ask(tab, read)
  const at = (index: number) => tabs[index] ?? expect.unreachable()
  const act = async (index: number, step: Act) => {
    await cluster.ask(at(index), step)
    await cluster.run(1000)
  }
  const end = async <Result>(last: (peer: Peer) => Promise<Result>) => {
    cluster.heal()
    await cluster.run(60_000)
    return cluster.ask(ada, last)
  }
  return { cluster, at, act, end }
}

describe.each([
  { kind: 'plain', of: card },
  { kind: 'encrypted', of: encrypted(card, keys) }
])('while Ben is offline, ticks a $kind "3 milk" off and adds one,', ({ of }) => {
  const today = (peer: Peer) => peer.collection('cards', { of }).in('today')
  const later = (peer: Peer) => peer.collection('cards', { of }).in('later')
  const move = (from: typeof today, to: typeof today, amount: number) => (peer: Peer) =>
    peer.batch(batch => {
      batch.put(to(peer), 'milk', { ...milk, amount })
      batch.delete(from(peer), 'milk')
    })
  async function story() {
    const users = await devices(
      peer => today(peer).put('milk', milk),
      peer => today(peer).entries()
    )
    await cutOff(users.cluster, users.at(2))
    await users.act(2, peer =>
      today(peer).update('milk', old => old && { ...old, done: true, amount: old.amount + 1 })
    )
    const amount = async () => (await users.end(peer => today(peer).get('milk'))).value?.amount
    return { ...users, amount }
  }

  test.each<[string, Act]>([
    [
      'a delete and a put',
      async peer => {
        await today(peer).delete('milk')
        await today(peer).put('milk', milk)
      }
    ],
    [
      'a delete and a put that nobody awaits',
      peer => Promise.all([today(peer).delete('milk'), today(peer).put('milk', milk)])
    ],
    [
      'a delete and a put on the screen',
      async peer => {
        await new Promise(resolve =>
          today(peer)
            .live()
            .subscribe(({ from }) => from === 'owners' && resolve(from))
        )
        await Promise.all([today(peer).delete('milk'), today(peer).put('milk', milk)])
      }
    ],
    [
      'a delete and an update',
      async peer => {
        await today(peer).delete('milk')
        await today(peer).update('milk', now => now ?? milk)
      }
    ],
    [
      'a clear and a batch',
      async peer => {
        await today(peer).clear()
        await peer.batch(batch => batch.put(today(peer), 'milk', milk))
      }
    ],
    [
      'a clear and an update',
      async peer => {
        await today(peer).clear()
        await today(peer).update('milk', now => now ?? milk)
      }
    ],
    [
      'a move away and back by single calls',
      async peer => {
        await later(peer).put('milk', milk)
        await today(peer).delete('milk')
        await today(peer).put('milk', milk)
        await later(peer).delete('milk')
      }
    ]
  ])('%s leave 4', async (_, undo) => {
    const { act, amount } = await story()
    await act(0, undo)
    expect(await amount()).toBe(4)
  })

  test('a delete and a put in one batch are a reset, which takes his tick back', async () => {
    const { act, end } = await story()
    await act(0, peer =>
      peer.batch(batch => {
        batch.delete(today(peer), 'milk')
        batch.put(today(peer), 'milk', milk)
      })
    )
    expect((await end(peer => today(peer).get('milk'))).value).toEqual({ ...milk, amount: 4 })
  })

  test('a move away, two less, and a move back by another device leave 2', async () => {
    const { act, amount } = await story()
    await act(0, move(today, later, 3))
    await act(0, peer => later(peer).update('milk', old => old && { ...old, amount: 1 }))
    await act(1, move(later, today, 1))
    expect(await amount()).toBe(2)
  })

  test.each([5, 2])('a delete and a put of %i leave one more', async put => {
    const { act, amount } = await story()
    await act(0, peer => today(peer).delete('milk'))
    await act(0, peer => today(peer).put('milk', { ...milk, amount: put }))
    expect(await amount()).toBe(put + 1)
  })

  test.each<[string, number, Act]>([
    ['puts it back', 4, peer => today(peer).put('milk', milk)],
    ['puts 2 back', 3, peer => today(peer).put('milk', { ...milk, amount: 2 })],
    ['updates it back', 4, peer => today(peer).update('milk', now => now ?? milk)]
  ])('a delete, and another device that %s, leave %i', async (_, left, undo) => {
    const { act, amount } = await story()
    await act(0, peer => today(peer).delete('milk'))
    await act(1, undo)
    expect(await amount()).toBe(left)
  })

  test.each([0, 1])('a move to the trash, a reload and a restore by %i leave 4', async device => {
    const trash = (peer: Peer) =>
      peer.collection('trash', { of: record({ card, deletedBy: text() }) })
    const { cluster, at, act, amount } = await story()
    await act(0, async peer => {
      await trash(peer).put('milk', { card: milk, deletedBy: 'Ada' })
      await today(peer).delete('milk')
    })
    await cluster.restart(at(device))
    await act(device, async peer => {
      for (const { id, value } of (await trash(peer).entries()).entries) {
        await today(peer).put(id, value.card)
        await trash(peer).delete(id)
      }
    })
    expect(await amount()).toBe(4)
  })

  test('a move that changes the count to 2, and a move back by another device, leave 3', async () => {
    const { act, amount } = await story()
    await act(0, move(today, later, 2))
    await act(1, move(later, today, 2))
    expect(await amount()).toBe(3)
  })
})

describe('a card in the maps of a board', () => {
  const of = record({ open: map(card), done: map(card) })
  const boards = (peer: Peer) => peer.collection('boards', { of })
  const [open, done] = [
    { open: { milk }, done: {} },
    { open: {}, done: { milk } }
  ]
  const set = (board: ValueOf<typeof of>) => (peer: Peer) =>
    boards(peer).update('board', () => board)
  const read = (peer: Peer) => boards(peer).get('board')

  test.each([0, 1])('counts once if it is moved away, and back by %i', async device => {
    const { cluster, at, act, end } = await devices(set(open), read)
    await cutOff(cluster, at(2))
    await act(2, set({ ...open, open: { milk: { ...milk, amount: 4 } } }))
    await act(0, set(done))
    await cluster.restart(at(device))
    await act(device, set(open))
    expect((await end(read)).value?.open['milk']?.amount).toBe(4)
  })

  test('counts once if two devices make the same move', async () => {
    const { cluster, at, act, end } = await devices(set(open), read)
    await cutOff(cluster, at(2))
    for (const device of [0, 2]) await act(device, set(done))
    expect((await end(read)).value).toEqual(done)
  })

  test('counts once if two devices that saw it leave make the same move back', async () => {
    const { cluster, at, act, end } = await devices(set(open), read)
    await act(0, set(done))
    await act(2, read)
    await cutOff(cluster, at(2))
    for (const device of [0, 2]) await act(device, set(open))
    expect((await end(read)).value).toEqual(open)
  })

  test('adds up with what its first writer counts meanwhile where it is moved to', async () => {
    const { cluster, at, act, end } = await devices(set({ open: {}, done: {} }), read)
    await act(2, set(open))
    await cutOff(cluster, at(2))
    await act(0, set(done))
    await act(2, set({ ...open, done: { milk: { ...milk, amount: 1 } } }))
    expect((await end(read)).value?.done['milk']?.amount).toBe(4)
  })
})

test('a key of a map that is put back counts once beside a concurrent edit of it', async () => {
  const carts = (peer: Peer) => peer.collection('carts', { of: map(card) })
  const { cluster, at, act, end } = await devices(
    peer => carts(peer).put('cart', { milk }),
    peer => carts(peer).get('cart')
  )
  await cutOff(cluster, at(1))
  await act(1, peer => carts(peer).update('cart', () => ({ milk: { ...milk, amount: 4 } })))
  await act(0, peer => carts(peer).update('cart', () => ({})))
  await act(0, peer => carts(peer).update('cart', () => ({ milk })))
  expect((await end(peer => carts(peer).get('cart'))).value?.['milk']?.amount).toBe(4)
})

test('so does the only key of a map that is a field of a record', async () => {
  const of = record({ shop: text(), items: map(card) })
  const carts = (peer: Peer) => peer.collection('carts', { of })
  const withItems = (items: Record<string, typeof milk>) => (peer: Peer) =>
    carts(peer).update('cart', () => ({ shop: 'Corner', items }))
  const { cluster, at, act, end } = await devices(withItems({ milk }), peer =>
    carts(peer).get('cart')
  )
  await cutOff(cluster, at(1))
  await act(1, withItems({ milk: { ...milk, amount: 4 } }))
  await act(0, withItems({}))
  await act(0, withItems({ milk }))
  expect((await end(peer => carts(peer).get('cart'))).value?.items['milk']?.amount).toBe(4)
})

test('a count that an upgrade has made of a number is put back too', async () => {
  const first = (peer: Peer) => peer.collection('stock', { of: record({ old: number() }) })
  const second = (peer: Peer) =>
    peer.collection('stock', {
      of: record({ old: number(), amount: counter() }),
      version: 2,
      upgrade: item => ({ ...item, amount: item.old })
    })
  const { cluster, at, act, end } = await devices(
    peer => first(peer).put('milk', { old: 3 }),
    peer => second(peer).get('milk')
  )
  await cutOff(cluster, at(1))
  await act(1, peer => second(peer).update('milk', () => ({ old: 3, amount: 4 })))
  await act(0, peer => second(peer).delete('milk'))
  await act(0, peer => second(peer).put('milk', { old: 3, amount: 3 }))
  expect((await end(peer => second(peer).get('milk'))).value?.amount).toBe(4)
})

test.each<[string, number, (peer: Peer) => Promise<unknown>]>([
  ['put it back', 3, peer => likes(peer).put('post', 3)],
  ['put 0', 0, peer => likes(peer).put('post', 0)],
  ['put 1', 2, peer => likes(peer).put('post', 1)],
  ['add 3', 6, peer => likes(peer).update('post', (count = 0) => count + 3)],
  ['add 5', 10, peer => likes(peer).update('post', (count = 0) => count + 5)]
])('two devices that each delete a count of 3 and then %s leave %i', async (_, left, again) => {
  const { cluster, at, act, end } = await devices(
    peer => likes(peer).put('post', 3),
    peer => likes(peer).get('post')
  )
  cluster.partition([ada, at(2)], [at(0)], [at(1)])
  await cluster.run(20_000)
  for (const device of [0, 1]) {
    await act(device, peer => likes(peer).delete('post'))
    await act(device, again)
  }
  expect((await end(peer => likes(peer).get('post'))).value).toBe(left)
})

test('two devices that have each reset a count of 1 before, and now add 1 at once, leave 2', async () => {
  const { cluster, at, act, end } = await devices(
    peer => likes(peer).put('post', 1),
    peer => likes(peer).get('post')
  )
  const like: Act = peer => likes(peer).update('post', (count = 0) => count + 1)
  await act(0, peer => likes(peer).delete('post'))
  await act(0, like)
  await act(1, peer => likes(peer).delete('post'))
  await act(0, peer => likes(peer).get('post'))
  cluster.partition([ada, at(2)], [at(0)], [at(1)])
  await cluster.run(20_000)
  for (const device of [0, 1]) await act(device, like)
  expect((await end(peer => likes(peer).get('post'))).value).toBe(2)
})

describe('two offline devices that have read "3 milk" in last week\'s list', () => {
  const week = (peer: Peer, number: number) =>
    peer.collection('cards', { of: card }).in(`${number}`)
  const add: Act = peer => week(peer, 2).put('milk', milk)
  const remove: Act = peer => week(peer, 1).delete('milk')
  const clear: Act = peer => week(peer, 1).clear()
  const read: Act = peer => Promise.all([week(peer, 1).entries(), week(peer, 2).entries()])

  test.each<[string, number, readonly Act[], readonly Act[]]>([
    ['each add as much to this week', 6, [add], [add]],
    ['add and move', 6, [add], [add, remove]],
    ['each put it there and delete it', 3, [add, remove], [add, remove]],
    ['move it in either order', 3, [remove, add], [add, remove]],
    ['each put it there and clear the list', 3, [add, clear], [add, clear]]
  ])('and %s leave %i', async (_, left, ...steps) => {
    const { cluster, at, act, end } = await devices(peer => week(peer, 1).put('milk', milk), read)
    cluster.partition([ada, at(2)], [at(0)], [at(1)])
    await cluster.run(20_000)
    for (const [device, own] of steps.entries()) for (const step of own) await act(device, step)
    expect((await end(peer => week(peer, 2).get('milk'))).value?.amount).toBe(left)
  })

  test.each([
    { who: 'a third has', device: 2, pauseMs: 1000 },
    { who: 'one of them has long ago', device: 0, pauseMs: movingMsMax }
  ])('which $who deleted, and each add 3 there, leave 6', async ({ device, pauseMs }) => {
    const { cluster, at, act, end } = await devices(peer => week(peer, 1).put('milk', milk), read)
    await act(device, remove)
    await cluster.run(pauseMs)
    for (const each of [0, 1]) await act(each, read)
    cluster.partition([ada, at(2)], [at(0)], [at(1)])
    await cluster.run(20_000)
    for (const each of [0, 1]) await act(each, peer => week(peer, 1).put('milk', milk))
    expect((await end(peer => week(peer, 1).get('milk'))).value?.amount).toBe(6)
  })
})

describe('two offline devices each delete a value, and put one with an equal count,', () => {
  const bill = record({ guest: text(), beers: counter(), shares: map(counter()) })
  const cara = { guest: 'Cara', beers: 2, shares: { ben: 2 } }
  const bills = (peer: Peer, day = 'monday') => peer.collection('bills', { of: bill }).in(day)
  const remove: Act = peer => Promise.all(['7', '9'].map(id => bills(peer).delete(id)))
  async function offline(steps: readonly Act[]) {
    const { cluster, at, act, end } = await devices(
      peer =>
        Promise.all([
          bills(peer).put('7', cara),
          bills(peer).put('9', { ...cara, guest: 'Eve' }),
          likes(peer).put('7', 2)
        ]),
      peer =>
        Promise.all([bills(peer).entries(), bills(peer, 'friday').entries(), likes(peer).entries()])
    )
    cluster.partition([ada, at(2)], [at(0)], [at(1)])
    await cluster.run(20_000)
    for (const device of [0, 1]) for (const step of steps) await act(device, step)
    return end
  }

  test.each([
    ['Dan', 'monday', '7', 'delete', 4],
    ['Dan', 'friday', '7', 'delete', 4],
    ['Dan', 'friday', '7', 'put', 4],
    ['Cara', 'monday', '8', 'delete', 4],
    ['Cara', 'friday', '7', 'delete', 2],
    ['Cara', 'friday', '7', 'put', 2]
  ])('so %s on %s at table %s, with the %s first, has %i', async (guest, day, id, first, sum) => {
    const put: Act = peer => bills(peer, day).put(id, { ...cara, guest })
    const end = await offline(first === 'put' ? [put, remove] : [remove, put])
    const { value } = await end(peer => bills(peer, day).get(id))
    expect(value).toEqual({ guest, beers: sum, shares: { ben: sum } })
  })

  test('so a batch that moves and then changes it counts once', async () => {
    const end = await offline([
      peer =>
        peer.batch(batch => {
          batch.delete(bills(peer), '7')
          batch.put(bills(peer, 'friday'), '7', cara)
          batch.update(bills(peer, 'friday'), '7', old => old && { ...old, guest: 'Dan' })
        })
    ])
    expect((await end(peer => bills(peer, 'friday').get('7'))).value).toEqual({
      ...cara,
      guest: 'Dan'
    })
  })

  test('so a trash that adds a field counts once', async () => {
    const of = record({ guest: text(), beers: counter(), shares: map(counter()), by: text() })
    const trash = (peer: Peer) => peer.collection('trash', { of })
    const end = await offline([remove, peer => trash(peer).put('7', { ...cara, by: 'Ada' })])
    expect((await end(peer => trash(peer).get('7'))).value).toMatchObject(cara)
  })

  test('so views do not become the deleted likes', async () => {
    const views = (peer: Peer) => peer.collection('views', { of: counter() })
    const end = await offline([peer => likes(peer).delete('7'), peer => views(peer).put('7', 2)])
    expect((await end(peer => views(peer).get('7'))).value).toBe(4)
  })
})

function likes(peer: Peer) {
  return peer.collection('likes', { of: counter() })
}

type Card = ValueOf<typeof card>

/** Two places for one card. */
interface Board {
  /** What each place has. `null` if the device does not know. */
  read(peer: Peer): Promise<readonly (Card | undefined | null)[]>
  update(peer: Peer, at: number, change: (old: Card) => Card): Promise<unknown>
  remove(peer: Peer, at: number): Promise<unknown>
  put(peer: Peer, at: number, value: Card): Promise<unknown>
  /** In one call. */
  move(peer: Peer, from: number, value: Card): Promise<unknown>
}

const listOf = (peer: Peer, at: number) => peer.collection('cards', { of: card }).in(`list ${at}`)

const twoLists: Board = {
  read: peer =>
    Promise.all(
      [0, 1].map(at =>
        listOf(peer, at)
          .entries()
          .then(
            ({ entries }) => entries[0]?.value,
            (error: unknown) => {
              expect(error).toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })
              return null
            }
          )
      )
    ),
  update: (peer, at, change) => listOf(peer, at).update('milk', old => old && change(old)),
  remove: (peer, at) => listOf(peer, at).delete('milk'),
  put: (peer, at, value) => listOf(peer, at).put('milk', value),
  move: (peer, from, value) =>
    peer.batch(batch => {
      batch.put(listOf(peer, 1 - from), 'milk', value)
      batch.delete(listOf(peer, from), 'milk')
    })
}

const boardsOf = (peer: Peer) => peer.collection('boards', { of: map(map(card)) })

const twoMaps: Board = {
  read: peer =>
    boardsOf(peer)
      .get('board')
      .then(
        ({ value }) => [0, 1].map(at => value?.[at]?.['milk']),
        (error: unknown) => {
          expect(error).toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })
          return [null, null]
        }
      ),
  update: (peer, at, change) =>
    boardsOf(peer).update('board', old => ({
      ...old,
      [at]: { milk: change(old?.[at]?.['milk'] ?? expect.unreachable()) }
    })),
  remove: (peer, at) => boardsOf(peer).update('board', old => ({ ...old, [at]: {} })),
  put: async (peer, at, value) => {
    const { value: old } = await boardsOf(peer).get('board')
    await boardsOf(peer).put('board', { ...old, [at]: { milk: value } })
  },
  move: (peer, from, value) =>
    boardsOf(peer).update('board', () => ({ [from]: {}, [1 - from]: { milk: value } }))
}

describe.each([
  { kind: 'lists', board: twoLists },
  { kind: 'maps', board: twoMaps }
])('a card in two $kind', ({ board }) => {
  test.each(Array.from({ length: sample(40) }, (_, seed) => seed + 1))(
    'has each increment once in the random history %i of undos, moves, reloads and cuts',
    async seed => {
      const random = prng(seed)
      const { cluster, at, act, end } = await devices(
        peer => board.put(peer, 0, { ...milk, amount: 1 }),
        peer => board.read(peer)
      )
      // Each increment has a digit of its own in base 4, which says how often it has counted.
      let increments = 1
      const mustCountOnce = (cards: readonly (Card | undefined | null)[]): void => {
        for (const each of cards) expect((each?.amount ?? 0).toString(4)).toMatch(/^[01]+$/)
      }
      for (let step = 0; step < 15; step++) {
        const [device, kind] = [random.below(3), random.below(8)]
        if (kind === 5)
          cluster.partition(
            [at(device)],
            cluster.peers.filter(p => p !== at(device))
          )
        if (kind === 6) cluster.heal()
        if (kind === 7) await cluster.restart(at(device))
        await act(device, async peer => {
          const cards = await board.read(peer)
          mustCountOnce(cards)
          const from = cards.findIndex(Boolean)
          const value = cards[from]
          if (!value) return
          if (kind < 2) {
            const more = 4 ** increments++
            await board.update(peer, from, old => ({ ...old, amount: old.amount + more }))
          }
          if (kind === 2) {
            await board.remove(peer, from)
            await board.put(peer, from, value)
          }
          // A put over another card would set that one's count.
          if (cards[1 - from] !== undefined) return
          if (kind === 3) await board.move(peer, from, value)
          if (kind === 4) {
            await board.put(peer, 1 - from, value)
            await board.remove(peer, from)
          }
        })
      }
      const last = await end(peer => board.read(peer))
      mustCountOnce(last)
      const inEither = last.reduce((all, each) => all | (each?.amount ?? 0), 0)
      expect(inEither.toString(4)).toBe('1'.repeat(increments))
    }
  )
})
