/** `npm run long -- day --seeds 1..1000`, or `--seed 42 --trace` for one day step by step. */
import { parseArgs } from 'node:util'
import { outcomesOf } from '../../seed-processes.ts'
import { runDay } from './day.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1..100' },
    seed: { type: 'string' },
    trace: { type: 'boolean', default: false },
    messages: { type: 'boolean', default: false }
  }
})
const [first = 1, last = first] = (values.seed ?? values.seeds).split('..').map(Number)
if (!Number.isSafeInteger(first) || !Number.isSafeInteger(last) || last < first)
  throw new Error('Give the seeds as --seeds 1..1000, or one as --seed 42.')

const unhandled: string[] = []
process.on('unhandledRejection', error =>
  unhandled.push(`BROKE: nobody catches ${error instanceof Error ? error.stack : String(error)}`)
)
const totals = new Map<string, number>()
const add = (name: string, count: number): unknown =>
  totals.set(name, (totals.get(name) ?? 0) + count)
const play = async (seed: number) => {
  const day = await runDay(seed, values.messages)
  const problems = [...day.problems, ...unhandled.splice(0).slice(0, 1)]
  return { problems, counts: day.counts, trace: values.trace || values.messages ? day.trace : [] }
}
let failed = 0
for await (const [seed, { problems, counts, trace }] of outcomesOf(first, last, play)) {
  if (trace.length > 0) console.log(trace.join('\n'))
  for (const [name, count] of Object.entries(counts)) add(name, count)
  for (const problem of problems) {
    console.log(`seed ${seed}: ${problem}`)
    add(`seeds that fail: ${problem.split(':')[0]}`, 1)
  }
  if (problems.length > 0) failed += 1
  if (seed < last && (seed - first + 1) % 50 === 0)
    console.log(`up to seed ${seed}, ${failed} have failed`)
}
// A name such as `fault: reload` is printed in the line of its group.
const lines = new Map<string, string[]>()
for (const name of [...totals.keys()].sort()) {
  const [group = '', what] = name.split(': ')
  lines.set(group, [...(lines.get(group) ?? []), `${what} ${totals.get(name)}`])
}
for (const [group, counts] of lines) console.log(`${group}: ${counts.join('; ')}`)
console.log(`${last - first + 1 - failed} seeds passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1
