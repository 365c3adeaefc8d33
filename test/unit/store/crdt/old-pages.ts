/** The modules of 0.10.0, whose pages write no stamps, and stories with one such page. */
import { join } from 'node:path'
import { sourcesOfRelease } from '../../../setup/release-sources.ts'
import { edits, mishaps, removals, type Release, type Story } from './conflict-histories.ts'

const load = (path: string): Promise<object> =>
  import(join(sourcesOfRelease('827ddbd4'), 'store', `${path}.ts`))

export const oldRelease = {
  ...(await load('crdt/actors')),
  ...(await load('crdt/deleted-entries')),
  ...(await load('peer/collections/formats')),
  types: await load('crdt/data-types')
} as Release

export const storiesWithOldPage: Record<string, Story> = {
  'counts add up': { steps: 60, acts: [...edits, ...mishaps], oldRelease },
  'with deletes': { steps: 60, acts: [...edits, ...edits, ...removals, ...mishaps], oldRelease },
  'its replaced texts are no conflicts': {
    steps: 20,
    acts: ['update', 'count'],
    oldRelease,
    isExact: true
  }
}
