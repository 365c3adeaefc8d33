import { expect, test } from 'vitest'
import { DialBudget } from '../../../src/adapters/libp2p/dialling/dial-budget.ts'
import { dialsOfHostPerMinuteMax, dialsPerMinuteMax } from '../../../src/dynamo/core/limits.ts'

test('dials are limited to a few a minute per port and a few dozen per host, and other targets are unaffected', () => {
  const budget = new DialBudget()
  const taken = (count: number, port: (dial: number) => string, nowMs: number): number =>
    Array.from({ length: count }, (_, dial) => budget.take(nowMs, '10.0.0.7', port(dial))).filter(
      Boolean
    ).length
  expect(taken(100, () => '4001', 0)).toBe(dialsPerMinuteMax)
  expect(taken(1000, String, 30_000)).toBe(dialsOfHostPerMinuteMax - dialsPerMinuteMax)
  expect(budget.take(30_000, '10.0.0.8', '4001')).toBe(true)
  expect(taken(100, () => '4001', 60_000)).toBe(dialsPerMinuteMax)
})

test('relayed dials to closed tabs do not use up the budget for dialling the edge peer itself', () => {
  const budget = new DialBudget()
  const taken = (isRelayed: boolean): number =>
    Array.from({ length: 100 }, () => budget.take(0, '10.0.0.7', '4001', isRelayed)).filter(Boolean)
      .length
  expect(taken(true)).toBe(dialsPerMinuteMax)
  expect(taken(false)).toBe(dialsPerMinuteMax)
})
