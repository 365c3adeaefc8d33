/**
 * A feed as server-sent events. Each page is one event, and its cursor is the event's id. So a client that connects again with
 * `Last-Event-ID` goes on after the last page that it got whole.
 *
 * A stream must not outlive its grant, so the login is asked again while it runs. Some frameworks cannot notice a logout in a request that
 * has begun. So a stream also ends after an hour, as a ticket does, and the client comes back with a new request.
 */
import type { ChangesOptions, ListChanges } from '../../store/api/changes.ts'
import { utf8 } from '../../store/runtime/text.ts'
import type { Call } from './call.ts'
import { mustGrantList } from './login.ts'
import type { Reply } from './replies.ts'

const streamMsMax = 3_600_000
/** How long `EventSource` waits before it connects again. */
const retryMs = 1000

export interface Feed<Page extends Pick<ListChanges, 'cursor'>> {
  readonly list: Uint8Array
  follow(options: ChangesOptions): AsyncIterable<Page>
  /** The page as it is sent. */
  plain(page: Page): object
}

export function eventsReply<Page extends Pick<ListChanges, 'cursor'>>(call: Call, feed: Feed<Page>): Reply {
  mustGrantList(call.login, feed.list)
  // `EventSource` repeats its first URL, so the header outranks the parameter.
  const cursor = call.request.headers.get('last-event-id') || call.target.options.cursor
  return {
    status: 200,
    // Without the second header, nginx holds events back until its buffer is full.
    headers: { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' },
    // The feed is begun outside the generator, so that its refusal still gets a status.
    body: signal => events(call, feed, feed.follow({ cursor, signal })[Symbol.asyncIterator]())
  }
}

/** It runs only while the client waits for more. Meanwhile the feed keeps a cursor, and no pages. */
async function* events<Page extends Pick<ListChanges, 'cursor'>>(
  call: Call,
  { list, plain }: Feed<Page>,
  pages: AsyncIterator<Page>
): AsyncIterator<Uint8Array, void> {
  const { loginCheckMs } = call.settings
  const endsAtMs = performance.now() + streamMsMax
  let checkAtMs = performance.now() + loginCheckMs
  let awaited: Promise<IteratorResult<Page>> | undefined
  yield utf8(`retry: ${retryMs}\n\n`)
  try {
    while (performance.now() < endsAtMs) {
      awaited ??= pages.next()
      const page = await within(awaited, checkAtMs - performance.now())
      if (page?.done === true) return
      if (page === undefined || performance.now() >= checkAtMs) {
        mustGrantList(await call.loginAgain(), list)
        checkAtMs = performance.now() + loginCheckMs
      }
      if (page !== undefined) awaited = undefined
      // JSON has no line break in it, so no stored text can begin a field or an event.
      yield utf8(page === undefined ? ':\n\n' : `id: ${page.value.cursor}\ndata: ${JSON.stringify(plain(page.value))}\n\n`)
    }
  } catch (error) {
    yield utf8(`event: failure\ndata: ${JSON.stringify({ error: call.failure(error).error })}\n\n`)
  }
}

/** `undefined` if the time is over first. */
function within<Result>(promise: Promise<Result>, ms: number): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(undefined), Math.max(ms, 0))
    promise.finally(() => clearTimeout(timer)).then(resolve, reject)
  })
}
