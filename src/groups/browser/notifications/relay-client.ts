/**
 * Sends one signed request about push notifications to a relay: to subscribe, to unsubscribe, or to
 * notify the group. It sorts the answer by what the caller should do next. The relay is not
 * trusted, so the size of its answer is limited, and its message is sanitised.
 */
import { boundedFetch } from '../../../adapters/mailbox/bounded-fetch.ts'
import { markHeader } from '../../../relay-formats/mailbox-http.ts'
import { systemClock } from '../../../adapters/system/system-clock.ts'
import { printableMessage } from '../../../dynamo/core/relay-message.ts'
import { pushStatuses, type PushRequest } from '../../../relay-formats/push.ts'

export type Outcome =
  | { readonly result: 'done'; readonly problem?: undefined }
  | {
      /**
       * `'gone'`: the push service has ended the subscription. `'refused'`: repeating does not
       * help. `'no-mailbox'`: the relay lacks the mailbox. `'away'`: the relay cannot be reached,
       * or cannot serve the request now.
       */
      readonly result: 'gone' | 'refused' | 'no-mailbox' | 'away'
      readonly problem: string
    }

const answerBytesMax = 2048
/** The relay cannot read the request, so a repetition would fail too. */
const malformedStatus = 400

/**
 * Sends the request, and never rejects. The request is small enough to be sent with `keepalive`, so
 * the browser completes it even if the page closes.
 */
export async function askRelay(
  relay: string,
  mailbox: string,
  action: PushRequest['action'],
  body: Uint8Array
): Promise<Outcome> {
  const base = relay.replace(/\/+$/, '')
  const url = `${base}/mailboxes/${mailbox}/push?action=${action}`
  const request = { url, body, answerBytesMax, signal: undefined }
  const answer = await boundedFetch(request, systemClock()).catch(() => undefined)
  // An answer without the relay's header comes from something in between, such as a Wi-Fi login.
  if (typeof answer !== 'object' || !answer.headers.has(markHeader))
    return { result: 'away', problem: `The relay ${base} cannot be reached. Check the connection.` }
  if (answer.status === 200) return { result: 'done' }
  const problem = `The relay ${base} refuses: ${printableMessage(messageIn(answer.body), mailbox)}`
  return { result: resultOf(answer.status), problem }
}

function resultOf(status: number): Exclude<Outcome['result'], 'done'> {
  const { gone, off, service, mailboxSubscriptionsMax } = pushStatuses
  if (status === gone) return 'gone'
  if ([malformedStatus, off, service, mailboxSubscriptionsMax].includes(status)) return 'refused'
  return status === pushStatuses['no-mailbox'] ? 'no-mailbox' : 'away'
}

function messageIn(body: Uint8Array | undefined): string {
  try {
    const { message } = JSON.parse(new TextDecoder().decode(body)) as { message?: unknown }
    return typeof message === 'string' ? message : ''
  } catch {
    return ''
  }
}
