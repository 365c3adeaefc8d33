/**
 * Stories of a phone and a server in which a merge could give a value that nobody meant.
 * `test/unit/store/crdt/` has random ones.
 */
import { expect, test } from 'vitest'
import {
  counter,
  encrypted,
  map,
  number,
  record,
  set,
  text,
  type Peer
} from '../../../../src/entry/public.ts'
import { formatKey } from '../../../../src/dynamo/protocol/machine/meta-rows.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { ada, addTab, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'

async function start() {
  const cluster = await clusterOf(1)
  const phone = await addTab(cluster, 1)
  const heal = async (): Promise<void> => {
    cluster.heal()
    await cluster.run(30_000)
  }
  return { cluster, phone, heal }
}

test('two devices upgrade an entry from different values, and its count is that of the later one', async () => {
  const { cluster, phone, heal } = await start()
  const fields = { title: text(), amount: number() }
  const older = (peer: Peer) => peer.collection('items', { of: record(fields) })
  const newer = (peer: Peer) =>
    peer.collection('items', {
      of: record({ ...fields, count: counter() }),
      version: 2,
      upgrade: item => ({ ...item, count: item.amount })
    })
  await cluster.ask(phone, peer => older(peer).put('screws', { title: 'Screws', amount: 10 }))
  await cutOff(cluster, phone)
  await cluster.ask(ada, peer =>
    older(peer).update('screws', item => item && { ...item, amount: 12 })
  )
  for (const at of [ada, phone])
    await cluster.ask(at, peer =>
      newer(peer).update('screws', item => item && { ...item, title: at })
    )
  await heal()
  expect((await cluster.ask(ada, peer => newer(peer).get('screws'))).value).toEqual({
    title: phone,
    amount: 12,
    count: 12
  })
})

test('a count that is lowered beside the removal of its key is what its writer saw', async () => {
  const { cluster, phone, heal } = await start()
  const carts = (peer: Peer) => peer.collection('carts', { of: map(counter()) })
  await cluster.ask(ada, peer => carts(peer).put('ours', { eggs: 6, milk: 1 }))
  await cluster.ask(phone, peer => carts(peer).update('ours', cart => ({ ...cart, eggs: 4 })))
  await cutOff(cluster, phone)
  await cluster.ask(phone, peer => carts(peer).update('ours', cart => ({ ...cart, eggs: 3 })))
  await cluster.ask(ada, peer => carts(peer).update('ours', () => ({ milk: 1 })))
  await heal()
  expect((await cluster.ask(ada, peer => carts(peer).get('ours'))).value).toEqual({
    eggs: 3,
    milk: 1
  })
})

test.each([
  ['put', '1111'],
  ['update', '2222']
])('a later %s with the code that the phone last saw leaves %s', async (call, code) => {
  const { cluster, phone, heal } = await start()
  const doors = (peer: Peer) => peer.collection('doors', { of: record({ code: text() }) })
  await cluster.ask(phone, peer => doors(peer).put('front', { code: '1111' }))
  await cutOff(cluster, phone)
  await cluster.ask(ada, peer => doors(peer).put('front', { code: '2222' }))
  await cluster.run(1000)
  await cluster.ask(phone, peer =>
    call === 'put'
      ? doors(peer).put('front', { code: '1111' })
      : doors(peer).update('front', () => ({ code: '1111' }))
  )
  await heal()
  expect((await cluster.ask(ada, peer => doors(peer).get('front'))).value).toEqual({ code })
})

test.each([
  { what: 'changes nothing', wins: false },
  { what: 'changes nothing that is on the screen', isShown: true, wins: false },
  { what: 'changes nothing under its key', keys: [['first'], ['first']], wins: false },
  {
    what: 'would only move the entry to a new key',
    keys: [['first'], ['second', 'first']],
    wins: false
  },
  { what: 'adds an element again', more: ['tea'], wins: true },
  { what: 'changes only the expiry', options: { expiresAt: 9e12 }, wins: true }
])(
  'an update that $what wins over a concurrent delete: $wins',
  async ({ isShown, keys, more = [], options, wins }) => {
    const { cluster, phone, heal } = await start()
    const of = record({ title: text(), tags: set() })
    const keyOf = (id: string) => ({ id, key: new Uint8Array(32).fill(id.length) })
    const notes = (peer: Peer, ids = keys?.[1]) =>
      peer.collection('notes', { of: ids === undefined ? of : encrypted(of, ids.map(keyOf)) })
    const note = { title: 'Tea', tags: ['tea'] }
    const { dot } = await cluster.ask(ada, peer => notes(peer, keys?.[0]).put('one', note))
    await cluster.ask(phone, async peer =>
      isShown === true ? notes(peer).watch()[Symbol.asyncIterator]().next() : notes(peer).get('one')
    )
    await cutOff(cluster, phone)
    await cluster.ask(ada, peer => notes(peer).delete('one'))
    const result = await cluster.ask(phone, peer =>
      notes(peer).update(
        'one',
        (old = note) => ({ tags: [...old.tags, ...more], title: old.title }),
        options
      )
    )
    expect(result.dot === dot).toBe(!wins)
    await heal()
    expect((await cluster.ask(ada, peer => notes(peer).get('one'))).value).toEqual(
      wins ? note : undefined
    )
  }
)

test('a write that does not fit says what is wrong with it', async () => {
  const cluster = await clusterOf(1)
  await cluster.ask(ada, async peer => {
    const items = peer.collection('items', { of: record({ title: text(), count: counter() }) })
    const item = { title: 'Tea', count: 1 }
    await expect(items.put('a', { ...item, tilte: '' } as never)).rejects.toThrow(
      'got one with "tilte"'
    )
    await expect(items.put('a', { ...item, count: 0.5 })).rejects.toThrow(
      'expected an integer, got 0.5'
    )
    await expect(items.put('a', item, { expiresAt: 1_800_000_000 })).rejects.toThrow('put options')
    await expect(items.update('a', (async () => item) as never)).rejects.toThrow(
      'must not be async'
    )
  })
})

test.each(['phone', 'server'])(
  'every count and element survives a %s that is restored from a backup, and edits alone',
  async which => {
    const cluster = await clusterOf(which === 'server' ? 2 : 1)
    const restored = which === 'server' ? (cluster.peers[1] ?? ada) : await addTab(cluster, 1)
    const birds = (peer: Peer) =>
      peer.collection('birds', { of: record({ seen: counter(), places: set() }) })
    const see = (place: string, options?: { r: 1; w: 1 }) =>
      cluster.ask(restored, peer =>
        birds(peer).update(
          'heron',
          (bird = { seen: 0, places: [] }) => ({
            seen: bird.seen + 1,
            places: [...bird.places, place]
          }),
          options
        )
      )
    const { storage } = cluster.peer(restored)
    await see('pond')
    await cluster.run(1000)
    await cluster.stop(restored)
    const backup = storage.snapshot()
    cluster.start(restored)
    await cluster.settle()
    for (const place of ['river', 'lake', 'field']) await see(place)
    await cluster.stop(restored)
    storage.restore(backup)
    await cutOff(cluster, restored)
    await cluster.run(700_000)
    cluster.start(restored)
    await cluster.run(6000)
    await see('marsh', which === 'server' ? { r: 1, w: 1 } : undefined)
    cluster.heal()
    await cluster.run(60_000)
    const { value } = await cluster.ask(ada, peer => birds(peer).get('heron'))
    expect(value).toEqual({ seen: 5, places: ['field', 'lake', 'marsh', 'pond', 'river'] })
  }
)

test('the rows in which commit 817c4ac kept its last edits go at the first start, and edits make no new ones', async () => {
  const cluster = await clusterOf(1)
  const { storage } = cluster.peer(ada)
  await cluster.stop(ada)
  storage.tamper({ type: 'delete', key: formatKey })
  for (let row = 0; row < 1500; row++)
    storage.tamper({ type: 'put', key: Buffer.from(`alikes ${row}`), value: Uint8Array.of(1) })
  cluster.start(ada)
  await cluster.settle()
  await cluster.ask(ada, peer => peer.collection('likes', { of: counter() }).put('post', 1))
  expect(storage.rows(prefixes.edit)).toEqual([])
})
