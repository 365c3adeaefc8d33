/** Counters that are deleted and put back, or moved, while somebody else edits their entry. */
import { describe, expect, test } from 'vitest'
import { prng } from '../../../src/core/prng.ts'
import {
  counter,
  encrypted,
  flag,
  map,
  number,
  record,
  text,
  type Peer
} from '../../../src/entry/public.ts'
import { ada, addTab, clusterOf, cutOff } from '../../setup/cast.ts'
import { sample } from '../../setup/sample.ts'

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

  test('a move away, two less, and a move back by another device leave 2', async () => {
    const { act, amount } = await story()
    await act(0, move(today, later, 3))
    await act(0, peer => later(peer).update('milk', old => old && { ...old, amount: 1 }))
    await act(1, move(later, today, 1))
    expect(await amount()).toBe(2)
  })

  test('a delete and a put of 5 leave 6', async () => {
    const { act, amount } = await story()
    await act(0, peer => today(peer).delete('milk'))
    await act(0, peer => today(peer).put('milk', { ...milk, amount: 5 }))
    expect(await amount()).toBe(6)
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

function likes(peer: Peer) {
  return peer.collection('likes', { of: counter() })
}

test.each(Array.from({ length: sample(40) }, (_, seed) => seed + 1))(
  'in the random history %i of undos, moves, ticks and cuts, the amount stays 3',
  async seed => {
    const random = prng(seed)
    const listOf = (peer: Peer, index: number) =>
      peer.collection('cards', { of: card }).in(`list ${index}`)
    // A browser that is cut off may not know that the other list is empty.
    const read = (peer: Peer, index: number) =>
      listOf(peer, index)
        .entries()
        .catch((error: unknown) => {
          expect(error).toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })
          return { entries: [] }
        })
    const both = (peer: Peer) => Promise.all([read(peer, 0), read(peer, 1)])
    const { cluster, at, act, end } = await devices(peer => listOf(peer, 0).put('milk', milk), both)
    const amounts = new Set<number>()
    for (let step = 0; step < 15; step++) {
      const [device, kind] = [random.below(3), random.below(5)]
      if (kind === 3)
        cluster.partition(
          [at(device)],
          cluster.peers.filter(p => p !== at(device))
        )
      if (kind === 4) cluster.heal()
      await act(device, async peer => {
        const lists = await both(peer)
        const from = lists.findIndex(({ entries }) => entries.length > 0)
        const value = lists[from]?.entries[0]?.value
        if (value === undefined) return
        amounts.add(value.amount)
        const list = listOf(peer, from)
        if (kind === 0) await list.update('milk', old => old && { ...old, done: !old.done })
        if (kind === 1 && (await list.delete('milk')).existed) await list.put('milk', value)
        if (kind === 2)
          await peer.batch(batch => {
            batch.put(listOf(peer, 1 - from), 'milk', value)
            batch.delete(list, 'milk')
          })
      })
    }
    for (const { entries } of await end(both))
      for (const { value } of entries) amounts.add(value.amount)
    expect([...amounts]).toEqual([3])
  }
)
