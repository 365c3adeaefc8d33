/** Every field keeps its concurrent values, through the calls that an app uses. */
import { describe, expect, test } from 'vitest'
import {
  encrypted,
  flag,
  lastWriteWins,
  map,
  number,
  record,
  resolveConflicts,
  text,
  type Conflict,
  type Conflicts,
  type DataType,
  type Peer,
  type StoreError,
  type ValueOf
} from '../../../../src/entry/public.ts'
import { conflictsByField, withWinners } from '../../../../src/store/api/losing-values.ts'
import { guardedCluster, own } from '../../authority.ts'
import { inGroup, onRing, type Act } from './three-devices.ts'

const cost = record({
  title: text(),
  isPaid: flag(),
  updatedAt: lastWriteWins(number()),
  shop: record({ city: text() }),
  items: map(record({ name: text(), isDone: flag() }))
})
type Cost = ValueOf<typeof cost>
const pizza: Cost = {
  title: 'Pizza',
  isPaid: false,
  updatedAt: 0,
  shop: { city: 'Rome' },
  items: { a: { name: 'Cheese', isDone: false } }
}
const secret = encrypted(cost, [{ id: 'key', key: new Uint8Array(32).fill(7) }])
const [ada, ben, cem] = [0, 1, 2]

const losersOf = ({ conflicts = {} }: { conflicts?: Conflicts }) =>
  Object.fromEntries(
    Object.entries(conflicts).map(([field, all]) => [field, all?.map(({ value }) => value)])
  )

describe.each([
  ['on a ring', onRing, cost],
  ['on a ring, encrypted', onRing, secret],
  ['in a group', inGroup, cost]
])('%s', (_place, start, of) => {
  const costs = (peer: Peer) => peer.collection('costs', { of })
  const read = (peer: Peer) => costs(peer).get('1')
  const edit = (change: Partial<Cost>) => async (peer: Peer) => {
    await costs(peer).update('1', old => old && { ...old, ...change })
    return peer.peerId
  }

  /** All have the pizza, and are now apart. */
  async function apart() {
    const devices = await start()
    await devices.at(ada, peer => costs(peer).put('1', pizza))
    await devices.meet()
    // Ada has listed the entries, so she can clear the list offline.
    await devices.at(ada, peer => costs(peer).keys())
    devices.part()
    const end = async () => {
      await devices.meet()
      const item = await devices.at(ada, read)
      for (const other of [ben, cem]) {
        const { value, conflicts } = await devices.at(other, read)
        expect({ value, conflicts }).toEqual({ value: item.value, conflicts: item.conflicts })
      }
      return item
    }
    return { ...devices, end }
  }

  async function withTwoTitles() {
    const devices = await apart()
    const writers = [
      await devices.at(ada, edit({ title: 'Funghi', updatedAt: 1 })),
      await devices.at(ben, edit({ title: 'Diavola', updatedAt: 2 }))
    ]
    return { ...devices, writers, item: await devices.end() }
  }

  test('two renames show in gets, lists and watches, with writers and times', async () => {
    const { at, item, writers } = await withTwoTitles()
    expect(item.value).toEqual({ ...pizza, title: 'Diavola', updatedAt: 2 })
    const wallTimeMs = expect.any(Number)
    const shown = { value: 'Diavola', writer: writers[1], wallTimeMs }
    const conflicts = {
      title: [{ path: ['title'], value: 'Funghi', writer: writers[0], wallTimeMs, shown }]
    }
    expect(item.conflicts).toEqual(conflicts)
    const listed = await at(cem, peer => costs(peer).entries())
    expect(listed.entries[0]?.conflicts).toEqual(conflicts)
    const watched = await at(cem, async peer => {
      for await (const each of costs(peer).watch('1')) if (each.value) return each
      return undefined
    })
    expect(watched?.conflicts).toEqual(conflicts)
  })

  test('nested fields conflict, and equal values do not', async () => {
    const { at, end } = await apart()
    const change = (city: string, name: string) =>
      edit({ title: 'Same', shop: { city }, items: { a: { name, isDone: false } } })
    await at(ada, change('Bari', 'Brie'))
    await at(ben, change('Pisa', 'Feta'))
    expect(losersOf(await end())).toEqual({ 'shop.city': ['Bari'], 'items.a.name': ['Brie'] })
    await at(cem, edit({ items: { a: { name: 'Feta', isDone: true } } }))
    expect(losersOf(await end())).toEqual({ 'shop.city': ['Bari'], 'items.a.name': ['Brie'] })
  })

  test('two creations of one id keep what each has filled in', async () => {
    // An app may derive a UUID, from a date for example.
    const id = '0b6f1f0e-5a0c-5c1e-9d55-3a1f6d0c7e42'
    const { at, part, meet } = await start()
    part()
    const writer = await at(ada, async peer => {
      await costs(peer).put(id, { ...pizza, title: 'Funghi' })
      return peer.peerId
    })
    await at(ben, peer => costs(peer).put(id, { ...pizza, isPaid: true }))
    await meet()
    const { conflicts } = await at(cem, peer => costs(peer).get(id))
    expect(conflicts).toEqual({ title: [expect.objectContaining({ value: 'Funghi', writer })] })
  })

  test('an edit of the field ends its conflict, and other writes keep it', async () => {
    const { at, end } = await withTwoTitles()
    await at(cem, edit({ isPaid: true }))
    await at(cem, async peer => costs(peer).put('1', (await read(peer)).value ?? pizza))
    expect(losersOf(await end())).toEqual({ title: ['Funghi'] })
    await at(cem, edit({ title: 'Calzone' }))
    expect((await end()).conflicts).toBeUndefined()
  })

  test.each([
    ['dismisses', {}, 'Diavola'],
    ['keeps the shown value', { value: 'Diavola' }, 'Diavola'],
    ['takes the other value', { value: 'Funghi' }, 'Funghi']
  ])('Cem %s', async (_title, options, title) => {
    const { at, end, item } = await withTwoTitles()
    await at(cem, peer => resolveConflicts(costs(peer), '1', item.conflicts?.title, options))
    const { value, conflicts } = await end()
    expect([value?.title, conflicts]).toEqual([title, undefined])
  })

  test('a choice ends no value that has arrived since it was offered', async () => {
    const { at, end, item } = await withTwoTitles()
    await at(ben, edit({ title: 'Tonno' }))
    await end()
    const options = { value: 'Funghi' }
    await at(cem, peer => resolveConflicts(costs(peer), '1', item.conflicts?.title, options))
    const last = await end()
    expect([last.value?.title, losersOf(last)]).toEqual(['Funghi', { title: ['Tonno'] }])
  })

  test('two concurrent choices both stay', async () => {
    const { at, part, end, item } = await withTwoTitles()
    const choose = (value: string) => (peer: Peer) =>
      resolveConflicts(costs(peer), '1', item.conflicts?.title, { value })
    part()
    await at(ada, choose('Funghi'))
    await at(ben, choose('Diavola'))
    const last = await end()
    expect([last.value?.title, losersOf(last)]).toEqual(['Diavola', { title: ['Funghi'] }])
  })

  test('a choice brings no deleted entry back', async () => {
    const { at, end, item } = await withTwoTitles()
    await at(cem, peer => costs(peer).delete('1'))
    const options = { value: 'Funghi' }
    await at(cem, peer => resolveConflicts(costs(peer), '1', item.conflicts?.title, options))
    expect((await end()).value).toBeUndefined()
  })

  test('a tick by put leaves a rename alone', async () => {
    const { at, end } = await apart()
    await at(ben, edit({ title: 'Diavola' }))
    await at(ada, peer => costs(peer).put('1', { ...pizza, isPaid: true }))
    const { value, conflicts } = await end()
    expect([value, conflicts]).toEqual([{ ...pizza, title: 'Diavola', isPaid: true }, undefined])
  })

  test('a delete and a put in one batch state every field', async () => {
    const { at, end } = await apart()
    await at(ben, edit({ title: 'Diavola' }))
    await at(ada, peer =>
      peer.batch(batch => {
        batch.delete(costs(peer), '1')
        batch.put(costs(peer), '1', { ...pizza, isPaid: true })
      })
    )
    const item = await end()
    expect([item.value?.title, losersOf(item)]).toEqual(['Pizza', { title: ['Diavola'] }])
  })

  test.each<[string, Act]>([
    ['delete', peer => costs(peer).delete('1')],
    ['clear', peer => costs(peer).clear()]
  ])("an undo of a %s leaves Ben's offline rename", async (_call, remove) => {
    const { at, end } = await apart()
    await at(ben, edit({ title: 'Diavola' }))
    await at(ada, async peer => {
      await remove(peer)
      await costs(peer).put('1', pizza)
    })
    const { value, conflicts } = await end()
    expect([value?.title, conflicts]).toEqual(['Diavola', undefined])
  })
})

describe('on a ring', () => {
  test("an undo leaves an entry alone that Ben's rename has revived", async () => {
    const costs = (peer: Peer) => peer.collection('costs', { of: cost })
    const { at, part, meet } = await onRing()
    await at(ada, peer => costs(peer).put('1', pizza))
    await meet()
    part()
    await at(ben, peer => costs(peer).update('1', old => old && { ...old, title: 'Diavola' }))
    await at(ada, peer => costs(peer).delete('1'))
    await meet()
    await at(ada, peer => costs(peer).put('1', pizza))
    await meet()
    expect((await at(cem, peer => costs(peer).get('1'))).value?.title).toBe('Diavola')
  })

  const ticked = { ...pizza, isPaid: true }
  const shared = (peer: Peer) => peer.collection('u', { of: cost })

  test.each<[string, Act]>([
    ['put', peer => shared(peer).put('1', ticked)],
    ['a put in a batch', peer => peer.batch(batch => batch.put(shared(peer), '1', ticked))]
  ])('a tick by %s leaves a rename that has reached only the servers', async (_call, tick) => {
    const cluster = await guardedCluster(1)
    const costs = shared
    const [hers, his] = [await cluster.client(own('u')), await cluster.client(own('u'))]
    await cluster.ask(his, peer => costs(peer).put('1', pizza))
    await cluster.ask(hers, peer => costs(peer).get('1'))
    await cluster.ask(his, peer =>
      costs(peer).update('1', old => old && { ...old, title: 'Tonno' })
    )
    await cluster.ask(hers, tick)
    const { value, conflicts } = await cluster.ask(his, peer => costs(peer).get('1'))
    expect([value, conflicts]).toEqual([{ ...pizza, title: 'Tonno', isPaid: true }, undefined])
  })

  test.each<[string, (peer: Peer, options: { expiresAt?: number }) => Promise<unknown>]>([
    ['a put', (peer, options) => shared(peer).put('1', ticked, options)],
    [
      'a put in a batch',
      (peer, options) => peer.batch(batch => batch.put(shared(peer), '1', ticked, options))
    ]
  ])('%s over an outdated copy sets its expiry, and lifts none in silence', async (_call, tick) => {
    const cluster = await guardedCluster(1)
    const [hers, his] = [await cluster.client(own('u')), await cluster.client(own('u'))]
    const expiresAt = 4_000_000_000_000
    const rename = async (title: string, options = {}) => {
      await cluster.ask(his, peer => shared(peer).put('1', pizza, { expiresAt: Infinity }))
      await cluster.run(60_000)
      await cluster.ask(hers, peer => shared(peer).get('1'))
      await cluster.ask(his, peer => shared(peer).put('1', { ...pizza, title }, options))
    }
    await rename('Tonno')
    await cluster.ask(hers, peer => tick(peer, { expiresAt }))
    const { siblings } = await cluster.ask(his, peer => peer.get(['u', '1']))
    expect(siblings).toMatchObject([{ expiresAt }])
    await rename('Funghi', { expiresAt })
    await expect(cluster.ask(hers, peer => tick(peer, {}))).rejects.toMatchObject({
      details: { refusal: 'entry expires' }
    })
  })

  test.each<[string, (peer: Peer) => Promise<string | undefined>]>([
    ['cached copy', async () => 'kept'],
    [
      'screen',
      peer => {
        const live = shared(peer).live()
        return new Promise(
          shown => void live.subscribe(({ isKnown, from }) => isKnown && shown(from))
        )
      }
    ]
  ])("an edit of yesterday's %s lifts no expiry that the owners have", async (_basis, open) => {
    const cluster = await guardedCluster(1)
    const [hers, his] = [await cluster.client(own('u')), await cluster.client(own('u'))]
    const expiresAt = 4_000_000_000_000
    /** Ada adds an expiry. Ben's page then opens, and he ticks before the owners have answered. */
    const afterTick = async (id: string, tick: Act) => {
      await cluster.ask(his, peer => shared(peer).put(id, pizza))
      await cluster.run(60_000)
      await cluster.stop(his)
      await cluster.ask(hers, peer => shared(peer).update(id, old => old, { expiresAt }))
      cluster.start(his)
      const refusal = await cluster.ask(his, async peer => {
        expect(await open(peer)).toBe('kept')
        return tick(peer).then(
          () => undefined,
          (error: unknown) => (error as StoreError).details['refusal']
        )
      })
      await cluster.run(60_000)
      const item = await cluster.ask(hers, peer => shared(peer).get(id))
      return [refusal, item.value?.isPaid, item.expiresAt]
    }
    expect([
      await afterTick('1', peer => shared(peer).update('1', () => ticked)),
      await afterTick('2', peer => shared(peer).put('2', ticked)),
      await afterTick('3', peer => shared(peer).put('3', ticked, { expiresAt: Infinity }))
    ]).toEqual([
      [undefined, true, expiresAt],
      ['entry expires', false, expiresAt],
      [undefined, true, undefined]
    ])
  })

  /** Ada and Ben put one entry while they are apart, over a `first` value. */
  async function afterTwoPuts<Value>(of: DataType<Value>, [first, ...values]: readonly Value[]) {
    const devices = await onRing()
    const put = (index: number, value: Value) =>
      devices.at(index, peer => peer.collection('costs', { of }).put('1', value))
    await put(ada, first as Value)
    await devices.meet()
    devices.part()
    for (const [index, value] of values.entries()) await put(index, value)
    await devices.meet()
    return devices
  }

  test('an entry that is a single text has its conflicts under the empty name', async () => {
    const { at } = await afterTwoPuts(text(), ['a', 'b', 'c'])
    const item = await at(cem, peer => peer.collection('costs', { of: text() }).get('1'))
    expect([item.value, losersOf(item)]).toEqual(['c', { '': ['b'] }])
  })

  test('an upgrade converts a losing value too', async () => {
    const of = record({ price: number() })
    const { at, meet } = await afterTwoPuts(of, [{ price: 1 }, { price: 2 }, { price: 3 }])
    const inCents = (peer: Peer) =>
      peer.collection('costs', { of, version: 2, upgrade: ({ price }) => ({ price: price * 100 }) })
    const read = async () => {
      const item = await at(cem, peer => inCents(peer).get('1'))
      return [item.value, losersOf(item)]
    }
    expect(await read()).toEqual([{ price: 300 }, { price: [200] }])
    await at(cem, peer => inCents(peer).update('1', old => old))
    await meet()
    expect(await read()).toEqual([{ price: 300 }, { price: [200] }])
  })

  test('choosing a value from before an upgrade changes the field that was filled from it', async () => {
    const values = [1, 2, 3].map(euros => ({ euros }))
    const { at } = await afterTwoPuts(record({ euros: number() }), values)
    const { value, conflicts } = await at(cem, async peer => {
      const costs = peer.collection('costs', {
        of: record({ euros: number(), cents: number() }),
        version: 2,
        upgrade: old => ({ ...old, cents: old.euros * 100 })
      })
      await resolveConflicts(costs, '1', (await costs.get('1')).conflicts?.euros, { value: 2 })
      return costs.get('1')
    })
    expect([value, conflicts]).toEqual([{ euros: 2, cents: 200 }, undefined])
  })

  test('two fields whose paths have one name are decided apart', async () => {
    const of = map(map(text()))
    const values = ['x', 'y', 'z'].map(each => ({ 'a.b': { c: each }, a: { 'b.c': `${each}2` } }))
    const { at } = await afterTwoPuts(of, values)
    await at(cem, async peer => {
      const costs = peer.collection('costs', { of })
      const { value, conflicts } = await costs.get('1')
      const both: readonly Conflict[] = conflictsByField(conflicts).flat()
      expect(withWinners(value, conflictsByField(conflicts))).toEqual([values[1]])
      await expect(resolveConflicts(costs, '1', both, { value: 'y' })).rejects.toMatchObject({
        code: 'ERR_OPTIONS'
      })
      const chosen = both.find(each => each.value === 'y')
      await resolveConflicts(costs, '1', chosen, { value: 'y' })
      const item = await costs.get('1')
      expect(item.value).toEqual({ 'a.b': { c: 'y' }, a: { 'b.c': 'z2' } })
      expect(losersOf(item)).toEqual({ 'a.b.c': ['y2'] })
    })
  })

  test('resolveConflicts refuses what it would have to guess', async () => {
    const of = record({ a: text(), b: text() })
    const values = ['x', 'y', 'z'].map(each => ({ a: each, b: each }))
    const { at } = await afterTwoPuts(of, values)
    await at(cem, async peer => {
      const costs = peer.collection('costs', { of })
      const { conflicts } = await costs.get('1')
      const both = [...(conflicts?.a ?? []), ...(conflicts?.b ?? [])]
      const refused = { code: 'ERR_OPTIONS' }
      await expect(resolveConflicts(costs, '1', both, { value: 'y' })).rejects.toMatchObject(
        refused
      )
      await expect(resolveConflicts(costs, '1', conflicts as never)).rejects.toMatchObject(refused)
      await resolveConflicts(costs, '1', both)
      expect((await costs.get('1')).conflicts).toBeUndefined()
    })
  })
})

test('two fields whose keys have dots get a name each, and are resolved one by one', async () => {
  const notes = (peer: Peer) => peer.collection('notes', { of: map(map(text())) })
  const { at, part, meet } = await onRing()
  part()
  for (const [who, word] of ['Ada', 'Ben'].entries())
    await at(who, peer => notes(peer).put('1', { 'a.b': { c: word, d: word }, a: { 'b.c': word } }))
  await meet()
  const item = await at(cem, peer => notes(peer).get('1'))
  expect(losersOf(item)).toEqual({
    '["a.b","c"]': ['Ada'],
    '["a","b.c"]': ['Ada'],
    'a.b.d': ['Ada']
  })
  const { value, conflicts } = await at(cem, async peer => {
    for (const ofField of Object.values(item.conflicts ?? {}))
      await resolveConflicts(notes(peer), '1', ofField, { value: 'Ada' })
    return notes(peer).get('1')
  })
  expect(value).toEqual({ 'a.b': { c: 'Ada', d: 'Ada' }, a: { 'b.c': 'Ada' } })
  expect(conflicts).toBeUndefined()
})
