/** `npm run long -- friends --seeds 1..300`: many random histories of a ring of browsers. */
import { parseArgs } from 'node:util'
import { Counts } from '../../../../src/dynamo/core/containers/counts.ts'
import { outcomesOf } from '../../seed-processes.ts'
import { runFriends } from './friends-run.ts'

const { values } = parseArgs({ options: { seeds: { type: 'string', default: '1..100' } } })
const [first = 1, last = first] = values.seeds.split('..').map(Number)
const totals = new Counts<string>()
let failed = 0
for await (const [seed, { problems, counts }] of outcomesOf(first, last, runFriends)) {
  for (const [name, count] of Object.entries(counts)) totals.add(name, count)
  for (const problem of problems) console.log(`seed ${seed}: ${problem}`)
  if (problems.length > 0) failed += 1
}
console.log([...totals].map(([name, count]) => `${name} ${count}`).join(', '))
console.log(`${last - first + 1 - failed} seeds passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1
