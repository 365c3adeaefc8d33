/**
 * What another user puts into an awareness stays data. `npm run long -- editors` has real editors.
 */
import { expect, onTestFinished, test } from 'vitest'
import { Awareness } from 'y-protocols/awareness'
import {
  createAbsolutePositionFromRelativePosition,
  createRelativePositionFromTypeIndex,
  Doc,
  relativePositionToJSON
} from 'yjs'
import { ada, clusterOf } from '../../setup/dynamo/cast.ts'
import { openNote } from './open-doc.ts'

/** Each state is said by a visitor of its own. Gives them as they arrive. */
async function received(
  states: readonly object[],
  doc = new Doc()
): Promise<readonly (Record<string, unknown> | undefined)[]> {
  const [cluster, awareness] = [await clusterOf(1), new Awareness(doc)]
  onTestFinished(() => doc.destroy())
  const { peer } = await openNote(cluster, ada, { doc, awareness })
  for (const [client, state] of states.entries()) {
    const room = peer.presence<unknown>('note:@yjs')
    room.set({ name: '', state: [client, JSON.parse(JSON.stringify(state))] })
    room.subscribe(() => undefined)
  }
  await cluster.run(2000)
  return states.map((_, client) => awareness.getStates().get(client))
}

const end = { type: null, tname: '', item: null, assoc: 0 }
const userWith = (color: unknown): object => ({ user: { name: 'Ben', color, colorLight: color } })

test('colours, and the fields that editors do not read, arrive unchanged', async () => {
  const colours = [
    '#30bced',
    '#30BCED33',
    'teal',
    'rgb(1, 2, 3)',
    'hsl(200deg 80% 50% / 0.5)',
    'oklch(0.7 0.1 200)',
    'var(--ben)'
  ]
  const states = [
    ...colours.map(userWith),
    { user: { name: '<b>', team: { id: 4 } }, selection: ['a'], tool: 'pen' }
  ]
  expect(await received(states)).toEqual(states)
})

test('a colour that is more than a colour is left out, and so is a name that is an object', async () => {
  const colours = [
    'red; inset: 0',
    'url(/a)',
    'rgb(0,0,0) url(/a)',
    'var(--a,url(/a))',
    'red}',
    'red\n;',
    'rgb(/*)',
    '"',
    ['red;'],
    7
  ]
  expect(await received(colours.map(userWith))).toEqual(
    colours.map(() => ({ user: { name: 'Ben' } }))
  )
  expect(await received([{ user: { name: { toString: 1 } } }])).toEqual([{ user: {} }])
})

test('a cursor or a selection that Yjs cannot resolve is null', async () => {
  const ids = [
    7,
    {},
    { client: 1, clock: -1 },
    { client: 1, clock: 0.5 },
    { client: '1', clock: 0 }
  ]
  const positions = [
    {},
    7,
    'a',
    [],
    { tname: {} },
    { ...end, assoc: { valueOf: 1 } },
    ...ids.flatMap(id => [{ item: id }, { type: id }])
  ]
  const states = positions.map(position => ({
    cursor: { anchor: end, head: position },
    selection: { anchor: position, head: end }
  }))
  expect(await received(states)).toEqual(states.map(() => ({ cursor: null, selection: null })))
})

test('a position resolves in both forms of its JSON', async () => {
  const doc = new Doc()
  doc.getText('body').insert(0, 'hello')
  const [anchor, head] = [2, 5].map(index =>
    createRelativePositionFromTypeIndex(doc.getText('body'), index)
  )
  const [state] = await received(
    [{ cursor: { anchor, head: head && (relativePositionToJSON(head) as unknown) } }],
    doc
  )
  const ends = Object.values(state?.['cursor'] as Record<string, NonNullable<typeof head>>)
  expect(
    ends.map(position => createAbsolutePositionFromRelativePosition(position, doc)?.index)
  ).toEqual([2, 5])
})

test('cursors cannot add types to the Doc without end', async () => {
  const doc = new Doc()
  for (let index = 0; index < 256; index++) doc.getText(`${index}`)
  const states = ['0', 'unknown'].map(tname => ({
    cursor: { anchor: { ...end, tname }, head: { ...end, tname } }
  }))
  expect(await received(states, doc)).toEqual([states[0], { cursor: null }])
})

test("a cursor of the app's own arrives, and is null once ProseMirror would read it", async () => {
  const doc = new Doc()
  const states = [
    { cursor: { x: 1, y: 2 } },
    { cursor: 7 },
    { cursor: { anchor: end } },
    { user: 'Ben', cursor: { anchor: end, head: end } }
  ]
  const shown = await received(states, doc)
  expect(shown).toEqual(states)
  doc.getXmlFragment('default')
  expect(shown.map(state => state?.['cursor'])).toEqual(states.map(() => null))
})
