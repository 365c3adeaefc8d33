/**
 * Keeps the check for a new invite link working after a change of network. A group's owner
 * announces a new link in a *mailbox*, which is a log at a relay. A device checks for a new link by
 * listing that mailbox's segments. Its peer may sync for only 30 seconds after each check, so that
 * it does not go on sharing edits with a removed member who has the old link (`roster-gate.ts`).
 *
 * When Ada's phone goes from Wi-Fi to mobile data, HTTP/2 keeps sending requests into the dead
 * connection for up to a minute. Her checks would get no answer, and her peer would stop syncing.
 * So an unanswered check is repeated on a new WebSocket, which opens a new connection. The mailbox
 * with the group's data does the same for its own requests.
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
