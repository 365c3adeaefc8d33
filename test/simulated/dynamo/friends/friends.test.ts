import { expect, test } from 'vitest'
import { runFriends } from './friends-run.ts'

test.each([1, 2, 3, 4])(
  'friends who meet read all that any of them knew, in seed %i',
  async seed => {
    const { problems, counts } = await runFriends(seed, 10)
    expect(problems).toEqual([])
    expect(counts.looks).toBeGreaterThan(10)
  }
)
