import { expect, test } from 'vitest'
import { ClusterTime } from '../../../../src/dynamo/protocol/membership/cluster-time.ts'

test('a write has no time after a sleep that is long beside the grace period, so its tombstone is not reaped early', () => {
  const time = new ClusterTime(undefined, 60_000)
  time.heard({ ms: 0, wallMs: 0 })
  time.follow(5000)
  expect(time.ofWrite({ ms: 100, wallMs: 100 })).toBe(5100)
  expect(time.ofWrite({ ms: 100, wallMs: 11_000 })).toBe(0)
})
