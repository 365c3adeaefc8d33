import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import { pause } from '../../../src/store/support/pause.ts'

test('a pause ends by its timer or by its signal, and leaves neither behind', async () => {
  const timers = new Map<number, () => void>()
  const clock = {
    schedule: (delayMs: number, wake: () => void) => {
      timers.set(delayMs, wake)
      return () => void timers.delete(delayMs)
    }
  }
  const stop = new AbortController()
  const short = pause(clock, 10, stop.signal)
  const long = pause(clock, 20, stop.signal)
  timers.get(10)?.()
  await short
  expect([...timers.keys()]).toEqual([20])
  stop.abort()
  await long
  await pause(clock, 30, stop.signal)
  expect(timers.size).toBe(0)
  expect(getEventListeners(stop.signal, 'abort')).toEqual([])
})
