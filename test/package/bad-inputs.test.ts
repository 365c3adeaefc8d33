/** The catalogue of bad inputs is kept with the design. Each entry has a test whose name or table row has its id. */
import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'

/** The catalogue has the numbers 1 to 118, without every third. */
const ids = Array.from({ length: 118 }, (_, index) => index + 1)
  .filter(number => number % 3 > 0)
  .map(number => `B${String(number).padStart(3, '0')}`)

test('every entry of the catalogue of bad inputs is named by a test', () => {
  const folder = join(import.meta.dirname, '..')
  const code = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter(file => file.endsWith('.test.ts') && basename(file) !== basename(import.meta.filename))
    .flatMap(file => readFileSync(join(folder, file), 'utf8').split('\n'))
    .filter(line => !/^\s*(\/\/|\/?\*)/.test(line))
  const named = new Set(code.join('\n').match(/\bB\d{3}\b/g))
  expect(ids.filter(id => !named.has(id))).toEqual([])
})
