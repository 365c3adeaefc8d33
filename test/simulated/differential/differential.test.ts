/** A few seeds of the differential run. `npm run long -- differential` has more. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { projectFolder } from '../../setup/project.ts'
import { requireHistory } from '../../setup/release-sources.ts'
import { newestRelease } from '../../setup/releases/fixtures.ts'
import { buildOf, type Build } from './build.ts'
import { compare } from './compare.ts'
import { familiesOf, programOf } from './families.ts'
import { intendedSince } from './intended.ts'
import type { Program } from './program.ts'

requireHistory()
const { commit } = newestRelease()
const intended = intendedSince(commit)
const comparison = { before: await buildOf(commit), after: await buildOf(), intended }

const seeds = Array.from({ length: 12 }, (_, index) => index + 1)

test.each(seeds.flatMap(seed => familiesOf(seed).map(family => [family, seed] as const)))(
  'the program of %s with seed %i gives the results of the last release',
  async (family, seed) =>
    expect((await compare(comparison, programOf(family, seed))).problem).toBeUndefined()
)

test('a build whose counters do not add up is reported, with a shrunk program', async () => {
  const after: Build = { ...comparison.after, counter: () => comparison.after.number() }
  const task = { kind: 'task', id: 'a' } as const
  const steps: Program['steps'] = [
    { ...task, user: 'ada', call: 'put' },
    { ...task, user: 'cy', call: 'tick' },
    { kind: 'peer', user: 'ben', call: 'go offline' },
    { ...task, user: 'ben', call: 'count' },
    { ...task, user: 'ada', call: 'count' }
  ]
  const { problem } = await compare(
    { ...comparison, after },
    { family: 'edits', topology: 'group', steps }
  )
  expect(problem).toMatch(/before: .*"amount":3.*after: .*"amount":2/s)
  expect(problem).not.toContain('tick')
})

test('each intended difference has its line in the changelog', () => {
  const page = readFileSync(join(projectFolder, 'CHANGELOG.md'), 'utf8').replace(/\n +/g, ' ')
  expect(intended.filter(({ changelog }) => !page.includes(changelog))).toEqual([])
})
