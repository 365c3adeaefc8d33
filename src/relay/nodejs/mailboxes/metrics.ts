/**
 * Formats the metrics of a relay's mailboxes for Prometheus. No metric names a mailbox or an IP
 * address.
 */
import { countsBy, metric } from '../../../store/support/prometheus-text.ts'
import type { MailboxCounts } from '../../mailboxes/mailbox-store.ts'
import { shortageReasons } from '../../mailboxes/quotas.ts'
import type { MailboxRoutes } from '../../routes/mailboxes/routes.ts'
import { refusalStatuses } from '../../transport/answers.ts'

export function mailboxMetrics(
  { mailboxes, storedBytes, events }: MailboxCounts,
  routes: MailboxRoutes
): string {
  const requests = countsBy('call', ['list', 'wait', 'read', 'append'], routes.requests)
  const traffic = countsBy('direction', ['received', 'sent'], routes.meter.traffic)
  // `events` counts both why mailboxes were emptied, and which quotas have refused a request. Each
  // `countsBy` takes only the reasons that it is given.
  const emptied = countsBy('reason', ['expired', 'damaged'], events)
  const refusals = [
    ...countsBy('reason', shortageReasons, events),
    ...countsBy('reason', Object.keys(refusalStatuses), routes.meter.refusals)
  ]
  return [
    metric('relay_mailboxes', 'gauge', 'Mailboxes that have a segment.', mailboxes),
    metric('relay_mailbox_stored_bytes', 'gauge', 'Bytes that count for the quota.', storedBytes),
    metric(
      'relay_mailbox_held_bytes',
      'gauge',
      'Bytes of transfers in memory.',
      routes.meter.shares.heldBytes
    ),
    metric('relay_mailbox_requests_total', 'counter', 'Admitted requests.', requests),
    metric('relay_mailbox_traffic_bytes_total', 'counter', 'Uploads and downloads.', traffic),
    metric('relay_mailbox_refusals_total', 'counter', 'Refused requests.', refusals),
    metric('relay_mailbox_emptied_total', 'counter', 'Mailboxes that the relay emptied.', emptied)
  ].join('')
}
