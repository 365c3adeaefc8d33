/**
 * Translates the inboxes that releases 0.3.0 and 0.4.0 have stored. An *inbox* is the entry in
 * which a device queues its actions for the back ends. A *blocked* action is one that the back ends
 * must not run yet.
 */
import { actionRecordMsMax } from '../../../dynamo/core/limits.ts'

/**
 * Translates the stored field `held` of an action, which lists kinds of work such as `'file'`.
 *
 * Release 0.4.0 sent an action ahead of the device's earlier writes and of that work, and removed
 * the field once those were sent. So a server may have Ada's action "publish", while her recipe is
 * still on her phone. The action is blocked until her page writes the inbox again, because the
 * outbox sends that write behind the earlier work.
 */
export function fromHeld(held: unknown): {
  readonly isBlocked?: true
  readonly waitsFor?: readonly string[]
} {
  if (!Array.isArray(held)) return {}
  const kinds = held.filter(kind => typeof kind === 'string')
  return { isBlocked: true, ...(kinds.length > 0 && { waitsFor: kinds }) }
}

/**
 * Returns the time after which an action in an inbox may have been run already, although no record
 * says so. Release 0.3.0 let the records of an action (its decision and its answer) expire while
 * the action was still in the inbox. Later releases do not, and they mark their inboxes, which
 * `isMarked` tells. `writtenMs` is when the inbox was written.
 */
export function forgottenAfterMs(writtenMs: number, isMarked: boolean): number {
  return isMarked ? Infinity : writtenMs + actionRecordMsMax
}
