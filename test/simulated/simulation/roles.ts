/**
 * `npm run long -- roles`: the runs of `npm run simulate -- --roles`, one after the other, with the real
 * code of release 0.9.0 in its pages. It prints each seed that fails, and how often each step happened.
 *
 *   --seeds 1..200   these seeds (default: 1..50)
 *   --trace          prints what the people do
 */
import { parseArgs } from 'node:util'
import { simulateRoles } from '../../stories/people/roles-run.ts'
import { loadOldRelease } from './old-page.ts'

const { seeds, trace } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1..50' },
    trace: { type: 'boolean', default: false }
  }
}).values
const [first = Number.NaN, last = first] = seeds.split('..').map(Number)
if (!(first <= last))
  throw new Error(`--seeds takes a range like 1..200, and '${seeds}' is not one.`)

const oldRelease = await loadOldRelease()
const totals = new Map<string, number>()
let passed = 0
for (let seed = first; seed <= last; seed++) {
  const result = await simulateRoles({ seed, roles: true, trace }, oldRelease)
  for (const line of result.trace) if (line.includes(' APP ')) console.log(line)
  for (const problem of result.problems) console.log(`seed ${seed}: ${problem}`)
  for (const [what, count] of Object.entries(result.statistics.outcomes))
    totals.set(what, (totals.get(what) ?? 0) + count)
  if (result.ok) passed += 1
}
for (const what of [...totals.keys()].sort()) console.log(`${totals.get(what)}`.padStart(6), what)
console.log(`${passed} of ${last - first + 1} seeds passed`)
process.exitCode = passed === last - first + 1 ? 0 : 1
