/** No edit disappears: each text is shown, is a conflict, or was replaced by somebody who saw it. */
import { expect, test } from 'vitest'
import { sample } from '../../../setup/sample.ts'
import { playHistories, stories } from './conflict-histories.ts'
import { seeds } from './pages.ts'

test.each(Object.entries(stories))('%s', (_title, story) => {
  expect(playHistories(seeds(sample(120)), story)).toBeGreaterThan(100)
})
