import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { hybridTime, wallTimeMs } from '../../../../src/dynamo/core/versions/hybrid-clock.ts'

const NOVEMBER_2026 = 1_793_000_000_000
const TEN_YEARS = 10 * 365 * 86_400_000
const wall = fc.integer({ min: 0, max: 2 ** 42 })

describe('the time of a write', () => {
  test('is what the wall clock shows', () => {
    expect(wallTimeMs(hybridTime(NOVEMBER_2026, []))).toBe(NOVEMBER_2026)
  })

  test('is later than that of every sibling, whatever the clocks of their writers said', async () => {
    await fc.assert(
      fc.property(wall, fc.array(wall), (reading, others) => {
        const beside = others.map(other => hybridTime(other, []))
        const time = hybridTime(reading, beside)
        expect(wallTimeMs(time)).toBeGreaterThanOrEqual(reading)
        for (const other of beside) expect(time).toBeGreaterThan(other)
      })
    )
  })

  test('is right again as soon as the clock is', () => {
    const wrong = hybridTime(NOVEMBER_2026 + TEN_YEARS, [])
    expect(wallTimeMs(wrong)).toBe(NOVEMBER_2026 + TEN_YEARS)
    expect(wallTimeMs(hybridTime(NOVEMBER_2026, []))).toBe(NOVEMBER_2026)
  })

  test.each([Number.NaN, Infinity, -Infinity, -5, 1e300, 0.5])(
    'can be stored where the wall clock says %s',
    reading => {
      const time = hybridTime(reading, [10])
      expect(time).toBeGreaterThan(10)
      expect(Number.isSafeInteger(time)).toBe(true)
      expect(Number.isSafeInteger(hybridTime(reading, [Number.MAX_SAFE_INTEGER]))).toBe(true)
    }
  )
})
