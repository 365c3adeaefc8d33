/**
 * Translates the inboxes that releases 0.3.0 and 0.4.0 have stored. An *inbox* is the entry in
 * which a device queues its actions for the back ends. A *blocked* action is one that the back ends
 * must not run yet.
 */
import { actionRecordMsMax } from '../../../dynamo/core/limits.ts'

/**
 * Translates the field `held` of an action that release 0.4.0 has stored.
 *
 * An action may depend on its device's earlier writes, and on other work such as uploads. Release
 * 0.4.0 sent the action first, with `held` as a sign that it must not run yet. The field lists the
 * kinds of that other work, such as `'file'`. The device removed it once everything was sent.
 *
 * So a server may have Ada's held action "publish", while her recipe is still on her phone. The
 * action is therefore blocked until her page writes the inbox again. Her outbox sends that write
 * after the earlier work, so the recipe has arrived by then.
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
 * Returns the time after which a missing record no longer proves that an action in this inbox has
 * not run. `writtenMs` is when the inbox was written.
 *
 * The back ends record each action's decision and answer. Release 0.3.0 let those records expire
 * while the action was still in the inbox. Later releases keep them, and a device of such a release
 * ends its inbox with a version marker. `isMarked` is true if the inbox has that marker.
 */
export function forgottenAfterMs(writtenMs: number, isMarked: boolean): number {
  return isMarked ? Infinity : writtenMs + actionRecordMsMax
}
