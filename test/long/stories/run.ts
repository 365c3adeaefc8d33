/**
 * Runs stories (`test/long/stories/`), one seed after the other, and prints those that fail.
 *
 *   npm run long -- stories                        seeds 1 to 100
 *   npm run long -- stories --seeds 101..500    others
 *   npm run long -- stories --seeds 42          one, step by step
 */
import { parseArgs } from 'node:util'
import { runStory } from './story.ts'

const { seeds } = parseArgs({ options: { seeds: { type: 'string', default: '1..100' } } }).values
const [first = 1, last = first] = seeds.split('..').map(Number)
const startedAtMs = performance.now()
let failed = 0
const withoutGraves = { returned: 0, stayed: 0 }
for (let seed = first; seed <= last; seed++) {
  const { problems, steps, withoutGraves: outcome } = await runStory({ seed })
  if (outcome !== undefined) withoutGraves[outcome] += 1
  if (problems.length > 0) failed += 1
  if (problems.length > 0 || first === last)
    console.log([`story ${seed}`, ...steps, ...problems].join('\n  '))
}
const perSecond = ((last - first + 1) * 1000) / (performance.now() - startedAtMs)
console.log(
  `${last - first + 1} stories, of which ${failed} ended badly; ${perSecond.toFixed(1)} per second`
)
const { returned, stayed } = withoutGraves
if (returned + stayed > 0)
  console.log(
    `${returned + stayed} had no graves, and in ${returned} of these a deleted value came back`
  )
process.exitCode = failed === 0 ? 0 : 1
