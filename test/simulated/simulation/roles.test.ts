/** A few runs with roles, invitations and lockouts. `npm run long -- roles` plays many more. */
import { expect, test } from 'vitest'
import { simulateRoles } from '../../stories/people/roles-run.ts'
import { simulateStory } from '../../stories/simulate.ts'
import { requireHistory } from '../../setup/release-sources.ts'
import { loadOldRelease } from './old-page.ts'

// The pages of 0.9.0 come from the repository's history.
requireHistory()
const timeout = 120_000
const oldRelease = await loadOldRelease()

test.each([1, 2, 3, 4, 5, 6])('seed %i, with pages of release 0.9.0', { timeout }, async seed => {
  const { problems, statistics } = await simulateRoles({ seed, roles: true }, oldRelease)
  expect(problems, `npm run long -- roles --seeds ${seed} --trace`).toEqual([])
  expect(statistics.outcomes['roles: checked']).toBeGreaterThan(0)
})

test('a run with roles is decided by its seed, with or without a trace', { timeout }, async () => {
  const options = { seed: 7, people: true, roles: true }
  const { problems, replay, trace, statistics } = await simulateStory({ ...options, trace: true })
  expect(problems, replay).toEqual([])
  expect((await simulateStory({ ...options, trace: true })).trace).toEqual(trace)
  expect((await simulateStory(options)).statistics).toEqual(statistics)
})
