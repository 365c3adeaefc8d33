/** No test falls out of CI, whatever the table of times says. */
import { expect, test } from 'vitest'
import { projectFiles, readText, sourceFiles } from '../setup/project.ts'
import fileSeconds from '../setup/runner/file-seconds.json' with { type: 'json' }
import {
  hasLongTests,
  longestFirst,
  longShare,
  longShares,
  testFiles,
  tiersOf
} from '../setup/runner/plan.ts'
import { testsOfPromises } from '../setup/runner/promises.ts'
import { essentialTests } from '../setup/runner/essentials.ts'
import { filesOutOfTurn, turns } from '../setup/runner/turns.ts'

const files = testFiles()

test.each([
  ['the recorded times', fileSeconds],
  ['no times', {}]
])('with %s, each test file is in exactly one of the two commands', (_, seconds) => {
  const { first, rest } = tiersOf(longestFirst(files, seconds), seconds)
  expect([...first, ...rest].toSorted()).toEqual(projectFiles('test/**/*.test.{ts,tsx}'))
})

test('npm test runs the quick files and the new ones, unless they need a browser', () => {
  const seconds = { 'test/unit/quick': 1, 'test/unit/middle': 2, 'test/unit/slow': 9 }
  expect(tiersOf([...Object.keys(seconds), 'test/unit/new', 'test/e2e/new'], seconds)).toEqual({
    first: ['test/unit/quick', 'test/unit/middle', 'test/unit/new'],
    rest: ['test/unit/slow', 'test/e2e/new']
  })
})

test('npm test runs no file that needs the git history, however quick or new it is', () => {
  const file = 'test/package/create.test.ts'
  for (const seconds of [{}, { [file]: 0 }])
    expect(tiersOf([file], seconds)).toEqual({ first: [], rest: [file] })
})

test('npm test runs the essential files', () => {
  expect(tiersOf(files, fileSeconds).first, 'correct test/setup/runner/essentials.ts').toEqual(
    expect.arrayContaining([...essentialTests])
  )
})

test('each file that takes turns exists, and runs once in a round of commits', () => {
  const taking = files.filter(file => turns.flat().includes(file))
  const round = turns.flatMap((_, commit) =>
    taking.filter(file => !filesOutOfTurn(1001 + commit).includes(file))
  )
  expect(round.toSorted(), 'correct test/setup/runner/turns.ts').toEqual(turns.flat().toSorted())
})

test('every commit runs a test of each promise', () => {
  const [, table = ''] =
    /^\| promise \|([^]*?)\n\n/m.exec(readText('docs/design/guarantees.md')) ?? []
  const quotes = Object.keys(testsOfPromises)
  expect(
    table.match(/^\| \*\*.*/gm)?.filter(row => !quotes.some(quote => row.includes(quote))),
    'name its tests in test/setup/runner/promises.ts'
  ).toEqual([])
  expect(
    Object.values(testsOfPromises)
      .flat()
      .filter(file => !files.includes(file) || turns.flat().includes(file)),
    'in test/setup/runner/promises.ts, name files that exist and that take no turns'
  ).toEqual([])
})

test('each file with long tests runs once in a round of commits', () => {
  const marking = sourceFiles('test').filter(
    file => file !== 'test/setup/sample.ts' && hasLongTests(file)
  )
  const round = Array.from({ length: longShares }, (_, commit) => longShare(files, 1000 + commit))
  expect(marking).toEqual(
    expect.arrayContaining(['test/e2e/web/site.test.ts', 'test/browser/first-database.test.ts'])
  )
  expect(round.flat().toSorted(), 'mark a long test in its own test file').toEqual(marking)
})

test('the longest files start first, and the others stay with their project', () => {
  const seconds = {
    'test/e2e/a': 1,
    'test/unit/b': 2,
    'test/e2e/c': 3,
    'test/e2e/d': 200,
    'test/unit/e': 300
  }
  expect(longestFirst([...Object.keys(seconds), 'test/unit/new'], seconds)).toEqual([
    'test/unit/e',
    'test/e2e/d',
    'test/e2e/c',
    'test/e2e/a',
    'test/unit/new',
    'test/unit/b'
  ])
})
