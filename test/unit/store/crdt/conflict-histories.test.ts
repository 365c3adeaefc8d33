/** No edit disappears: each text is shown, is a conflict, or was replaced by somebody who saw it. */
import { expect, test } from 'vitest'
import { sample } from '../../../setup/sample.ts'
import { edits, mishaps, playHistories, removals, type Story } from './conflict-histories.ts'
import { seeds } from './pages.ts'

const stories: Record<string, Story> = {
  'three pages lose no text, show no false conflict, and name each writer': {
    steps: 40,
    // A restated value is rightly back, and so is a dismissed one beside an edit that never saw it.
    acts: [...edits.filter(act => act !== 'restate' && act !== 'resolve'), 'set clock'],
    isExact: true
  },
  'no text is lost and counts add up, through visits, restores and wrong clocks': {
    steps: 60,
    acts: [...edits, ...mishaps]
  },
  'no text is lost beside deletes and undos': {
    steps: 60,
    acts: [...edits, ...edits, ...removals, 'undo', ...mishaps]
  }
}

test.each(Object.entries(stories))('%s', (_title, story) => {
  expect(playHistories(seeds(sample(120)), story)).toBeGreaterThan(100)
})
