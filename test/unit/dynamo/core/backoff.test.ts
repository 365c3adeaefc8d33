import { expect, test } from 'vitest'
import { backoffMs, jitteredBackoffMs } from '../../../../src/dynamo/core/backoff.ts'

const backoff = { firstMs: 100, longestMs: 1000 }

test('the delay doubles, and stays at its cap when the power overflows', () => {
  const delays = [1, 2, 4, 5, 33, 1026].map(failures => backoffMs(failures, backoff))
  expect(delays).toEqual([100, 200, 800, 1000, 1000, 1000])
})

test('jitter draws one byte, and gives between half of the cap and the cap', () => {
  const bytes = [0, 128, 255]
  const random = { randomBytes: (count: number) => Uint8Array.from(bytes.splice(0, count)) }
  const delays = [5, 33, 1026].map(failures => jitteredBackoffMs(random, failures, backoff))
  expect(delays).toEqual([500, 750, 999])
})
