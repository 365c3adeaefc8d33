/**
 * `npm run bench -- derived [--visits 100000] [--every 1] [--heap-mb 256] [--beside FOLDER|RELEASE]`:
 * what a start costs an app with a derived list, beside the same app without it. Build first.
 * With `--every 100`, one visit in 100 has a row. `--beside` adds another build, such as `5009066`.
 */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { builtRelease } from '../long/operating/built-release.ts'
import { projectFolder } from '../setup/project.ts'
import { releases } from '../setup/releases/fixtures.ts'
import { printTable } from '../setup/table.ts'
import type { Run, Usage } from './derived/app.ts'

const { values } = parseArgs({
  options: {
    visits: { type: 'string', default: '100000' },
    every: { type: 'string', default: '1' },
    'heap-mb': { type: 'string' },
    beside: { type: 'string' }
  }
})
const release = releases.find(({ name }) => name === values.beside)
const other = release ? builtRelease(release) : values.beside && resolve(values.beside)
const folder = mkdtempSync(join(tmpdir(), 'dynamesh-derived-'))
const data = join(folder, 'data')
const results = new Map<string, Usage>()

function runApp(
  task: Run['task'],
  derived: Run['derived'],
  build = projectFolder,
  dataFolder = data
): Usage {
  const size = { visits: Number(values.visits), every: Number(values.every) }
  const run: Run = { build, data: dataFolder, task, derived, ...size }
  const flags = values['heap-mb'] ? [`--max-old-space-size=${values['heap-mb']}`] : []
  const script = join(import.meta.dirname, 'derived', 'app.ts')
  const output = execFileSync(process.execPath, [...flags, script, JSON.stringify(run)])
  const usage = output.toString().trim().split('\n').at(-1) ?? ''
  console.error(`${task}, ${derived}: ${usage}`)
  return JSON.parse(usage) as Usage
}

try {
  runApp('fill', 'none', other)
  // The first start after a bulk write replays the storage's log, and compacts.
  runApp('start', 'none')
  results.set('a start that has never had the list', runApp('start', 'none'))
  results.set('the first build of the list', runApp('derive', 'with a version'))
  runApp('start', 'none')
  results.set('a start without the option, rows on disk', runApp('start', 'none'))
  results.set('a start with the same version', runApp('start', 'with a version'))
  if (other) {
    // An earlier release drops the saved tallies, which the starts below would have to count again.
    const copy = join(folder, 'copy')
    cpSync(data, copy, { recursive: true })
    results.set(`a start of ${values.beside}`, runApp('start', 'without a version', other, copy))
  }
  results.set('a start with changed code', runApp('start', 'without a version'))
  results.set('a start without a version', runApp('start', 'without a version'))
} finally {
  rmSync(folder, { recursive: true, force: true })
  const [base] = results.values()
  const cell = (usage: Usage, figure: keyof Usage): string =>
    `${Math.round(usage[figure])} (${(usage[figure] / (base?.[figure] ?? NaN)).toFixed(2)}×)`
  const figures = ['readyMs', 'readyCpuMs', 'cpuMs', 'peakMb', 'heapMb'] as const
  printTable(
    ['', 'ms to a new row', 'CPU ms to it', 'CPU ms until idle', 'peak MB', 'peak heap MB'],
    [...results].map(([name, usage]) => [name, ...figures.map(figure => cell(usage, figure))])
  )
}
