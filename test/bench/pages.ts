/**
 * `npm run bench -- pages [--items 10000] [--rounds 3] [--only dynamesh,yjs,tinybase,dexie]`: what
 * a list costs a real page, beside Yjs, TinyBase and Dexie. Times are CPU time of the main thread.
 * The contenders take turns, and each figure is the median of its rounds.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { printTable } from '../setup/table.ts'
import { servers } from './pages/servers.ts'
import { figures, measure, type Figures } from './pages/visits.ts'

const { values } = parseArgs({
  options: {
    items: { type: 'string', default: '10000' },
    rounds: { type: 'string', default: '3' },
    only: { type: 'string', default: Object.keys(servers).join() }
  }
})
const results = new Map(values.only.split(',').map(name => [name, [] as Figures[]]))

for (let round = 1; round <= Number(values.rounds); round++) {
  for (const [contender, rounds] of results) {
    console.error(`round ${round}: ${contender}`)
    const folder = await mkdtemp(join(tmpdir(), 'dynamesh-pages-'))
    try {
      rounds.push(await measure(contender, Number(values.items), folder))
    } finally {
      await rm(folder, { recursive: true, force: true, maxRetries: 5 })
    }
  }
}

const shown = (value: number): string =>
  value.toLocaleString(
    'en',
    value < 10 ? { maximumSignificantDigits: 2 } : { maximumFractionDigits: 0 }
  )
const medianOf = (rounds: readonly Figures[], figure: keyof Figures): number =>
  rounds.map(each => each[figure]).sort((a, b) => a - b)[rounds.length >> 1] ?? NaN

printTable(
  [`${shown(Number(values.items))} items`, ...results.keys()],
  Object.entries(figures).map(([figure, title]) => [
    title,
    ...Array.from(results.values(), rounds => shown(medianOf(rounds, figure as keyof Figures)))
  ])
)
