import { expect, test } from 'vitest'
import { FairShare } from '../../../../src/dynamo/core/fair-share.ts'

test('a holder that asks for everything gets half, which leaves room for later holders', () => {
  const share = new FairShare<string>()
  const fill = (holder: string): number => {
    let held = 0
    for (; share.hasCapacity(holder, 100); held++) share.take(holder, 1)
    return held
  }
  expect([fill('flood'), fill('second'), fill('third')]).toEqual([50, 25, 13])
  share.giveBack('flood', 50)
  expect(share.hasCapacity('fourth', 100)).toBe(true)
  expect(fill('third') + 13).toBeGreaterThan(30)
})
