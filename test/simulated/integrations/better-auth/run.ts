/** `npm run long -- accounts-under-faults --seeds 1..300`: many random runs of the accounts. */
import { parseArgs } from 'node:util'
import { outcomesOf } from '../../seed-processes.ts'
import { runAccounts } from './accounts-run.ts'

const { values } = parseArgs({ options: { seeds: { type: 'string', default: '1..100' } } })
const [first = 1, last = first] = values.seeds.split('..').map(Number)
let [failed, signUps, tokens] = [0, 0, 0]
for await (const [seed, { problems, counts }] of outcomesOf(first, last, runAccounts)) {
  signUps += counts['sign-ups']
  tokens += counts['used tokens']
  if (problems.length > 0) failed += 1
  for (const problem of problems) console.log(`seed ${seed}: ${problem}`)
}
console.log(`${signUps} addresses and ${tokens} tokens were won under faults`)
console.log(`${last - first + 1 - failed} seeds passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1
