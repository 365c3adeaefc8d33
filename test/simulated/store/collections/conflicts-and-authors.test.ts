/** `multiValue` and `authored`, on a ring and among friends who meet only through a mailbox. */
import { describe, expect, test } from 'vitest'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import {
  authored,
  counter,
  map,
  moveEntry,
  multiValue,
  number,
  readableValues,
  record,
  text,
  type Peer,
  type ValueOf
} from '../../../../src/entry/public.ts'
import { inGroup, onRing } from './three-devices.ts'

const cost = authored(record({ title: text(), price: multiValue(number()) }))
const costs = (peer: Peer) => peer.collection('costs', { of: cost })
const read = (peer: Peer) => costs(peer).get('1')
const edit = (change: Partial<ValueOf<typeof cost>>) => async (peer: Peer) => {
  await costs(peer).update('1', old => ({ title: '', price: { value: 0 }, ...old, ...change }))
  return peer.peerId
}

describe.each([
  ['on a ring', onRing],
  ['in a group', inGroup]
])('%s', (_place, start) => {
  async function withConflict() {
    const { at, part, meet } = await start()
    await at(0, edit({ title: 'Pizza', price: { value: 9 } }))
    await meet()
    part()
    const ada = await at(0, edit({ price: { value: 111 } }))
    const ben = await at(1, edit({ price: { value: 222 } }))
    await meet()
    const price = {
      value: 222,
      conflicts: [
        { value: 222, writer: ben },
        { value: 111, writer: ada }
      ]
    }
    return { at, part, meet, ben, price }
  }

  test.each([111, 222, 5])(
    'a conflict outlasts other edits and an undo, until the field is set to %i',
    async value => {
      const { at, meet, price } = await withConflict()
      await at(2, edit({ title: 'Pasta' }))
      await at(2, async peer => {
        const old = (await read(peer)).value ?? expect.unreachable()
        await costs(peer).put('1', old)
        await costs(peer).delete('1')
        await costs(peer).put('1', old)
      })
      await meet()
      expect((await at(0, read)).value).toMatchObject({ title: 'Pasta', price })
      const { values } = await at(0, peer => peer.get(['costs', '1']))
      expect(readableValues(values)).toMatchObject([{ value: { title: 'Pasta', price } }])
      await at(0, edit({ price: { value } }))
      await meet()
      expect((await at(1, read)).value?.price).toEqual({ value })
    }
  )

  test('a merge, an upgrade and a move change neither the author nor the conflict', async () => {
    const { at, meet, ben, price } = await withConflict()
    const { lastChange } = await at(2, read)
    expect(lastChange?.writer).toBe(ben)
    const newer = (peer: Peer) =>
      peer.collection('costs', {
        of: cost,
        version: 2,
        upgrade: old => ({ ...old, title: `${old.title}!` })
      })
    await at(2, async peer => {
      await costs(peer).update('1', old => old)
      await newer(peer).update('1', old => old)
      await moveEntry(newer(peer), '1', { to: newer(peer).in('paid') })
    })
    await meet()
    const { entries } = await at(0, peer => newer(peer).in('paid').entries())
    expect(entries).toMatchObject([{ lastChange, value: { title: 'Pizza!', price } }])
  })

  test('a page with plain types shares the field, and its concurrent value is kept', async () => {
    const { at, part, meet } = await start()
    const plain = (peer: Peer) => peer.collection('costs', { of: record({ price: number() }) })
    await at(1, peer => plain(peer).put('1', { price: 9 }))
    await meet()
    expect((await at(0, read)).value?.price).toEqual({ value: 9 })
    expect(await at(0, read)).not.toHaveProperty('lastChange')
    part()
    const ada = await at(0, edit({ price: { value: 111 } }))
    await at(1, peer => plain(peer).put('1', { price: 222 }))
    await meet()
    expect((await at(2, read)).value?.price.conflicts).toEqual([
      { value: 222 },
      { value: 111, writer: ada, wallTimeMs: expect.any(Number) }
    ])
    await at(2, edit({ price: { value: 111 } }))
    await meet()
    expect((await at(1, peer => plain(peer).get('1'))).value).toEqual({ price: 111 })
  })

  test('in a map, random rounds of edits leave exactly the values that nobody has replaced', async () => {
    const { at, part, meet } = await start()
    const of = map(record({ price: multiValue(number()), likes: counter() }))
    const menu = (peer: Peer) => peer.collection('costs', { of })
    const random = prng(1)
    let expected = [0]
    await at(0, peer => menu(peer).put('1', { tea: { price: { value: 0 }, likes: 0 } }))
    await meet()
    for (let round = 1; round <= 8; round++) {
      part()
      const lastSet = new Map<number, number>()
      for (let step = 0; step < 4; step++) {
        const [device, value] = [random.below(3), 10 * round + random.below(3)]
        const isSet = random.below(2) === 0
        if (isSet) lastSet.set(device, value)
        await at(device, peer =>
          menu(peer).update('1', old => {
            const { price, likes } = old?.['tea'] ?? expect.unreachable()
            return { tea: { price: isSet ? { value } : price, likes: likes + 1 } }
          })
        )
      }
      await meet()
      if (lastSet.size > 0) expected = [...lastSet.values()]
      const price = (await at(0, peer => menu(peer).get('1'))).value?.['tea']?.price
      expect(new Set((price?.conflicts ?? [price]).map(each => each?.value))).toEqual(
        new Set(expected)
      )
    }
  })
})

test('wrong types and wrong values are refused', async () => {
  expect(() => authored(text())).toThrow('needs a record')
  for (const type of [counter(), record({}), multiValue(text()), number, undefined])
    expect(() => multiValue(type as never)).toThrow('multiValue needs')
  const { at } = await onRing()
  const misfits = [
    5,
    null,
    {},
    { value: 'a' },
    { value: 1, more: 1 },
    { value: 1, conflicts: [null] },
    { value: 1, conflicts: [{ value: 1, wallTimeMs: -1 }] }
  ]
  for (const price of misfits)
    await expect(at(0, edit({ price: price as never }))).rejects.toMatchObject({
      code: 'ERR_VALUE_TYPE'
    })
})
