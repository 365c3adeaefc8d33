/** A few runs with roles, invitations and lockouts. `npm run simulate -- --roles` plays many more. */
import { expect, test } from 'vitest'
import { simulateStory } from '../../stories/simulate.ts'

const timeout = 120_000

test.each([1, 2, 3, 4, 5, 6])(
  'nobody gets in, and no edit is lost: seed %i',
  { timeout },
  async seed => {
    const { problems, replay, statistics } = await simulateStory({ seed, roles: true })
    expect(problems, replay).toEqual([])
    expect(statistics.outcomes['roles: checked']).toBeGreaterThan(0)
  }
)

test('a run with roles is decided by its seed, with or without a trace', { timeout }, async () => {
  const options = { seed: 7, people: true, roles: true }
  const { problems, replay, trace, statistics } = await simulateStory({ ...options, trace: true })
  expect(problems, replay).toEqual([])
  expect((await simulateStory({ ...options, trace: true })).trace).toEqual(trace)
  expect((await simulateStory(options)).statistics).toEqual(statistics)
})
