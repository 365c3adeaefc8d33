/** The run of a release's own tests picks the right files, and lets no failure pass unseen. */
import { rmSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import type { ListedFailure } from '../long/old-tests/listed-failures.ts'
import { publicTestsIn } from '../long/old-tests/public-tests.ts'
import { verdictOn, type Outcome } from '../long/old-tests/verdict.ts'
import { newFolder } from '../setup/folders.ts'
import { writeFiles } from './releases/programs.ts'

test('a file is taken if it or one of its helpers uses something public', () => {
  const tree = newFolder('old-tests')
  onTestFinished(() => rmSync(tree, { recursive: true }))
  const importing = (path: string): string => `import { name } from '${path}'`
  writeFiles(tree, {
    'test/setup/peers.ts': importing('../../src/entry/nodejs.ts'),
    'test/setup/circle.ts': importing('./circle.ts'),
    'test/nodejs/direct.test.ts': importing('../../src/entry/files.ts'),
    'test/nodejs/helped.test.ts': importing('../setup/peers.ts'),
    'test/e2e/web/page.test.ts': '',
    'test/unit/inside.test.ts':
      importing('../../src/core/ring.ts') + importing('../setup/circle.ts'),
    'test/package/manual.test.ts': importing('../setup/peers.ts')
  })
  expect(publicTestsIn(tree)).toEqual([
    'test/e2e/web/page.test.ts',
    'test/nodejs/direct.test.ts',
    'test/nodejs/helped.test.ts'
  ])
})

const outcome = (title: string, state: Outcome['state'], file = 'a'): Outcome => ({
  file,
  title,
  state
})
const listed: readonly ListedFailure[] = [
  { file: 'a', titles: ['known'], kind: 'corrected', reason: 'It counted twice.' },
  { file: 'b', titles: ['elsewhere'], kind: 'inside', reason: 'Its module has gone.' }
]
const known = outcome('known', 'failed')

test.each([
  ['a listed failure is no problem', [known, outcome('other', 'passed')], []],
  ['a listed test may be skipped', [outcome('known', 'skipped'), outcome('other', 'passed')], []],
  ['any other failure is reported', [known, outcome('other', 'failed')], ['FAILS']],
  [
    'an uncaught error is reported beside a listed failure',
    [known, outcome('', 'failed', '')],
    ['FAILS']
  ],
  ['a listed test that passes again is reported', [outcome('known', 'passed')], ['IS LISTED']],
  ['a file that has not run is reported', [], ['IS LISTED', 'HAS NOT RUN', 'NO TEST']]
])('%s', (_title, outcomes, problems) => {
  expect(verdictOn(['a'], outcomes, listed).problems).toEqual(
    problems.map((start): unknown => expect.stringContaining(start))
  )
})
