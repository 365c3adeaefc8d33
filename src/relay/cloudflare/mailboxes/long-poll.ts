/**
 * Holds a *long poll*, an HTTP request that waits until a group's mailbox changes. A viewer's page
 * makes such requests. The mailbox lives in a Durable Object, which would be billed for each second
 * of the wait, while waiting in the stateless Worker is free. So the Worker holds the request, and
 * listens on a WebSocket of the mailbox. The object hibernates until there is an append.
 */
import { encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { parseRelayFrame, type MemberFrame } from '../../../relay-formats/frames.ts'
import { longPollHeartbeatMs, longPollMs, statuses } from '../../../relay-formats/mailbox-http.ts'
import { pause } from '../../../store/support/pause.ts'
import { longPollHeaders } from '../../transport/answers.ts'
import { responseOf } from '../runtime/http.ts'
import type { Fetcher, WorkerSocket } from '../runtime/types.ts'

export async function longPoll(
  mailbox: Fetcher,
  request: Request,
  knownDigest: string,
  clock: Clock
): Promise<Response> {
  const asUpgrade = new Request(request)
  asUpgrade.headers.set('upgrade', 'websocket')
  const { webSocket } = await mailbox.fetch(asUpgrade)
  const pollEnd = new AbortController()
  // If the mailbox refuses the socket, the Worker does not learn why. So it forwards the original
  // HTTP request, and the mailbox's answer to that tells the viewer the reason.
  if (!webSocket || !(await listen(webSocket, knownDigest, pollEnd))) return mailbox.fetch(request)
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>()
  sendHeartbeats(writable.getWriter(), clock, pollEnd.signal)
    .finally(clock.schedule(longPollMs, () => pollEnd.abort()))
    .finally(() => webSocket.close())
    // A write fails when the viewer has left, and then there is nothing more to do.
    .catch(() => undefined)
  const response = responseOf({ status: statuses.waited }, readable)
  for (const [name, value] of Object.entries(longPollHeaders)) response.headers.set(name, value)
  return response
}

/**
 * Resolves to false if the socket is refused. Aborts `pollEnd` once the mailbox has changed, so
 * that the digest of its segments' names is no longer `known`.
 */
function listen(socket: WorkerSocket, known: string, pollEnd: AbortController): Promise<boolean> {
  return new Promise(resolve => {
    socket.accept()
    socket.addEventListener('message', ({ data }) => {
      const frame = parseRelayFrame(String(data))
      // The mailbox may have changed before the socket opened, so its listing is asked for once. An
      // answer without `names` says that it is unchanged. Any other frame means news.
      if (frame?.type === 'hello')
        return socket.send(JSON.stringify({ type: 'list', id: 1, known } satisfies MemberFrame))
      const isUnchanged = frame?.type === 'answer' && frame.names === undefined
      if (!isUnchanged) pollEnd.abort()
      resolve(true)
    })
    for (const event of ['close', 'error'])
      socket.addEventListener(event, () => {
        pollEnd.abort()
        resolve(false)
      })
  })
}

async function sendHeartbeats(
  writer: WritableStreamDefaultWriter<Uint8Array>,
  clock: Clock,
  signal: AbortSignal
): Promise<void> {
  while (!signal.aborted) {
    await writer.write(encodeUtf8('\n'))
    await pause(clock, longPollHeartbeatMs, signal)
  }
  await writer.close()
}
