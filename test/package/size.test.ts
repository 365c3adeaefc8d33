/** The budgets of a page. `npm run bench -- size` prints the figures. */
import { expect, test } from 'vitest'
import { bundleSize, goals } from '../setup/bundle-size.ts'

/** All of our code is far above the goal. This only keeps it from growing unnoticed. */
const allOursBytesMax = 162_000

test('an app draws after less than 70 kB of the store, dependencies included', async () => {
  const { first, all } = await bundleSize('browser-split', 'with dependencies')
  expect(first).toBeLessThan(goals.firstDraw)
  expect(all).toBeGreaterThan(2 * first)
})

test('our code stays within its budgets: in the entry chunk, in all, and in dynamesh/core', async () => {
  const { first, all } = await bundleSize('browser-split', 'ours')
  expect(first).toBeLessThanOrEqual(goals.ours)
  expect(all).toBeLessThanOrEqual(allOursBytesMax)
  expect((await bundleSize('core', 'ours')).all).toBeLessThanOrEqual(goals.core)
})
