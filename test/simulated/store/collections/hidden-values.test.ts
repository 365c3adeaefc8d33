/** A stored value that the reader's type does not show is named in the entry's `issues`. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import {
  authored,
  counter,
  map,
  multiValue,
  number,
  record,
  register,
  resolveConflicts,
  set,
  text,
  type DataType,
  type Peer
} from '../../../../src/entry/public.ts'
import { ada as alone, clusterOf } from '../../../setup/dynamo/cast.ts'
import { onRing } from './three-devices.ts'

const [ada, ben, cem] = [0, 1, 2]
const hiddenIn = ({ issues }: { issues?: readonly object[] }) =>
  issues?.map(issue => [Reflect.get(issue, 'path'), Reflect.get(issue, 'stored')] as unknown)

test('a field that has changed its type has an issue, wherever it lies', async () => {
  const kinds: readonly (readonly [DataType<unknown>, value: unknown, stored?: unknown])[] = [
    [text(), 'five', 'five'],
    [number(), 5, 5],
    [counter(), 6, 6],
    [set(), ['five']],
    [record({ name: text() }), { name: 'five' }],
    [map(text()), { name: 'five' }]
  ]
  const places: readonly (readonly [
    (type: DataType<unknown>) => DataType<unknown>,
    (value: unknown) => unknown,
    path: readonly string[]
  ])[] = [
    [type => type, value => value, []],
    [
      votes => record({ polls: map(record({ votes })) }),
      votes => ({ polls: { a: { votes } } }),
      ['polls', 'a', 'votes']
    ]
  ]
  await (
    await clusterOf(1)
  ).ask(alone, async peer => {
    for (const [typeWith, valueWith, path] of places)
      for (const [at, [old, value, stored]] of kinds.entries()) {
        const list = `list-${path.length}-${at}`
        await peer.collection(list, { of: typeWith(old) }).put('1', valueWith(value))
        for (const [now] of kinds) {
          const item = await peer.collection(list, { of: typeWith(now) }).get('1')
          expect(hiddenIn(item)).toEqual(now === old ? undefined : [[path, stored]])
        }
      }
  })
})

test('a count that was a number keeps its issue after a vote, unless it was 0', async () => {
  await (
    await clusterOf(1)
  ).ask(alone, async peer => {
    const old = peer.collection('polls', { of: record({ votes: number() }) })
    const now = peer.collection('polls', { of: record({ votes: counter() }) })
    for (const votes of [0, 5]) {
      await old.put(`${votes}`, { votes })
      await now.update(`${votes}`, poll => poll && { votes: poll.votes + 1 })
    }
    expect((await now.entries()).entries.map(hiddenIn)).toEqual([undefined, [[['votes'], 5]]])
  })
})

test('a wrapper, a further field and a removed key are no issue', async () => {
  await (
    await clusterOf(1)
  ).ask(alone, async peer => {
    const of = authored(record({ price: multiValue(number()), note: text(), tags: map(set()) }))
    const full = peer.collection('costs', { of })
    await full.put('1', { price: { value: 9 }, note: 'hot', tags: { a: ['b'] } })
    await full.update('1', cost => cost && { ...cost, tags: {} })
    const plain = peer.collection('costs', { of: record({ price: number(), tags: map(text()) }) })
    for (const costs of [full, plain]) expect(await costs.get('1')).not.toHaveProperty('issues')
  })
})

const loose = (peer: Peer) => peer.collection('units', { of: record({ unit: register('kg') }) })
const strict = (peer: Peer) =>
  peer.collection('units', { of: record({ unit: register('kg', z.enum(['kg', 'l'])) }) })
const setTo = (unit: string) => (peer: Peer) => loose(peer).update('1', () => ({ unit }))

async function withUnits(earlier: string, later: string) {
  const devices = await onRing()
  await devices.at(ada, setTo('kg'))
  await devices.meet()
  devices.part()
  await devices.at(ada, setTo(earlier))
  await devices.at(ben, setTo(later))
  await devices.meet()
  return { ...devices, item: await devices.at(cem, peer => strict(peer).get('1')) }
}

test.each([
  ['l', 'cup', 'kg'],
  ['cup', 'l', 'l']
])('of %s and %s, a stricter register names the word that it hides', async (one, other, unit) => {
  const { item } = await withUnits(one, other)
  expect(item.value).toEqual({ unit })
  expect(hiddenIn(item)).toEqual([[['unit'], 'cup']])
})

test('a choice of the fallback leaves a hidden word that has arrived since', async () => {
  const { at, meet, item } = await withUnits('l', 'cup')
  await at(ben, setTo('mug'))
  await meet()
  const after = await at(cem, async peer => {
    await resolveConflicts(strict(peer), '1', item.conflicts?.unit, { value: 'kg' })
    return strict(peer).get('1')
  })
  expect(hiddenIn(after)).toEqual([[['unit'], 'mug']])
})

test.each([
  ['l', 'cup'],
  ['cup', 'l']
])('of %s and %s, a stricter multiValue names the hidden word once', async (...units) => {
  const { at, part, meet } = await onRing()
  part()
  for (const [who, value] of units.entries())
    await at(who, peer => peer.collection('units', { of: multiValue(text()) }).put('1', { value }))
  await meet()
  const of = multiValue(register('kg', z.enum(['kg', 'l'])))
  const item = await at(cem, peer => peer.collection('units', { of }).get('1'))
  expect(hiddenIn(item)).toEqual([[[], 'cup']])
})
