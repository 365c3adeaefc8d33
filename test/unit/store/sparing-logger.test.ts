import { expect, test } from 'vitest'
import { rateLimitedLogger } from '../../../src/store/engine/runtime/rate-limited-logger.ts'

test('only a few of a thousand warnings of one kind are logged, with their count', () => {
  let nowMs = 0
  const told: string[] = []
  const tell = (message: string, details?: object): void =>
    void told.push(`${message} ${JSON.stringify(details ?? {})}`)
  const clock = { monotonicMs: () => nowMs, wallMs: () => 0, schedule: () => () => undefined }
  const logger = rateLimitedLogger({ debug: tell, info: tell, warn: tell }, clock)
  for (let stranger = 0; stranger < 1000; stranger++)
    logger.warn('a peer was refused', { peer: stranger })
  logger.warn('the storage failed')
  expect(told).toHaveLength(11)
  expect(told.at(-1)).toBe('the storage failed {}')
  nowMs = 60_000
  logger.warn('a peer was refused')
  expect(told.slice(11)).toEqual([
    'warnings were left out {"like":"a peer was refused","count":990}',
    'a peer was refused {}'
  ])
})
