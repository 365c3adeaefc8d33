/** A model's rules hold for the values that a field does not show. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import {
  authored,
  flag,
  map,
  record,
  resolveConflicts,
  text,
  type Peer,
  type ValueOf
} from '../../../src/entry/public.ts'
import { defineModel } from '../../../src/entry/teams.ts'
import type { Dotted } from '../../../src/store/api/data-types.ts'
import { bylineOf, tagIn } from '../../../src/store/crdt/bylines.ts'
import {
  leafOf,
  storeOf,
  textOfStore,
  withChildren,
  WRITERS_NODE
} from '../../../src/store/crdt/dot-store.ts'
import { bylinesOf } from '../../../src/store/crdt/writers.ts'
import { outcomeOf } from '../../nodejs/app/model/plumbers.ts'
import { checkedFirm } from './checked-firm.ts'

const job = authored(
  record({ title: text(), owner: text(), done: flag(), notes: text(), rooms: map(text()) })
)
type Job = ValueOf<typeof job>
const first: Job = { title: 'Boiler', owner: 'ada', done: false, notes: '', rooms: { a: 'Hall' } }
const model = defineModel({
  collections: { jobs: { of: job, schema: z.object({ notes: z.string().max(10, 'Too long.') }) } },
  roles: {
    boss: { jobs: 'write', members: 'manage' },
    technician: { jobs: { add: ['title'], edit: ['done', 'notes'], delete: true } },
    clerk: {
      jobs: { edit: true, if: ({ before, after }) => before?.owner === after?.owner || 'Fixed.' }
    }
  }
})

type Node = [values: Dotted[], children: [string, Node][]]
const key = ['jobs:firm', '1'] as const

function below(node: Node, [name, ...rest]: readonly string[]): Node {
  if (name === undefined) return node
  if (!node[1].some(([each]) => each === name)) node[1].push([name, [[], []]])
  return below(node[1].find(([each]) => each === name)?.[1] as Node, rest)
}

/** Changes the values of the node at this path. */
type Forgery = readonly [path: string, change: (values: Dotted[]) => Dotted[]]
const adding = (path: string, ...more: Dotted[]): Forgery => [path, values => [...values, ...more]]
const loser = (value: unknown, stamp = '*AAAAbbbbb'): Dotted => [stamp, 1, 5, JSON.stringify(value)]
const withoutLosers = (path: string): Forgery => [path, values => values.slice(-1)]

async function forged(peer: Peer, [path, change]: Forgery) {
  const { texts, context } = await peer.get(key)
  const stored = JSON.parse(texts[0] ?? '') as [number, unknown, Node]
  const node = below(stored[2], path.split(' '))
  node[0] = change(node[0])
  return { text: JSON.stringify(stored), context }
}

/** Ada and Cem have both changed the title, the owner, the notes and a room. */
async function firmWithConflicts() {
  const firm = await checkedFirm<Job>(model)
  await firm.office.put(first)
  const [ada, ben, eva] = [
    await firm.device('boss'),
    await firm.device('technician'),
    await firm.device('clerk')
  ]
  const values = (name: string) => ({ title: name, owner: name, notes: name, rooms: { a: name } })
  await ada.read()
  await ada.offline(async () => {
    await ada.edit(() => values('ada2'))
    await firm.cluster.run(1000)
    await firm.office.edit(() => values('cem'))
  })
  await firm.office.edit(() => ({ done: true }))
  const conflicts = () => firm.office.ask(async jobs => (await jobs.get('1')).conflicts)
  return { ...firm, ada, ben, eva, conflicts }
}

test('a client that checks nothing cannot add, drop or prepare a losing value', async () => {
  const { ada, ben, eva, conflicts } = await firmWithConflicts()
  const before = await conflicts()
  expect(Object.keys(before ?? {})).toEqual(['notes', 'owner', 'rooms.a', 'title'])
  const closed = (field: string) => `You may not change the field ${field}.`
  const misfit = 'The field notes does not fit its type.'
  const junk = 'The value does not fit its type.'
  const many = Array.from({ length: 65 }, (_, at) => loser(`${at}`, `*AAAA${10_000 + at}`))
  const strangers = Array.from({ length: 300 }, (_, at) => `peer${at}`).join(' ')
  const stories: readonly (readonly [typeof ben, Forgery, string])[] = [
    [ben, adding('.title =', loser('Free')), closed('title')],
    [ben, adding('.title =', ['', 0, 0, '"Free"']), closed('title')],
    [ben, adding('.rooms /a =', loser('Free')), closed('rooms')],
    [ben, withoutLosers('.title ='), closed('title')],
    [ben, withoutLosers('.rooms /a ='), closed('rooms')],
    // The longer stamp would swallow an edit that is still on its way.
    [
      ben,
      ['.title =', all => all.map(([stamp, ...rest]) => [`${stamp}ccccc(9)`, ...rest])],
      closed('title')
    ],
    [eva, adding('.owner =', loser('eva')), 'Fixed.'],
    [eva, withoutLosers('.owner ='), 'Fixed.'],
    [ada, adding('.notes =', loser('Far too long')), 'The field notes: Too long.'],
    [ada, adding('.notes =', loser(7)), misfit],
    [ada, adding('.notes =', loser('a', '*short')), misfit],
    [ada, adding('.notes =', loser('a', '*AAAAbbbbb{2}')), misfit],
    [ada, adding('.notes =', loser('a', `*AAAAbbbbbccccc(${'9'.repeat(30)})`)), misfit],
    [ada, adding('.notes =', loser('a', `*AAAAbbbbb${'ccccc'.repeat(4000)}`)), misfit],
    [ada, adding('.notes =', ...many), misfit],
    [ada, adding('=', loser('5 ben')), junk],
    [ada, adding('@w', [strangers, 0, 0, '0']), junk],
    [ada, adding('@w', ['x'.repeat(200), 0, 0, '0']), junk],
    [ada, adding('@w', ['ben', 0, 0, '"cargo"']), junk]
  ]
  for (const [at, [device, forgery, wanted]] of stories.entries()) {
    const outcome = await device.ask(async (_, peer) => {
      const { text, context } = await forged(peer, forgery)
      return outcomeOf(peer.put(key, context, text, { w: 1 }))
    })
    expect([at, outcome]).toEqual([at, wanted])
  }
  expect(await conflicts()).toEqual(before)
})

test('nor can it rename, drop or obscure the writers of a closed field', async () => {
  const { ben, conflicts } = await firmWithConflicts()
  const before = await conflicts()
  const asBen = (byline: string) => bylineOf(ben.id, tagIn(byline))
  const forgeries: readonly ((bylines: readonly string[]) => readonly string[])[] = [
    bylines => bylines.map(asBen),
    bylines => bylines.slice(1),
    bylines => [...bylines, ...bylines.map(asBen)]
  ]
  for (const forge of forgeries) {
    const outcome = await ben.ask(async (_, peer) => {
      const { texts, context } = await peer.get(key)
      const store = storeOf(texts[0] ?? '')
      const list = leafOf([forge(bylinesOf(store)).join(' '), 0, 0, '0'])
      const root = withChildren(store.root, [[WRITERS_NODE, list]])
      return outcomeOf(peer.put(key, context, textOfStore({ ...store, root }), { w: 1 }))
    })
    expect(outcome).toBe('You may not change the field owner.')
  }
  expect(await conflicts()).toEqual(before)
})

test('nor does a new entry, or the delete of a sibling, get past a role', async () => {
  const { ben, conflicts } = await firmWithConflicts()
  const before = await conflicts()
  const outcomes = await ben.ask(async (jobs, peer) => {
    const { text, context } = await forged(peer, withoutLosers('.title ='))
    await peer.put(key, null, text, { w: 1 })
    const uncovering = await outcomeOf(peer.delete(key, context, { w: 1 }))
    await jobs.put('2', { ...first, owner: '', rooms: {} })
    const stored = JSON.parse((await peer.get([key[0], '2'])).texts[0] ?? '') as Node[]
    below(stored[2] as Node, ['.owner', '='])[0].push(loser('ben'))
    const adding = peer.put([key[0], '3'], null, JSON.stringify(stored), { w: 1 })
    return [uncovering, await outcomeOf(adding)]
  })
  expect(outcomes).toEqual([
    'This entry has changed meanwhile.',
    'You may not set the field owner.'
  ])
  expect(await conflicts()).toEqual(before)
})

test('resolving is a change of that field, and other edits carry the conflicts along', async () => {
  const { ben, eva, conflicts } = await firmWithConflicts()
  const dismiss = (device: typeof ben, field: string) =>
    device.ask(async jobs =>
      outcomeOf(resolveConflicts(jobs, '1', (await jobs.get('1')).conflicts?.[field]))
    )
  expect(await dismiss(ben, 'title')).toBe('You may not change the field title.')
  expect(await dismiss(eva, 'owner')).toBe('Fixed.')
  expect(await dismiss(ben, 'notes')).toBe('taken')
  expect(await dismiss(eva, 'rooms.a')).toBe('taken')
  await ben.offline(() => ben.edit(() => ({ done: false })))
  expect(await ben.unsent()).toEqual([])
  expect(Object.keys((await conflicts()) ?? {})).toEqual(['owner', 'title'])
})

test('an offline edit that loses is kept, however often a closed field has changed since', async () => {
  const { cluster, office, ben, conflicts, device } = await firmWithConflicts()
  await ben.read()
  await ben.offline(async () => {
    await ben.edit(() => ({ notes: 'Leaks' }))
    for (let visit = 0; visit < 6; visit++)
      await (await device('boss')).edit(() => ({ title: `Title ${visit}` }))
    await cluster.run(1000)
    await office.edit(() => ({ notes: 'Dry' }))
  })
  expect(await ben.unsent()).toEqual([])
  const { title, notes } = (await conflicts()) ?? {}
  expect([title, notes]).toMatchObject([undefined, [{ value: 'Leaks' }]])
})
