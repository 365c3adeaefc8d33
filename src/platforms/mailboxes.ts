/**
 * Connects a peer to its *mailboxes*, the encrypted copies of its group's data at relays, over HTTP
 * and WebSockets. Browsers and Node.js both use this file.
 */
import { httpMailbox } from '../adapters/mailbox/http-mailbox.ts'
import {
  Mailboxes,
  type PageListener,
  type StartMailboxes
} from '../store/mailbox/member/mailboxes.ts'
import { nativeCipher } from './mailbox-cipher.ts'

/**
 * On a first visit, `handover` has what the page has downloaded before its peer started, so that it
 * is not downloaded again.
 */
export const startMailboxes: StartMailboxes = (run, handover) =>
  new Mailboxes(
    run,
    {
      connect: (relay, mailboxId) => httpMailbox(relay, mailboxId, run.clock),
      cipherOf: nativeCipher,
      isHidden,
      observePage
    },
    handover
  )

function isHidden(): boolean {
  return globalThis.document?.visibilityState === 'hidden'
}

/**
 * Calls `recheck` when the network changes or the page is shown again. Calls `flush` when the page
 * is hidden, because it may then end at any moment. Does nothing in Node.js.
 */
function observePage({ recheck, flush }: PageListener, signal: AbortSignal): void {
  if (typeof addEventListener !== 'function') return
  const visibilitychange = (): void => (isHidden() ? flush() : recheck())
  const listeners = { online: recheck, offline: recheck, pagehide: flush, visibilitychange }
  for (const [event, listener] of Object.entries(listeners))
    addEventListener(event, listener, { capture: true, signal })
}
