/** Collections, presence and sync state as applications use them, in a simulated cluster. */
import { describe, expect, test } from 'vitest'
import { Doc } from 'yjs'
import { z } from 'zod'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import {
  counter,
  flag,
  json,
  map,
  record,
  register,
  set,
  text,
  type Peer,
  type StoreError
} from '../../../../src/entry/public.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { decodeStore } from '../../../../src/store/crdt/dot-store.ts'
import { ada, addTab, ben, clusterOf, cutOff, cyd } from '../../../setup/dynamo/cast.ts'
import { syncSimulated } from '../../integrations/open-doc.ts'

const fields = { title: text(), done: flag() }
const items = (peer: Peer) => peer.collection('items', { of: record(fields) })
const likes = (peer: Peer) => peer.collection('likes', { of: counter() })
const milk = { title: 'milk', done: false }
const plusOne = (count = 0): number => count + 1
const likesAt = async (cluster: Cluster, at: PeerId) =>
  (await cluster.ask(at, peer => likes(peer).get('post'))).value

async function onOnePeer(use: (peer: Peer) => Promise<void>): Promise<void> {
  await (await clusterOf(1)).ask(ada, peer => use(peer).then(() => true))
}

async function heal(cluster: Cluster): Promise<void> {
  cluster.heal()
  await cluster.run(30_000)
}

describe('a collection', () => {
  test('is shown in order by a peer that stores none of it, beside a value that cannot be read', async () => {
    const cluster = await clusterOf(4)
    const list = await cluster.ask(await addTab(cluster, 0), async peer => items(peer).live())
    const known: boolean[] = []
    list.subscribe(({ isKnown }) => known.push(isKnown))
    await cluster.ask(ada, peer =>
      Promise.all([
        items(peer).put('c', milk),
        items(peer).in('other').put('x', milk),
        peer.put(['items', 'b'], null, 'junk')
      ])
    )
    await cluster.run(2000)
    const [unchanged] = list.snapshot().entries
    await cluster.ask(ben, peer => items(peer).put('a', milk))
    await cluster.run(2000)
    expect(known.slice(0, 2)).toEqual([false, true])
    expect(list.snapshot()).toMatchObject({
      entries: [{ id: 'a', value: milk }, { id: 'c' }],
      unreadable: [{ id: 'b' }]
    })
    expect(list.snapshot().entries[1]).toBe(unchanged)
  })

  test('lists more entries than a page has, in both directions', () =>
    onOnePeer(async peer => {
      const ids = Array.from({ length: 510 }, (_, index) => String(1000 + index))
      await Promise.all(ids.map(id => items(peer).put(id, milk)))
      expect(await items(peer).keys()).toEqual(ids)
      expect(await items(peer).keys({ reverse: true })).toEqual(ids.toReversed())
      expect(await items(peer).keys({ limit: 1 })).toEqual(['1000'])
    }))

  test('writes nothing for "leave it", for a wrong value, or over a sibling that it cannot read', () =>
    onOnePeer(async peer => {
      const { dot } = await items(peer).put('a', milk)
      expect(await items(peer).update('a', () => undefined)).toBeUndefined()
      for (const wrong of [{ title: 1, done: true }, { title: '' }, { ...milk, extra: 1 }, null])
        await expect(items(peer).put('a', wrong as never)).rejects.toMatchObject({
          code: 'ERR_VALUE_TYPE'
        })
      await peer.put(['items', 'a'], null, 'junk')
      await expect(items(peer).update('a', () => milk)).rejects.toMatchObject({
        code: 'ERR_VALUE_MALFORMED'
      })
      expect(await items(peer).get('a')).toMatchObject({
        value: milk,
        error: { code: 'ERR_VALUE_MALFORMED' }
      })
      expect((await peer.get(['items', 'a'])).siblings).toMatchObject([{ dot }, { text: 'junk' }])
    }))

  test('takes a new entry offline, and an edit wins over a concurrent delete', async () => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 1)
    await cluster.ask(tab, peer => items(peer).put('a', milk))
    await cutOff(cluster, tab)
    await cluster.ask(tab, peer =>
      Promise.all([
        items(peer).update('a', item => item && { ...item, done: true }),
        items(peer).put('b', milk)
      ])
    )
    await cluster.ask(ada, peer => items(peer).delete('a'))
    await heal(cluster)
    expect((await cluster.ask(ben, peer => items(peer).entries())).entries).toEqual([
      { id: 'a', value: { ...milk, done: true } },
      { id: 'b', value: milk }
    ])
  })

  test('of an old client keeps the fields, values and version of a new one', () =>
    onOnePeer(async peer => {
      const old = peer.collection('items', {
        of: record({ ...fields, unit: register<string>('kg', z.enum(['kg'])) })
      })
      const next = peer.collection('items', {
        of: record({ ...fields, unit: text(), tags: set() }),
        schema: z.object({ title: z.string().min(1) }),
        version: 2,
        upgrade: item => ({ ...item, tags: ['old'] })
      })
      await old.put('a', { ...milk, unit: 'kg' })
      await next.update('a', item => item && { ...item, unit: 'l', tags: [...item.tags, 'new'] })
      await old.update('a', item => item && { ...item, done: true })
      expect((await next.get('a')).value).toEqual({
        title: 'milk',
        done: true,
        unit: 'l',
        tags: ['new', 'old']
      })
      await expect(next.update('a', item => item && { ...item, title: '' })).rejects.toMatchObject({
        details: { paths: ['$.title'] }
      })
    }))

  test('gives a merge the writers and times, and finds one that depends on order', () =>
    onOnePeer(async peer => {
      const checked = { codec: json<string>(), checkMerge: true }
      const good = peer.collection('notes', {
        ...checked,
        merge: (values, writes) =>
          writes
            .map(({ hybridTime, writer = '' }, at) => [hybridTime, writer, values[at]].join(' '))
            .sort()
            .join()
      })
      for (const value of ['x', 'y']) await good.put('a', null, value)
      expect((await good.get('a')).value).toMatch(/^\d+ ada x,\d+ ada y$/)
      await expect(
        peer.collection('notes', { ...checked, merge: values => values.join() }).get('a')
      ).rejects.toThrow('depends on the order')
    }))
})

describe('a counter', () => {
  test('has one actor for each start of a device, however often it counts', async () => {
    const cluster = await clusterOf(2)
    const tab = await addTab(cluster, 1)
    for (let reload = 0; reload < 5; reload++) {
      await cluster.ask(tab, peer =>
        Promise.all([1, 2, 3].map(() => likes(peer).update('post', plusOne)))
      )
      await cluster.restart(tab)
      await cluster.settle()
    }
    expect(await likesAt(cluster, ada)).toBe(15)
    expect(
      cluster.copyValues(ada, 'likes/post').map(value => decodeStore(Buffer.from(value)).seen.size)
    ).toEqual([5])
  })

  test.each([
    ['a retry counts once', true, 2],
    ['another increment after a reload counts too', false, 3]
  ])('whose last increment no read shows: %s', async (_what, isRetry, count) => {
    const cluster = await clusterOf(3)
    const tab = await addTab(cluster, 0)
    await cluster.ask(tab, peer => likes(peer).update('post', plusOne, { w: 3 }))
    const before = cluster.copyValues(ada, 'likes/post').join()
    const [first = ada] = cluster.owners('likes/post')
    cluster.withholds = ({ message, to }) =>
      ['replicate', 'handoff'].includes(message.type) ||
      (message.type === 'forward-put' && to !== first)
    const error = (await cluster
      .ask(tab, peer => likes(peer).update('post', plusOne, { w: 2 }))
      .catch((thrown: unknown) => thrown)) as StoreError
    expect(error.outcome).toBe('indeterminate')
    expect(
      [ada, ben, cyd].filter(peer => cluster.copyValues(peer, 'likes/post').join() !== before)
    ).toEqual([first])
    if (!isRetry) await cluster.restart(tab)
    await cutOff(cluster, first)
    cluster.withholds = () => false
    await cluster.ask(tab, peer =>
      likes(peer).update('post', plusOne, {
        requestId: isRetry ? String(error.details['requestId']) : undefined
      })
    )
    await heal(cluster)
    expect(await likesAt(cluster, first)).toBe(count)
  })

  test.each([1, 2, 3, 4])(
    'loses and doubles nothing through partitions, restarts and stale reads (seed %i)',
    async seed => {
      const cluster = await clusterOf(5, { seed, profile: index => ({ durable: index < 2 }) })
      const random = prng(seed)
      const any = (): PeerId => cluster.peers[random.below(5)] ?? ada
      await cluster.ask(ada, peer => likes(peer).put('post', 0, { w: 3 }))
      let [sure, unsure] = [0, 0]
      const add = (peer: Peer) =>
        likes(peer)
          .update('post', plusOne, { r: 1, w: 1 })
          .then(
            () => sure++,
            (error: unknown) => (unsure += Number((error as StoreError).outcome !== 'none'))
          )
      for (let round = 0; round < 12; round++) {
        const side = [any(), any()]
        cluster.heal()
        cluster.partition(
          side,
          cluster.peers.filter(peer => !side.includes(peer))
        )
        await cluster.restart(any())
        await cluster.run(6000)
        await cluster.ask(ada, () =>
          Promise.all([any(), any(), any(), any()].map(peer => cluster.peer(peer).call(add)))
        )
      }
      await heal(cluster)
      expect(sure).toBeGreaterThan(30)
      expect(await likesAt(cluster, ada)).toBeGreaterThanOrEqual(sure)
      expect(await likesAt(cluster, ada)).toBeLessThanOrEqual(sure + unsure)
    }
  )
})

test('presence follows visitors with wrong clocks as they come, change, leave and crash, and stores nothing', async () => {
  const cluster = await clusterOf(2)
  const tabs = [await addTab(cluster, 1), await addTab(cluster, 0)] as const
  cluster.peer(tabs[0]).clock.wallSkewMs += 1e11
  cluster.peer(tabs[1]).clock.wallSkewMs -= 1e11
  const enter = (at: PeerId, name: string) =>
    cluster.ask(at, async peer => {
      const room = peer.presence<number>('kitchen')
      const shown: string[] = []
      room.set({ name, state: 0 })
      return {
        room,
        shown,
        leave: room.subscribe(visitors =>
          shown.push(visitors.map(each => `${each.name}${each.state ?? ''}`).join())
        )
      }
    })
  const a = await enter(ada, 'A')
  const b = await enter(tabs[0], 'B')
  await cluster.run(2000)
  const c = await enter(tabs[1], 'C')
  await cluster.run(2000)
  expect(c.shown.at(-1)).toBe('A0,B0,C0')
  b.room.set({ name: 'B', state: 1 })
  expect(() => b.room.set({ name: 'B'.repeat(2000) })).toThrow('1024 bytes')
  await cluster.run(30_000)
  c.leave()
  await cluster.run(1000)
  expect(a.shown.at(-1)).toBe('A0,B1')
  cluster.crash(tabs[0])
  await cluster.run(8000)
  expect(a.shown).toEqual(['A0', 'A0,B0', 'A0,B0,C0', 'A0,B1,C0', 'A0,B1', 'A0'])
  cluster.crash(ada)
  await cluster.run(8000)
  const late = await enter(ben, 'D')
  await cluster.run(20_000)
  expect(late.shown).toEqual(['D0'])
  expect(cluster.keys(ben)).toEqual([])
})

test('one event tells of every change of members', async () => {
  const cluster = await clusterOf(1)
  const peer = await cluster.ask(ada, async each => each)
  const heard: string[] = []
  peer.addEventListener('members:changed', ({ detail }) =>
    heard.push(`${detail.status} ${detail.reachability}`)
  )
  cluster.crash(await addTab(cluster, 1))
  await cluster.run(30_000)
  expect(heard).toEqual(expect.arrayContaining(['up reachable', 'up suspect']))
})

test.each([1, 2, 3, 4])(
  'the sync state of tab %i says "on the server" only when it is, also after a reload',
  async index => {
    const cluster = await clusterOf(5, { profile: each => ({ durable: each === 0 }) })
    const tab = cluster.peers[index] ?? ben
    const states = () =>
      cluster.ask(tab, async peer =>
        [peer.sync(), items(peer).sync(), items(peer).sync('a'), items(peer).sync('b')].map(sync =>
          sync.snapshot()
        )
      )
    await cutOff(cluster, ada)
    const shown: string[] = []
    await cluster.ask(tab, peer => {
      peer.sync().subscribe(state => shown.push(state))
      return items(peer).put('a', milk)
    })
    await cluster.run(1000)
    const waiting = 'waiting for the network'
    expect(shown).toEqual(['on the server', 'saving', waiting])
    await cluster.restart(tab)
    await cluster.run(6000)
    expect(await states()).toEqual([waiting, waiting, waiting, 'on the server'])
    for (const other of cluster.peers) if (other !== ada && other !== tab) cluster.crash(other)
    cluster.withholds = ({ message }) =>
      ['handoff', 'replicate', 'forward-put'].includes(message.type)
    await heal(cluster)
    expect((await states())[0]).toBe('saved here')
    cluster.withholds = () => false
    await cluster.run(60_000)
    expect(new Set(await states())).toEqual(new Set(['on the server']))
    expect(cluster.copyValues(ada, 'items/a')).toHaveLength(1)
  }
)

test('a Yjs text has the edits of both sides of a partition', async () => {
  const cluster = await clusterOf(3)
  const tab = await addTab(cluster, 1)
  const [left, right] = [new Doc(), new Doc()]
  left.getText().insert(0, 'milk')
  await cluster.ask(ada, async peer => syncSimulated(cluster, peer, 'note', left))
  await cluster.ask(tab, async peer => syncSimulated(cluster, peer, 'note', right))
  await cluster.run(3000)
  await cutOff(cluster, tab)
  left.getText().insert(0, 'oat ')
  for (const letter of ', tea') right.getText().insert(right.getText().length, letter)
  await cluster.run(3000)
  await heal(cluster)
  expect([left, right].map(doc => doc.getText().toJSON())).toEqual([
    'oat milk, tea',
    'oat milk, tea'
  ])
})

test('two devices that upgrade an entry count once, and undo no removal', async () => {
  const cluster = await clusterOf(2)
  const tab = await addTab(cluster, 1)
  const of = record({ ...fields, amount: counter(), shops: set() })
  const newer = (peer: Peer) =>
    peer.collection('items', {
      of,
      version: 2,
      upgrade: item => ({ ...item, amount: 10, shops: ['market'] })
    })
  await cluster.ask(tab, peer => items(peer).put('a', milk))
  await cutOff(cluster, tab)
  await cluster.ask(tab, peer => newer(peer).update('a', item => item && { ...item, done: true }))
  await cluster.ask(ada, peer => newer(peer).update('a', item => item && { ...item, shops: [] }))
  await heal(cluster)
  expect((await cluster.ask(ben, peer => newer(peer).get('a'))).value).toEqual({
    ...milk,
    done: true,
    amount: 10,
    shops: []
  })
})

test('a map entry that an old client edits outlasts its removal with all fields; reordered fields are no edit', async () => {
  const cluster = await clusterOf(2)
  const tab = await addTab(cluster, 1)
  const older = (peer: Peer) => peer.collection('carts', { of: map(record(fields)) })
  const newer = (peer: Peer) =>
    peer.collection('carts', { of: map(record({ ...fields, note: text() })) })
  const noted = { ...milk, note: 'cold' }
  await cluster.ask(tab, peer => newer(peer).put('a', { edited: noted, reordered: noted }))
  await cutOff(cluster, tab)
  await cluster.ask(tab, peer =>
    older(peer).update('a', () => ({
      edited: { ...milk, done: true },
      reordered: { done: false, title: 'milk' }
    }))
  )
  await cluster.ask(ada, peer => newer(peer).put('a', {}))
  await heal(cluster)
  expect((await cluster.ask(ben, peer => newer(peer).get('a'))).value).toEqual({
    edited: { ...noted, done: true }
  })
})

test('an upgrade brings back no map entry that an old client has removed', async () => {
  const cluster = await clusterOf(2)
  const tab = await addTab(cluster, 1)
  const older = (peer: Peer) => peer.collection('carts', { of: map(record(fields)) })
  const newer = (peer: Peer) =>
    peer.collection('carts', {
      of: map(record({ ...fields, note: text() })),
      version: 2,
      upgrade: cart =>
        Object.fromEntries(Object.entries(cart).map(([id, item]) => [id, { ...item, note: 'new' }]))
    })
  await cluster.ask(tab, peer => older(peer).put('a', { removed: milk, left: milk }))
  await cutOff(cluster, tab)
  await cluster.ask(tab, peer => older(peer).put('a', { left: milk }))
  await cluster.ask(ada, peer => newer(peer).update('a', cart => cart))
  await heal(cluster)
  expect((await cluster.ask(ben, peer => newer(peer).get('a'))).value).toEqual({
    left: { ...milk, note: 'new' }
  })
})
