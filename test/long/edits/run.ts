/** `npm run long -- edits --seeds 1..1000`: many random histories of one entry, against a ledger. */
import { parseArgs } from 'node:util'
import { playHistories, stories } from '../../unit/store/crdt/conflict-histories.ts'
import { storiesWithOldPage } from '../../unit/store/crdt/old-pages.ts'

const { values } = parseArgs({ options: { seeds: { type: 'string', default: '1..1000' } } })
const [first = 1, last = first] = values.seeds.split('..').map(Number)
let conflicts = 0
let failed = 0
for (let seed = first; seed <= last; seed++) {
  for (const [title, story] of Object.entries({ ...stories, ...storiesWithOldPage })) {
    try {
      conflicts += playHistories([seed], story)
    } catch (error) {
      console.log(`${title}: ${String(error)}`)
      failed += 1
    }
  }
}
console.log(`${last - first + 1} seeds, ${conflicts} conflicts read, ${failed} histories failed`)
process.exitCode = failed === 0 ? 0 : 1
