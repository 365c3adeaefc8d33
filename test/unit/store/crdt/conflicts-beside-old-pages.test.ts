/** Pages of 0.10.0, which write no stamps, edit the same entries as today's. */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { sourcesOfRelease } from '../../../setup/release-sources.ts'
import { sample } from '../../../setup/sample.ts'
import { edits, mishaps, playHistories, removals, type Release } from './conflict-histories.ts'
import { seeds } from './pages.ts'

const load = (path: string): Promise<object> =>
  import(join(sourcesOfRelease('827ddbd4'), 'store', `${path}.ts`))
const oldRelease = {
  ...(await load('crdt/actors')),
  ...(await load('crdt/deleted-entries')),
  ...(await load('peer/collections/formats')),
  types: await load('crdt/data-types')
} as Release

test.each([
  ['counts add up', [...edits, ...mishaps]],
  ['with deletes', [...edits, ...edits, ...removals, ...mishaps]]
] as const)("both releases show one value, and today's texts are kept: %s", (_title, acts) => {
  expect(playHistories(seeds(sample(80)), { steps: 60, acts, oldRelease })).toBeGreaterThan(100)
})
