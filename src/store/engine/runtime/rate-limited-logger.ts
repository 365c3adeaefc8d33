/**
 * A rate-limited logger, so that unauthenticated peers cannot flood the log. In each minute it
 * passes on ten warnings with the same message, and counts the rest. The first warning after that
 * minute also logs those counts.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Logger } from '../../../dynamo/ports/logger.ts'

const minuteMs = 60_000
const perMinuteMax = 10

export function rateLimitedLogger(logger: Logger, clock: Clock): Logger {
  let counts = new Map<string, number>()
  let sinceMs = clock.monotonicMs()
  const startWindow = (nowMs: number): void => {
    const before = counts
    counts = new Map()
    sinceMs = nowMs
    for (const [message, count] of before)
      if (count > perMinuteMax)
        logger.warn('warnings were left out', { like: message, count: count - perMinuteMax })
  }
  const limited =
    (level: 'warn' | 'error'): Logger['warn'] =>
    (message, details) => {
      const nowMs = clock.monotonicMs()
      if (nowMs - sinceMs >= minuteMs) startWindow(nowMs)
      const count = (counts.get(message) ?? 0) + 1
      counts.set(message, count)
      if (count <= perMinuteMax) logger[level]?.(message, details)
    }
  return {
    debug: (message, details) => logger.debug(message, details),
    info: (message, details) => logger.info(message, details),
    warn: limited('warn'),
    error: limited(logger.error === undefined ? 'warn' : 'error')
  }
}
