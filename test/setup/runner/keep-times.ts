/**
 * `npm run test:times [-- FOLDER]`: copies the times of the last `npm test` and `npm run test:rest`
 * from `test-results/`, or from FOLDER, to `file-seconds.json`. A file without a new time keeps its
 * old one.
 */
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import recorded from './file-seconds.json' with { type: 'json' }
import { testFiles, type FileSeconds } from './plan.ts'

const [folder = 'test-results'] = process.argv.slice(2)
const measured = globSync('*.seconds.json', { cwd: folder }).flatMap(name =>
  Object.entries(JSON.parse(readFileSync(join(folder, name), 'utf8')) as FileSeconds)
)
if (measured.length === 0) throw new Error(`${folder} has no times. Run .ci/run first.`)
const seconds: FileSeconds = { ...recorded, ...Object.fromEntries(measured) }
const table = Object.fromEntries(
  testFiles()
    .toSorted()
    .map(file => [file, seconds[file]])
)
writeFileSync(
  new URL('file-seconds.json', import.meta.url),
  `${JSON.stringify(table, undefined, 2)}\n`
)
console.log(`Recorded the times of ${measured.length} files.`)
