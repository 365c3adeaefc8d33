/**
 * Keeps one request working after a change of network: the listing by which a device checks whether
 * its group has a new invite link.
 *
 * When a phone goes from Wi-Fi to mobile data, HTTP/2 keeps sending requests into its dead
 * connection for up to a minute. A group's mailbox falls back to a new WebSocket in that case. This
 * check must do so too, because a peer may sync only for 30 seconds after each check
 * (`roster-gate.ts`).
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { MailboxPort, RemoteMailbox } from '../../../dynamo/ports/mailbox.ts'
import { Transport } from '../../../store/mailbox/member/transport.ts'

/**
 * Wraps a mailbox so that `list` is repeated on a WebSocket if HTTP does not answer. The socket is
 * closed after the answer.
 */
export function withSocketFallback(remote: RemoteMailbox, clock: Clock): MailboxPort {
  const ignore = (): void => undefined
  const options = { clock, remote, isHidden: () => false, received: ignore, closed: ignore }
  return {
    ...remote,
    list: async (known, signal = new AbortController().signal) => {
      const transport = new Transport(options)
      try {
        return await transport.request(
          {
            frame: { type: 'list', known },
            bytes: 0,
            resultOf: ({ names }) => names,
            byHttp: stopped => remote.list(known, stopped)
          },
          signal
        )
      } finally {
        transport.close()
      }
    }
  }
}
