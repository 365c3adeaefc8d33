/** Few random runs have one server whose disk is rolled back, so these have no other fault. */
import { expect, test } from 'vitest'
import { simulateStory } from '../../stories/simulate.ts'

test.each([1, 2, 3, 4, 5, 6])(
  'devices send again what the only server has lost: seed %i',
  { timeout: 120_000 },
  async seed => {
    const faults = ['disk-rollback'] as const
    const { problems, replay } = await simulateStory({ seed, devices: true, peers: 3, faults })
    expect(problems, replay).toEqual([])
  }
)
