/** A put replaces what its writer has seen, and nothing else: as a creation, an undo or a reset. */
import { describe, expect, test } from 'vitest'
import {
  counter,
  flag,
  map,
  moveEntry,
  multiValue,
  record,
  set,
  text,
  type DataType,
  type Item,
  type Peer,
  type ValueOf
} from '../../../../src/entry/public.ts'
import { guardedCluster, own } from '../../authority.ts'
import { onRing, type Act } from './three-devices.ts'

const dish = record({
  title: text(),
  isDone: flag(),
  amount: counter(),
  tags: set(),
  cook: multiValue(text()),
  steps: map(record({ name: text(), isDone: flag(), minutes: counter(), tools: set() }))
})
type Dish = ValueOf<typeof dish>
const boil = { name: 'Boil', isDone: false, minutes: 5, tools: ['pot'] }
const soup: Dish = {
  title: 'Soup',
  isDone: false,
  amount: 3,
  tags: ['hot'],
  cook: { value: 'Ada' },
  steps: { a: boil, b: boil }
}
const [ada, ben] = [0, 1]

const dishes = (peer: Peer) => peer.collection('costs', { of: dish })
const read = (peer: Peer) => dishes(peer).get('1')
const edit = (change: Partial<Dish>) => (peer: Peer) =>
  dishes(peer).update('1', old => old && { ...old, ...change })
const losersOf = ({ conflicts = {} }: Item<Dish>) =>
  Object.fromEntries(
    Object.entries(conflicts).map(([field, all]) => [field, all?.map(({ value }) => value)])
  )
const titlesOf = (item: Item<Dish>) => [item.value?.title, ...(losersOf(item)['title'] ?? [])]

describe.each<[string, (value: Dish) => Act]>([
  ['a put', value => peer => dishes(peer).put('1', value)],
  ['a put in a batch', value => peer => peer.batch(batch => batch.put(dishes(peer), '1', value))]
])('%s', (_call, put) => {
  async function online(delayMs?: number) {
    const cluster = await guardedCluster(1)
    const clients = [await cluster.client(own('costs')), await cluster.client(own('costs'))]
    if (delayMs !== undefined)
      cluster.network.quality = {
        ...cluster.network.quality,
        delayMinMs: delayMs,
        delayMaxMs: delayMs
      }
    return async <Result>(index: number, act: Act<Result>) => {
      await cluster.run(60_000)
      return cluster.ask(clients[index] ?? expect.unreachable(), act)
    }
  }

  // While the owners are slow, a put is stored as a draft.
  const delaysMs = [1, 150]

  test.each(delaysMs)('keeps a creation since its writer read "not there" (%d ms)', async ms => {
    const at = await online(ms)
    await at(ada, read)
    await at(ben, put({ ...soup, title: 'Stew' }))
    await at(ada, put(soup))
    expect(titlesOf(await at(ben, read))).toEqual(['Soup', 'Stew'])
  })

  test.each(delaysMs)('adds to no count if its device has never read the key (%d ms)', async ms => {
    const at = await online(ms)
    await at(ben, put({ ...soup, title: 'Stew' }))
    await at(ada, put(soup))
    expect((await at(ben, read)).value).toEqual(soup)
  })

  describe.each(['unread', 'read', 'read, with a copy of the old value'])('as an undo, %s', how => {
    test.each<[string, readonly Act[]]>([
      ['restored and renamed', [put(soup), edit({ title: 'Stew' })]],
      ['created anew', [put({ ...soup, title: 'Stew' })]]
    ])('keeps the title of an entry that Ben has %s', async (_title, acts) => {
      const at = await online()
      await at(ada, put(soup))
      await at(ben, read)
      const { value = expect.unreachable() } = await at(ada, read)
      await at(ada, peer => dishes(peer).delete('1'))
      for (const act of [read, ...acts]) await at(ben, act)
      if (how !== 'unread') await at(ada, read)
      await at(ada, put(how.includes('copy') ? { ...value } : value))
      const item = await at(ben, read)
      expect([titlesOf(item), item.value?.amount]).toEqual([expect.arrayContaining(['Stew']), 3])
    })
  })

  /** Ada deletes the soup, and Ben's edit revives it. */
  async function revivedBy(change: Partial<Dish>) {
    const { at, meet } = await apart()
    const { value: old = expect.unreachable() } = await at(ada, read)
    await at(ada, peer => dishes(peer).delete('1'))
    await at(ben, edit(change))
    await meet()
    const after = async (value: Dish) => {
      await at(ada, put(value))
      await meet()
      return at(ben, read)
    }
    return { at, old, after }
  }

  test('takes back the tick that has revived an entry, once its writer has read that', async () => {
    const { at, after } = await revivedBy({ isDone: true })
    const { value = expect.unreachable() } = await at(ada, read)
    expect((await after({ ...value, isDone: false })).value).toEqual(soup)
  })

  // An undo with a copy of the old value makes the very same calls, and must not drop Ben's count.
  test('takes back the count that has revived an entry only when it is repeated', async () => {
    const { at, after } = await revivedBy({ amount: 4 })
    const { value = expect.unreachable() } = await at(ada, read)
    expect((await after({ ...value, amount: 3 })).value?.amount).toBe(4)
    expect((await after({ ...value, amount: 3 })).value?.amount).toBe(3)
  })

  describe('over a key that Ada has removed, and that the tick of Ben has revived', () => {
    async function afterHerPut(valueOf: (old: Dish, now: Dish) => Dish) {
      const { at, meet } = await apart()
      const { value: old = expect.unreachable() } = await at(ada, read)
      await at(ada, edit({ steps: { b: boil } }))
      await at(ben, edit({ steps: { a: { ...boil, isDone: true }, b: boil } }))
      await meet()
      const { value: now = expect.unreachable() } = await at(ada, read)
      await at(ada, put(valueOf(old, now)))
      await meet()
      const item = await at(ben, read)
      return [item.value?.steps['a']?.isDone, losersOf(item)]
    }

    test('is an undo if the value is older than the removal', async () => {
      expect(await afterHerPut(old => old)).toEqual([true, {}])
    })

    test('takes back the tick that she has read, which stays as a conflict', async () => {
      const unticked = (_: Dish, now: Dish) => ({ ...now, steps: { ...now.steps, a: boil } })
      expect(await afterHerPut(unticked)).toEqual([false, { 'steps.a.isDone': [true] }])
    })
  })

  const byBen = {
    title: 'Stew',
    amount: 5,
    tags: ['hot', 'spicy'],
    cook: { value: 'Ben' },
    steps: { a: { ...boil, name: 'Fry' }, b: boil, c: boil }
  }

  test.each([true, false])('is an undo if the value is older than her read (%s)', async isRead => {
    const { at, old, after } = await revivedBy(byBen)
    if (isRead) await at(ada, read)
    const item = await after(isRead ? old : { ...old })
    expect([item.value, losersOf(item)]).toEqual([{ ...soup, ...byBen }, {}])
  })

  test("keeps all of Ben's edit if it may be an undo as well as an edit", async () => {
    const { at, old, after } = await revivedBy(byBen)
    await at(ada, read)
    const item = await after({ ...old })
    expect(item.value).toMatchObject({
      ...byBen,
      title: 'Soup',
      cook: { value: 'Ada', conflicts: [{ value: 'Ada' }, { value: 'Ben' }] },
      steps: { a: boil, b: boil, c: boil }
    })
    expect(losersOf(item)).toEqual({ title: ['Stew'], 'steps.a.name': ['Fry'] })
  })
})

/** All have the soup, and are now apart. */
async function apart() {
  const devices = await onRing()
  await devices.at(ada, peer => dishes(peer).put('1', soup))
  await devices.meet()
  devices.part()
  return devices
}

describe('the undo of a removed key', () => {
  async function apartWith(type: DataType<unknown>, first: unknown) {
    const { at, meet, part } = await onRing()
    const maps = (peer: Peer) => peer.collection('costs', { of: map(type) })
    const get = (who: number) => at(who, peer => maps(peer).get('1'))
    const put = (who: number, value: Record<string, unknown>) =>
      at(who, peer => maps(peer).put('1', value))
    const update = (who: number, value: Record<string, unknown>) =>
      at(who, peer => maps(peer).update('1', () => value))
    /** The key's value and its conflicts, once all have met. */
    const outcome = async () => {
      await meet()
      const { value, conflicts = {} } = await get(ben)
      return [value?.['k'], ...Object.values(conflicts).flatMap(all => all?.map(one => one.value))]
    }
    await put(ada, { k: first })
    await meet()
    part()
    const { value: old = expect.unreachable() } = await get(ada)
    return { get, put, update, meet, outcome, old }
  }

  test.each<[string, DataType<unknown>, unknown, unknown]>([
    ['a text', text(), 'Milk', 'Soy'],
    ['a multi-value', multiValue(text()), { value: 'Milk' }, { value: 'Soy' }],
    ['a counter', counter(), 3, 4],
    ['a set that grows', set(), ['a'], ['a', 'b']],
    ['a set that is replaced', set(), ['a'], ['b']],
    ['a record without a register', record({ n: counter() }), { n: 3 }, { n: 4 }]
  ])('leaves alone what Ben has revived: %s', async (_title, type, first, his) => {
    const { get, put, update, meet, outcome, old } = await apartWith(type, first)
    await update(ben, { k: his })
    await update(ada, {})
    await meet()
    await get(ada)
    await put(ada, old)
    expect(await outcome()).toEqual([his])
  })

  test.each([
    ['the object that she has read', ['Soy']],
    ['a text that she may have chosen again', ['Milk', 'Soy']]
  ])("keeps Ben's offline edit if Ada puts %s", async (how, expected) => {
    const { put, update, outcome, old } = await apartWith(text(), 'Milk')
    await update(ben, { k: 'Soy' })
    await update(ada, {})
    await put(ada, how.includes('object') ? old : { ...old })
    expect(await outcome()).toEqual(expected)
  })

  test.each(['put', 'update'] as const)('keeps its conflict, by %s', async call => {
    const devices = await apartWith(text(), 'Milk')
    await devices.update(ada, { k: 'Oat' })
    await devices.update(ben, { k: 'Soy' })
    await devices.meet()
    const { value = expect.unreachable() } = await devices.get(ada)
    await devices.update(ada, {})
    await devices[call](ada, value)
    expect(await devices.outcome()).toEqual(['Soy', 'Oat'])
  })

  test('counts once if two put it back', async () => {
    const { get, put, update, outcome } = await apartWith(counter(), 3)
    for (const each of [ada, ben]) {
      await update(each, {})
      await put(each, { ...(await get(each)).value, k: 3 })
    }
    expect(await outcome()).toEqual([3])
  })

  // Ada's page takes her put of entry 1 and her removal from entry 0 for a move of the key.
  test('counts once while Ada removes an equal key from another entry', async () => {
    const { at, meet, part } = await onRing()
    const polls = (peer: Peer) => peer.collection('costs', { of: map(counter()) })
    for (const id of ['0', '1']) await at(ada, peer => polls(peer).put(id, { soup: 3 }))
    await meet()
    part()
    await at(ben, peer => polls(peer).update('1', () => ({})))
    await at(ben, peer => polls(peer).update('1', () => ({ soup: 3 })))
    await at(ada, peer => polls(peer).update('0', () => ({})))
    await meet()
    expect((await at(ben, peer => polls(peer).get('1'))).value).toEqual({ soup: 3 })
  })
})

describe('a reset', () => {
  const fry = { name: 'Fry', isDone: false, minutes: 0, tools: [] }
  const stew = { ...soup, title: 'Stew', amount: 0, tags: [], cook: { value: '' } }
  const reset = (value: Dish) => (peer: Peer) =>
    peer.batch(batch => {
      batch.delete(dishes(peer), '1')
      batch.put(dishes(peer), '1', value)
    })

  test("replaces all that Ada has seen, and Ben's edits count beside it", async () => {
    const { at, meet } = await apart()
    await at(ada, reset({ ...stew, steps: { a: fry } }))
    await at(ben, edit({ amount: 4, steps: { a: { ...boil, isDone: true }, b: boil } }))
    await meet()
    const item = await at(ben, read)
    expect(item.value).toEqual({ ...stew, amount: 1, steps: { a: { ...fry, isDone: true } } })
    expect(losersOf(item)).toEqual({ 'steps.a.isDone': [false] })
  })

  test('of a key whose entry has moved away is a new entry', async () => {
    const { at, meet } = await apart()
    const archive = (peer: Peer) => dishes(peer).in('archive')
    await meet()
    await at(ada, peer => moveEntry(dishes(peer), '1', { to: archive(peer) }))
    await at(ada, reset(stew))
    const both = async (peer: Peer) => [
      (await read(peer)).value,
      (await archive(peer).get('1')).value
    ]
    await at(ada, both)
    await meet()
    expect(await at(ben, both)).toEqual([stew, soup])
  })

  test('takes a count away once if two make it', async () => {
    const { at, meet } = await apart()
    for (const each of [ada, ben]) await at(each, reset({ ...stew, steps: {} }))
    await meet()
    const item = await at(ada, read)
    expect([item.value, losersOf(item)]).toEqual([{ ...stew, steps: {} }, {}])
  })
})
