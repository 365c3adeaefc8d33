/** `npm run long -- rules --seeds 1..1000`: many random runs of actions, `agree` and `derive`. */
import { parseArgs } from 'node:util'
import { outcomesOf } from '../../seed-processes.ts'
import { excuses, runRules } from './rules-run.ts'

const { values } = parseArgs({ options: { seeds: { type: 'string', default: '1..100' } } })
const [first = 1, last = first] = values.seeds.split('..').map(Number)
const totals = new Map<string, number>()
let failed = 0
for await (const [seed, { problems, counts }] of outcomesOf(first, last, runRules)) {
  for (const [name, count] of Object.entries(counts))
    totals.set(name, (totals.get(name) ?? 0) + count)
  for (const problem of problems) console.log(`seed ${seed}: ${problem}`)
  for (const excuse of Object.values(excuses))
    if (counts[excuse] === 1) console.log(`seed ${seed} is excused: ${excuse}`)
  if (problems.length > 0) failed += 1
  if ((seed - first) % 50 === 49 && seed < last) console.log(`up to seed ${seed}, ${failed} failed`)
}
const excused = Object.values(excuses).map(
  excuse => `${totals.get(excuse) ?? 0} seeds were excused because ${excuse}`
)
for (const excuse of Object.values(excuses)) totals.delete(excuse)
console.log([...totals].map(([name, count]) => `${name} ${count}`).join(', '))
console.log(excused.join('\n'))
console.log(`${last - first + 1 - failed} seeds passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1
