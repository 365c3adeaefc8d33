/** `ConflictReview`, its hook and the status, as two users of a server see them. */
import { createElement, StrictMode, type ReactNode } from 'react'
import { createRoot } from 'react-dom/client'
import { expect, onTestFinished, test } from 'vitest'
import {
  ConflictReview,
  useConflictReview,
  type ConflictReviewProps,
  type ConflictReviewState
} from '../../src/entry/indexes-react.ts'
import { flag, map, multiValue, number, record, text, type Peer } from '../../src/entry/public.ts'
import { useEntries, useEntry, useHasConflicts } from '../../src/entry/react.ts'
import { eventually } from '../setup/until.ts'
import { reconnect, twoUsers } from '../unit/app/devices.ts'
import { itemsOf, rename, renamedApart, type Item } from '../unit/integrations/renamed-apart.ts'

function mount(Page: () => ReactNode) {
  const main = document.body.appendChild(document.createElement('main'))
  const root = createRoot(main)
  onTestFinished(() => root.unmount())
  root.render(createElement(StrictMode, {}, createElement(Page)))
  const all = (selector: string) => [...main.querySelectorAll<HTMLElement>(selector)]
  const shows = (selector: string, ...texts: readonly unknown[]) =>
    eventually(() => expect(all(selector).map(each => each.textContent)).toEqual(texts))
  return { all, shows }
}

const review = <Value>(props: ConflictReviewProps<Value>) =>
  mount(() => createElement(ConflictReview<Value>, props))

test('both values show as text, with writer and time, until one user chooses', async () => {
  const { ada, ben } = await renamedApart('<img src=x>')
  const words = { time: () => 'today', use: 'Nehmen' }
  const nameOf = (writer: string) => (writer === ben.peerId ? 'Ben' : undefined)
  const hers = review({ collection: itemsOf(ada), words, nameOf })
  const his = review({ collection: itemsOf(ben), words, isReadOnly: true })
  await reconnect(ada)
  await hers.shows('li', 'Soy milk Ben · today Keep', '<img src=x> This device · today Nehmen')
  await his.shows('li', 'Soy milk This device · today ', '<img src=x> Another device · today ')
  await hers.shows('h3, legend, img', '1 to review', 'milk: title')

  const [, button] = hers.all('button')
  button?.dispatchEvent(new MouseEvent('click', { bubbles: true, detail: 2 }))
  expect((await itemsOf(ada).get('milk')).value?.title).toBe('Soy milk')
  button?.click()
  for (const screen of [hers, his]) await screen.shows('section')
  expect((await itemsOf(ben).get('milk')).value?.title).toBe('<img src=x>')
})

test('a choice that fails says why, and its question stays', async () => {
  const { ada } = await renamedApart()
  await reconnect(ada)
  let isClosed = true
  const collection = ada.collection('items', {
    of: record({ title: text(), done: flag() }),
    check: () => {
      if (isClosed) throw new Error('The list is closed.')
    }
  })
  const { all, shows } = review<Item>({ collection })
  await shows('button', 'Keep', 'Use instead')
  all('button')[0]?.click()
  await shows('[role=alert]', expect.stringMatching(/^Your choice was not saved.*is closed/))
  await shows('button', 'Keep', 'Use instead')
  isClosed = false
  all('button')[0]?.click()
  await shows('section')
  expect((await collection.get('milk')).value?.title).toBe('Soy milk')
})

test("a model's collection gets buttons only for the fields that the user may edit", async () => {
  const { ada } = await renamedApart()
  await reconnect(ada)
  const can = (_verb: string, _entry: unknown, field?: string) => field === 'done'
  const { shows } = review({ collection: { ...itemsOf(ada), can } })
  await shows('li > bdi, button, p', 'Soy milk', 'Oat milk')
})

test('nested fields and a multiValue are offered, and a limit cuts no count', async () => {
  const { ada, ben } = await twoUsers()
  const of = record({ notes: map(text()), ml: multiValue(number()) })
  const logOf = (peer: Peer) => peer.collection('log', { of })
  for (const [ml, peer] of [ada, ben].entries()) {
    peer.cutNetwork(true)
    for (const id of ['a', 'b'])
      await logOf(peer).put(id, { notes: { noon: `note ${ml}` }, ml: { value: ml + 5 } })
  }
  await reconnect(ada, ben)
  let state: ConflictReviewState<unknown> | undefined
  const { shows } = mount(() => {
    state = useConflictReview(logOf(ada), { limit: 1 })
    const names = state.fields.map(({ entry, field }) => `${entry.id}.${field}`)
    return createElement('p', {}, `${state.count}: ${names.join(' ')}`)
  })
  await shows('p', '2: a.notes.noon a.ml')
  const choose = (wanted: unknown) =>
    state?.fields
      .flatMap(({ values }) => values)
      .find(({ value }) => value === wanted)
      ?.choose()
  await choose(5)
  await shows('p', '2: a.notes.noon')
  await choose('note 0')
  await shows('p', '1: b.notes.noon b.ml')
  expect((await logOf(ada).get('a')).value).toEqual({ notes: { noon: 'note 0' }, ml: { value: 5 } })
})

test.for([
  ['useEntries', (peer: Peer): unknown => useEntries(itemsOf(peer))],
  ['useEntry', (peer: Peer): unknown => useEntry(itemsOf(peer), 'milk')]
] as const)('the status learns of a conflict that %s has read', async ([, useRead]) => {
  const { ada, ben } = await renamedApart()
  mount(() => (useRead(ben), null))
  const status = mount(() => createElement('output', {}, String(useHasConflicts(ben))))
  await status.shows('output', 'false')
  await reconnect(ada)
  await status.shows('output', 'true')
  await rename(ben, 'Rice milk')
  await status.shows('output', 'false')
})
