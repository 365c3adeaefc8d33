/** Entries that are older than their schema, and schemas that cannot answer at once. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { flag, number, record, set, text, type ValueOf } from '../../../../src/entry/nodejs.ts'
import { defineModel } from '../../../../src/entry/teams.ts'
import { testApp } from '../../../../src/entry/testing.ts'
import { until } from '../../../setup/until.ts'
import { outcomeOf } from './plumbers.ts'

const of = record({
  status: text(),
  price: number(),
  discount: number(),
  from: number(),
  to: number(),
  tags: set(),
  isSent: flag()
})
type Fields = Partial<ValueOf<typeof of>>
const valid = { status: 'paid', price: 100, discount: 0, from: 3, to: 4, tags: [], isSent: false }
const schema = z
  .object({
    status: z.enum(['open', 'paid'], 'Unknown.'),
    price: z.int(),
    discount: z.number(),
    from: z.number(),
    to: z.number(),
    tags: z.array(z.string().max(5, 'Long.')).max(2, 'Many.'),
    isSent: z.boolean()
  })
  .refine(({ price, discount }) => discount <= price, { path: ['discount'], error: 'High.' })
  .refine(({ from, to }) => from < to, 'Ends early.')
  .refine(({ status, isSent }) => status !== 'open' || !isSent, 'Unpaid.')
const asynchronous = z.enum(['ada', 'ben']).refine(async () => true)

async function start() {
  const warn = vi.fn<(line: string) => void>()
  // The edits below name `w: 1`, of which the peer warns too.
  const printed = vi
    .spyOn(console, 'warn')
    .mockImplementation((line: string) => (line.includes('r and w') ? undefined : warn(line)))
  onTestFinished(() => printed.mockRestore())
  const model = defineModel({
    collections: {
      offers: { of, schema },
      strict: { of, schema, strictSchema: true },
      names: { of: text(), schema: asynchronous }
    },
    public: { offers: 'write', strict: 'write', names: 'write' }
  })
  const errors: unknown[] = []
  const app = await testApp({ model, onError: error => errors.push(error) })
  onTestFinished(app.stop)
  const { peer, teams } = await app.logIn('ben')
  let count = 0
  /** What the page says, and what the server says to a page that does not check. */
  const edit = async (name: 'offers' | 'strict', old: Fields, change: Fields) => {
    const outcomes = []
    for (const entries of [teams.everyone[name], peer.collection(name, { of })]) {
      const id = String(++count)
      await app.peer.collection(name, { of }).put(id, { ...valid, ...old })
      outcomes.push(
        await outcomeOf(entries.update(id, was => was && { ...was, ...change }, { w: 1 }))
      )
    }
    return outcomes
  }
  return { edit, warn, errors, peer, names: teams.everyone.names }
}

const stories: readonly [old: Fields, change: Fields, outcome: string][] = [
  [{ status: 'draft' }, { discount: 5000 }, 'The field discount: High.'],
  [{ status: 'draft' }, { to: 1 }, 'Ends early.'],
  [{ status: 'draft' }, { status: 'other' }, 'The field status: Unknown.'],
  [{ status: 'draft' }, { discount: 50 }, 'taken'],
  [{ status: 'draft' }, { isSent: true }, 'taken'],
  [{ status: 'draft', discount: 200 }, { to: 9 }, 'taken'],
  [{ price: 99.5 }, { discount: 50 }, 'taken'],
  [{ to: 3 }, { isSent: true, discount: 5 }, 'taken'],
  [{ to: 3 }, { to: 5 }, 'taken'],
  [{ to: 3 }, { to: 1 }, 'Ends early.'],
  [{ to: 3 }, { from: 9 }, 'Ends early.'],
  [{ to: 3, status: 'open' }, { isSent: true }, 'Unpaid.'],
  [{ tags: ['regular'] }, { tags: ['cash', 'regular'] }, 'taken'],
  [{ tags: ['cash', 'regular'] }, { tags: ['regular'] }, 'taken'],
  [{ tags: ['regular'] }, { tags: ['invoice', 'regular'] }, 'The field tags.0: Long.'],
  [{ tags: ['a', 'b', 'c'] }, { tags: ['a', 'b', 'c', 'd'] }, 'The field tags: Many.']
]

test('an invalid entry takes edits of its valid parts and no new fault, and the operator is warned once', async () => {
  const { edit, warn } = await start()
  for (const [old, change, outcome] of stories)
    expect([old, change, await edit('offers', old, change)]).toEqual([
      old,
      change,
      [outcome, outcome]
    ])
  expect(warn.mock.calls).toEqual([[expect.stringMatching(/\["offers","7"\].*strictSchema/)]])
})

test('with strictSchema, it takes only an edit that mends it', async () => {
  const { edit, warn } = await start()
  expect(await edit('strict', { to: 3 }, { isSent: true })).toEqual(['Ends early.', 'Ends early.'])
  expect(await edit('strict', { to: 3 }, { isSent: true, to: 4 })).toEqual(['taken', 'taken'])
  expect(warn).not.toHaveBeenCalled()
  expect(() => defineModel({ collections: { offers: { of, strictSchema: true } } })).toThrow(
    'schema must be'
  )
})

test('an asynchronous refinement that only valid input reaches is named, and an offline write is kept', async () => {
  const { names, peer, errors } = await start()
  expect(await outcomeOf(names.put('1', 'ada'))).toMatch(/schema is asynchronous.*action/)
  peer.cutNetwork(true)
  await peer.collection('names', { of: text() }).put('2', 'ben')
  peer.cutNetwork(false)
  const refused = peer.refused()
  onTestFinished(refused.subscribe(() => undefined))
  await until(() => refused.snapshot().length > 0)
  expect(refused.snapshot()).toMatchObject([{ item: '2' }])
  expect(errors).toMatchObject([{ code: 'ERR_OPTIONS', details: { schema: 'asynchronous' } }])
})

test('an invalid entry shows its issues, and only who has deleted it may put it back', async () => {
  const model = defineModel({
    collections: { offers: { of, schema } },
    public: { offers: 'write' }
  })
  const warn = vi.spyOn(console, 'warn').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const app = await testApp({ model })
  onTestFinished(app.stop)
  const old = { ...valid, tags: ['regular'] }
  const stored = app.peer.collection('offers', { of })
  await stored.put('1', old)
  const [ada, ben] = [await app.logIn('ada'), await app.logIn('ben')]
  const unchecked = ({ peer }: typeof ada) => peer.collection('offers', { of })
  const { offers } = ada.teams.everyone
  expect((await offers.get('1')).issues).toEqual([{ path: ['tags', '0'], message: 'Long.' }])
  for (const remove of [() => offers.delete('1'), () => offers.clear()]) {
    await remove()
    await app.settled()
    expect(await outcomeOf(unchecked(ben).put('1', old))).toBe('The field tags.0: Long.')
    expect(await outcomeOf(unchecked(ada).put('2', old))).toBe('The field tags.0: Long.')
    expect(await outcomeOf(offers.put('1', old))).toBe('taken')
    await app.settled()
    expect((await stored.get('1')).value).toEqual(old)
  }
  await offers.delete('1')
  const worse = unchecked(ada).put('1', { ...old, to: 1 })
  expect(await outcomeOf(worse)).toBe('Ends early.')
})
