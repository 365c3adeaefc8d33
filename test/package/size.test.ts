/**
 * The budgets of a page. `npm run bench -- size` prints the figures, also the total, which has no
 * budget.
 */
import { expect, test } from 'vitest'
import { budgetBytes, bundleSize, sizedApp } from '../setup/bundle-size.ts'

test('an app draws after at most 90 kB of the store, dependencies included', async () => {
  const { first, all } = await bundleSize(sizedApp, 'with dependencies')
  expect(first).toBeLessThanOrEqual(budgetBytes.firstDraw)
  expect(all).toBeGreaterThan(2 * first)
})

test('our code in dynamesh/core has at most 12 kB without the deprecated table of limits', async () => {
  expect((await bundleSize('test/setup/sized-core.ts', 'ours')).all).toBeLessThanOrEqual(
    budgetBytes.core
  )
})
