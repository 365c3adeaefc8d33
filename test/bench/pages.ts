/**
 * `npm run bench -- pages [--items 10000] [--rounds 3] [--only dynamesh,rendered,yjs,…]
 * [--steps far,phone,reopen,reads,days,slow] [--beside COMMIT]`: what a list costs a real page,
 * beside Yjs, TinyBase, PouchDB and Dexie. `--beside` adds the page and the server of another commit
 * of dynamesh. Times are CPU time of the main thread. The contenders take turns, and each figure is
 * the median of its rounds.
 */
import { rm } from 'node:fs/promises'
import { parseArgs } from 'node:util'
import { newFolder } from '../setup/folders.ts'
import { printMedians } from '../setup/table.ts'
import { servers } from './pages/servers.ts'
import type { Contender } from './pages/site.ts'
import { figures, measure, steps, type Figures } from './pages/visits.ts'

const { values } = parseArgs({
  options: {
    items: { type: 'string', default: '10000' },
    rounds: { type: 'string', default: '3' },
    only: { type: 'string', default: Object.keys(servers).join() },
    steps: { type: 'string', default: steps.join() },
    beside: { type: 'string' }
  }
})
const wanted = values.steps.split(',')
if (!wanted.every(name => steps.some(step => step === name)))
  throw new Error(`The steps are ${steps.join()}.`)
const contenders: Contender[] = values.only.split(',').map(name => ({ name }))
if (values.beside !== undefined) contenders.push({ name: 'dynamesh', commit: values.beside })
const titleOf = ({ name, commit }: Contender): string => commit ?? name
const results = new Map(contenders.map(contender => [contender, [] as Figures[]]))

for (let round = 1; round <= Number(values.rounds); round++) {
  for (const [contender, rounds] of results) {
    const folder = newFolder('pages')
    try {
      rounds.push(await measure(contender, Number(values.items), wanted, folder))
      console.error(`round ${round}, ${titleOf(contender)}: ${JSON.stringify(rounds.at(-1))}`)
    } finally {
      await rm(folder, { recursive: true, force: true, maxRetries: 5 })
    }
  }
}

printMedians(
  `${values.items} items`,
  figures,
  Array.from(results, ([contender, rounds]) => [titleOf(contender), rounds])
)
if (contenders.some(({ name }) => name === 'rendered'))
  console.log('"rendered" is dynamesh with its first rows in the HTML. The others could do so too.')
