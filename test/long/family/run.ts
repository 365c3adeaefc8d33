/**
 * Plays stories of a family, one after the other, and prints those that end badly.
 *
 *   npm run long -- family --seeds 1..50      odd seeds with the Node.js relay, even ones with workerd
 *   npm run long -- family --seeds 7          one story, step by step
 *   --relay nodejs | workerd                  one relay for all seeds
 *   --build 827ddbd4                          the pages of that commit in place of today's
 *   --step-seconds 20                         how long a step may take
 */
import { parseArgs } from 'node:util'
import { relayKinds } from './relay.ts'
import { startStage } from './stage.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1..50' },
    relay: { type: 'string' },
    build: { type: 'string' },
    'step-seconds': { type: 'string', default: '90' }
  }
})
const [first = NaN, last = first] = values.seeds.split('..').map(Number)
if (!(first <= last)) throw new Error('--seeds takes a number, or a range such as 1..50')
const chosenRelay = relayKinds.find(kind => kind === values.relay)
if (chosenRelay !== values.relay) throw new Error(`--relay takes ${relayKinds.join(' or ')}`)

await using stage = await startStage({
  build: values.build,
  stepMsMax: Number(values['step-seconds']) * 1000,
  log: first === last ? console.log : undefined
})
const failed: number[] = []
for (let seed = first; seed <= last; seed++) {
  const relay = chosenRelay ?? (seed % 2 === 1 ? 'nodejs' : 'workerd')
  const startedAtMs = performance.now()
  const report = await stage.play(seed, relay)
  const seconds = Math.round((performance.now() - startedAtMs) / 1000)
  console.log(report ?? `Story ${seed} ends well (${relay}, ${seconds} s).`)
  if (report !== undefined) failed.push(seed)
}
console.log(
  `${last - first + 1} stories, of which ${failed.length} ended badly. ${failed.join(' ')}`
)
process.exitCode = failed.length === 0 ? 0 : 1
