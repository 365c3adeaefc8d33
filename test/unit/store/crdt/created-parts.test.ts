/** What a back end remembers of the entries that it has created. */
import { expect, test } from 'vitest'
import { movingMsMax } from '../../../../src/dynamo/core/limits.ts'
import { CreatedParts } from '../../../../src/store/crdt/created-parts.ts'
import { topOf } from '../../../../src/store/crdt/moves.ts'

const partOf = (list: string, id: string, atMs = 0) => ({
  place: topOf({ list, id }),
  atMs
})

test('sixteen teams with the same 10,000 ids stay within the bound, and the latest are kept', () => {
  const created = new CreatedParts()
  const ids = Array.from({ length: 10_000 }, (_, id) => `${id}`)
  for (const id of ids) for (let team = 0; team < 16; team++) created.add(partOf(`${team}`, id))
  expect(ids.flatMap(id => created.under(id)).length).toBeLessThan(50_020)
  expect(ids.slice(-2900).flatMap(id => created.under(id))).toHaveLength(16 * 2900)
})

test('an entry that is too old for a move is forgotten', () => {
  const created = new CreatedParts()
  for (const [id, atMs] of Object.entries({ old: 0, recent: 1000, new: movingMsMax }))
    created.add(partOf('tasks', id, atMs))
  expect(['old', 'recent', 'new'].map(id => created.under(id).length)).toEqual([0, 1, 1])
})
