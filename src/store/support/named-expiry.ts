/** The rule that a put over an expiring entry must say what becomes of the expiry. */
import { StoreError } from '../../dynamo/core/errors.ts'
import { keptExpiryMs } from '../../dynamo/core/versions/overdue.ts'

/**
 * Refuses a put that names no expiry, if the siblings that it replaces have one. Neither default
 * would be safe. If the put lifted the expiry, an edit of a guest's door code would make that code
 * permanent. If it kept the expiry, a reservation that has just been confirmed would still be
 * deleted.
 */
export function mustNameExpiry(
  named: number | undefined,
  replaced: Parameters<typeof keptExpiryMs>[0],
  nowMs: number
): void {
  const expiresAt = keptExpiryMs(replaced)
  if (named !== undefined || expiresAt === 0 || expiresAt <= nowMs) return
  throw new StoreError(
    'ERR_OPTIONS',
    'The entry expires, so a put must name expiresAt: a time, or Infinity to lift the expiry. ' +
      'An update keeps it. Nothing was written.',
    { details: { refusal: 'entry expires', expiresAt } }
  )
}
