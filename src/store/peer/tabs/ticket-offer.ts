/**
 * Lets the *leader*, the tab that runs the shared peer, get a *ticket* (a signed access token) from
 * this tab's `ticket` function. `tab.ts` makes this offer.
 *
 * Say that yesterday's tab leads, and its login has expired. Ada signs in again in a new tab, so
 * only that tab's function can fetch a ticket. A function cannot be sent to another tab. So the new
 * tab sends the leader the call `offerTickets`, which stays unanswered. During a call the leader
 * can ask the caller questions, and in this way it asks for a ticket. A tab sends its unanswered
 * calls again to each new leader, so the offer outlasts a change of the leader.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { fetchTicketWithTimeout } from '../../engine/access/ticket-timeout.ts'
import type { TicketSource } from '../../api/access.ts'
import type { Stopped } from '../../engine/runtime/stop-reason.ts'
import { reasonOf } from '../../support/text.ts'
import type { OpenCalls } from './open-calls.ts'

interface OfferingTab {
  readonly id: string
  readonly calls: OpenCalls
  readonly stopped: Stopped
  readonly platform: { readonly clock: Clock }
}

/**
 * Offers `source` until this tab's peer stops. After that the tab may sign in as another user, so
 * its function is not called any more.
 */
export function offerTickets(
  { id, calls, stopped, platform }: OfferingTab,
  source: TicketSource
): Promise<void> {
  const over = new AbortController()
  stopped.subscribe(reason => (reason === undefined ? undefined : over.abort()))
  const ask = async (peerId: string): Promise<string> => {
    try {
      const text = await fetchTicketWithTimeout(source, peerId, platform.clock, over.signal)
      // A result that is no string, such as a `Response`, may be impossible to send to another tab.
      // The leader gets an empty text in its place, and reports what is wrong.
      return typeof text === 'string' ? text : ''
    } catch (cause) {
      // The channel between tabs carries the message of a `StoreError`, but not of other errors.
      throw new StoreError('ERR_NOT_ADMITTED', reasonOf(cause), { cause })
    }
  }
  // Each time that the call is sent to a leader, `attempt` gives the function that answers that
  // leader's questions.
  return calls.run('offerTickets', [id], { attempt: () => ask })
}
