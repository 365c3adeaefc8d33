/** `npm run long -- albums [--seeds 1..100]`: the story of `story.ts`, with each of these seeds. */
import { parseArgs } from 'node:util'
import { Counts } from '../../../../src/dynamo/core/containers/counts.ts'
import { Story } from './story.ts'

const { values } = parseArgs({ options: { seeds: { type: 'string', default: '1..100' } } })
const [first = 1, last = first] = values.seeds.split('..').map(Number)
const totals = new Counts<string>()

for (let seed = first; seed <= last; seed++) {
  const story = new Story(seed)
  await story.run().catch((error: unknown) => {
    console.error(`seed ${seed}:`, error)
    totals.add('failed', 1)
    process.exitCode = 1
  })
  for (const [name, count] of Object.entries({ seeds: 1, ...story.counts, ...story.site.counts }))
    totals.add(name, count)
}
console.log(Object.fromEntries(totals))
