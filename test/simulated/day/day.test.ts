/** A few days. `npm run long -- day` runs more. */
import { expect, test } from 'vitest'
import { sample } from '../../setup/sample.ts'
import { runDay } from './day.ts'

test.each(Array.from({ length: sample(24) }, (_, index) => index + 1))(
  'writes, text, actions and files have one order, one state and one sign-out: seed %i',
  async seed => {
    const { problems, counts } = await runDay(seed)
    expect(problems).toEqual([])
    expect(counts['end: arrived']).toBeGreaterThan(0)
  }
)

test('a seed gives the same day each time', async () => {
  const [first, second] = [await runDay(0), await runDay(0)]
  expect(first.trace.length).toBeGreaterThan(100)
  expect(second.trace).toEqual(first.trace)
})
