/**
 * Overlapping long outages, partitions, lost disks and ring changes. `npm run long -- stories` runs
 * more of them.
 */
import { describe, expect, test } from 'vitest'
import type { Step } from '../../long/stories/steps.ts'
import { runStory } from '../../long/stories/story.ts'
import { long, sample } from '../../setup/sample.ts'

/** Stories 41 and 44 have found bugs. */
const firstSeed = 41
const seeds = sample(20)
const seedsPerTest = 5
const timeoutMs = 120_000

describe('whatever happens to the peers, acknowledged writes stay and deleted ones do not return', () => {
  const groups = Array.from(
    { length: seeds / seedsPerTest },
    (_, group) => firstSeed + group * seedsPerTest
  )

  test.each(groups)('stories from %i', { ...long, timeout: timeoutMs }, async from => {
    for (let seed = from; seed < from + seedsPerTest; seed++) {
      const { problems, steps } = await runStory({ seed })
      expect(problems, `story ${seed}\n${steps.join('\n')}`).toEqual([])
    }
  })
})

test('the same seed tells the same story', long, async () => {
  expect(await runStory({ seed: 4 })).toEqual(await runStory({ seed: 4 }))
})

describe('a loss is found', () => {
  const restAfterWrites: Step = async scene => {
    await scene.cluster.run(30_000)
    await scene.rest()
  }
  const loseDisks =
    (count: number): Step =>
    async ({ cluster }) => {
      for (const peer of cluster.peers.slice(0, count)) {
        cluster.crash(peer)
        cluster.peer(peer).storage.wipe()
      }
      for (const peer of cluster.peers) cluster.start(peer)
    }

  test('when all disks are silently wiped', async () => {
    const { problems } = await runStory({
      seed: 1,
      steps: [restAfterWrites, loseDisks(Number.POSITIVE_INFINITY)]
    })
    expect(problems.filter(problem => problem.startsWith('LOST'))).not.toEqual([])
  })

  test('but not when only one disk is wiped', async () => {
    const { problems } = await runStory({ seed: 1, steps: [restAfterWrites, loseDisks(1)] })
    expect(problems.filter(problem => problem.startsWith('LOST'))).toEqual([])
  })
})
