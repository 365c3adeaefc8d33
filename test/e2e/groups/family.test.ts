/** Two of the family's stories, one with each kind of relay. `test/long/family` explains them. */
import { afterAll, expect, test } from 'vitest'
import { startStage } from '../../long/family/stage.ts'
import { requireHistory } from '../../setup/release-sources.ts'

// The stories have pages of the last release, which come from the repository's history.
requireHistory()
const stage = await startStage({ stepMsMax: 120_000 })
afterAll(() => stage[Symbol.asyncDispose]())

// Between them, these stories have a second owner who removes somebody, a viewer who is a member
// again, each end of an invitation, both kinds of lockout, accepted edits and a change of relay.
// Neither has a `brokenOffVisit` or a `cachedPage`, which end after a time.
test.for([
  [1203, 'nodejs'],
  [948, 'workerd']
] as const)(
  'the family of seed %i keeps its entries, photos and members with the relay in %s',
  { timeout: 600_000 },
  async ([seed, relay]) => {
    expect(await stage.play(seed, relay)).toBeUndefined()
  }
)
