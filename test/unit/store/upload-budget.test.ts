/** The monthly cost of the continuous backup rests on this bound. */
import { expect, test } from 'vitest'
import { UploadBudget } from '../../../src/store/backup/upload-budget.ts'

test.each([
  ['never', () => 0, 20],
  ['always', () => 1, 3600],
  ['at times', (uploads: number) => uploads % 2, 3600]
])('with a backlog %s, a day has one upload a second and one burst', (_name, backlogsAt, burst) => {
  const budget = new UploadBudget(1000)
  let uploads = 0
  for (let nowMs = 0; nowMs < 86_400_000; nowMs = Math.max(nowMs, budget.allowedAtMs)) {
    budget.spend(nowMs)
    budget.backlogs = backlogsAt(++uploads)
  }
  expect(uploads).toBe(86_400 + burst)
})
