/** Lets each leader call this tab's `ticket` function. A function cannot cross to another tab. */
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

/** Lasts until the tab stops. Its login may change then, so its function is called no more. */
export function offerTickets(
  { id, calls, stopped, platform }: OfferingTab,
  source: TicketSource
): Promise<void> {
  const over = new AbortController()
  stopped.subscribe(reason => (reason === undefined ? undefined : over.abort()))
  const ask = async (peerId: string): Promise<string> => {
    try {
      const text = await fetchTicketWithTimeout(source, peerId, platform.clock, over.signal)
      // The leader says what is wrong with it. A `Response`, say, could not be sent there.
      return typeof text === 'string' ? text : ''
    } catch (cause) {
      // Of other errors, the channel carries no message.
      throw new StoreError('ERR_NOT_ADMITTED', reasonOf(cause), { cause })
    }
  }
  return calls.run('offerTickets', [id], { attempt: () => ask })
}
