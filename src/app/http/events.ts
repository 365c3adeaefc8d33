/**
 * A list's change feed as server-sent events. The id of an event is its cursor. So a client that
 * connects again with `Last-Event-ID` resumes after the last event that it got whole.
 *
 * A stream must not outlive the user's permission to read the list (her *grant*), so the app's
 * `login` function is called again at intervals. That is not always enough: with some frameworks,
 * `login` keeps giving the same answer for one request, even after a logout. So a stream also ends
 * after an hour, as a peer's access token does, and the client comes back with a new request.
 */
import { utf8 } from '../../store/support/text.ts'
import { mayStayOpen } from './browser-connections.ts'
import type { Call } from './call.ts'
import { FeedEvents } from './feed-events.ts'
import { jsonObject } from './json-bytes.ts'
import { mustGrantList } from './login.ts'
import type { BodySource, Reply } from './replies.ts'
import type { Listing } from './rows.ts'

const streamMsMax = 3_600_000
/** How long `EventSource` waits before it connects again. */
const retryMs = 1000

export function eventsReply(call: Call, listing: Listing): Reply {
  mustGrantList(call.login, listing.list)
  // `EventSource` repeats its first URL, so the header outranks the parameter.
  const cursor = call.request.headers.get('last-event-id') || call.target.options.cursor
  return {
    status: 200,
    // Without the second header, nginx holds events back until its buffer is full.
    headers: { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' },
    // The feed is opened as soon as the response is built, and not at the first read of its body.
    // If it is refused, the client then still gets an HTTP error status.
    body: signal => {
      const events = new FeedEvents(call, listing, cursor, signal)
      return streamParts(call, listing, events, mayStayOpen(call.request, call.login.user, signal))
    }
  }
}

/**
 * Returns the iterator of the stream's parts. It is no generator, because a generator's variables
 * would keep the last event in memory for as long as the list is quiet.
 */
function streamParts(
  call: Call,
  { list }: Listing,
  events: FeedEvents,
  staysOpen: boolean
): ReturnType<BodySource> {
  const { loginCheckMs } = call.settings
  const endsAtMs = performance.now() + streamMsMax
  let hasFailed = false
  let checkAtMs = performance.now() + loginCheckMs
  let hasBegun = false
  let pendingEvent: Promise<Uint8Array | undefined> | undefined
  const nextEvent = async (): Promise<Uint8Array | undefined> => {
    // If the last wait ended without an event, its read is still under way, and is awaited again.
    pendingEvent ??= events.next()
    const event = await within(pendingEvent, checkAtMs - performance.now())
    if (event === undefined) return undefined
    if (event === 'quiet' || performance.now() >= checkAtMs) {
      mustGrantList(await call.loginAgain(), list)
      checkAtMs = performance.now() + loginCheckMs
    }
    // A line with only a colon is an SSE comment. It keeps proxies from closing a quiet stream.
    if (event === 'quiet') return utf8(':\n\n')
    pendingEvent = undefined
    return event
  }
  return {
    next: async () => {
      if (!hasBegun) {
        hasBegun = true
        return utf8(`retry: ${retryMs}\n\n`)
      }
      const hasPolled = !staysOpen && events.isCurrent
      if (hasFailed || hasPolled || performance.now() >= endsAtMs) return undefined
      return nextEvent().catch((error: unknown) => {
        hasFailed = true
        return jsonObject({ error: call.failure(error).error }, 'event: failure\ndata: ', '\n\n')
      })
    }
  }
}

/** Resolves as the promise does, or to `'quiet'` if the time is over first. */
function within<Result>(promise: Promise<Result>, ms: number): Promise<Result | 'quiet'> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve('quiet'), Math.max(ms, 0))
    promise.finally(() => clearTimeout(timer)).then(resolve, reject)
  })
}
