/** Pages of 0.10.0, which write no stamps, edit the same entries as today's. */
import { expect, test } from 'vitest'
import { requireHistory } from '../../../setup/release-sources.ts'
import { sample } from '../../../setup/sample.ts'
import { playHistories } from './conflict-histories.ts'
import { storiesWithOldPage } from './old-pages.ts'
import { seeds } from './pages.ts'

requireHistory()

test.each(Object.entries(storiesWithOldPage))(
  "both releases show one value, and today's texts are kept: %s",
  (_title, story) => {
    expect(playHistories(seeds(sample(80)), story)).toBeGreaterThan(20)
  }
)
