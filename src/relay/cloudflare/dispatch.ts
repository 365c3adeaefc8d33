/**
 * The stateless Cloudflare Worker of a relay. It rate-limits each address, and passes a request on
 * to the Durable Object that its URL names: a group's *mailbox* (its edits), its *album* (its
 * files), or a *topic* (where its peers meet).
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { isKeyId } from '../../dynamo/core/identifiers.ts'
import { relayService, type RelayMessage } from '../../relay-formats/rendezvous.ts'
import { metric } from '../../store/support/prometheus-text.ts'
import { withFilesHeader, offAnswer } from '../routes/albums/answers.ts'
import { albumRouteOf } from '../routes/albums/url.ts'
import { routeOf } from '../routes/mailboxes/url.ts'
import { jsonAnswer } from '../transport/answers.ts'
import { LedgerClient } from './mailboxes/ledger-object.ts'
import { longPoll } from './mailboxes/long-poll.ts'
import { requestCost, type RelayContext } from './runtime/context.ts'
import { callerOf, isUpgrade, responseOf, topicOf, upgrade } from './runtime/http.ts'
import { bindingNames, type Bindings } from './runtime/types.ts'

/**
 * How long a refused socket stays open. A page opens its socket before it has derived its keys, and
 * reads the refusal only after that.
 */
const refusedSocketMs = 5000
const needsTopicText =
  'This relay introduces only peers of dynamesh 0.9.0 or later. Update the app. Its mailboxes serve earlier peers too.'
const failureText =
  'The relay cannot reach its Durable Object, or has used up its plan for today. Try later, or tell its operator.'

type Forward = () => Promise<Response>

export async function dispatch(
  request: Request,
  env: object,
  context: RelayContext
): Promise<Response> {
  const { path, requests, clock, limits } = context
  const bindings = bindingsIn(env, context)
  const { pathname } = new URL(request.url)
  if (pathname === `${path}/health`)
    return Response.json(
      { service: relayService, healthy: true, mailboxes: true },
      { headers: { 'access-control-allow-origin': '*' } }
    )
  const forward = forwardOf(request, bindings, context)
  if (forward === undefined)
    return new Response(`Not found. A dynamesh relay is at ${path}/.\n`, { status: 404 })

  const isForAlbum = albumRouteOf(pathname) !== undefined
  const refuse = (status: number, reason: string, message: string): Response => {
    if (isUpgrade(request)) return refusedSocket({ type: 'refused', message }, context)
    const answer = jsonAnswer(status, { reason, message })
    return responseOf(isForAlbum ? withFilesHeader(answer) : answer)
  }
  const { address } = callerOf(request)
  // Requests for albums are refused once half of an address's daily requests are used up. The other
  // half is spared, so that the address's edits still get through.
  const sparedRequests = isForAlbum ? limits.addressDailyRequestsMax / 2 : 0
  if (!requests.has(address, 1 + sparedRequests) || !requests.tryTake(address, 1))
    return refuse(
      429,
      'addressDailyRequestsMax',
      `The relay is at its limit of ${limits.addressDailyRequestsMax} requests a day from one address. Try later, or ask its operator to raise addressDailyRequestsMax.`
    )
  const startMs = clock.monotonicMs()
  try {
    return await forward()
  } catch (failure) {
    context.report(failure)
    return refuse(503, 'storage', failureText)
  } finally {
    // The time for which the request has kept an object awake is charged as further requests.
    // `requestCost.awakeMs` is the share of a request that one millisecond counts for.
    requests.take(address, (clock.monotonicMs() - startMs) * requestCost.awakeMs)
  }
}

/** Returns the call that serves the request, or `undefined` if the URL is not the relay's. */
function forwardOf(
  request: Request,
  bindings: Bindings,
  context: RelayContext
): Forward | undefined {
  const { path, clock } = context
  const { pathname, search } = new URL(request.url)
  const album = albumRouteOf(pathname)
  if (album?.base === path) {
    const albums = context.files && bindings.RELAY_ALBUMS
    return async () => albums?.getByName(album.id).fetch(request) ?? responseOf(offAnswer())
  }
  const route = routeOf(pathname + search)
  if (route?.base === path) {
    const mailbox = bindings.RELAY_MAILBOXES.getByName(route.id)
    const waits = route.isLongPoll && request.method === 'GET' && !isUpgrade(request)
    return () =>
      waits ? longPoll(mailbox, request, route.knownDigest, clock) : mailbox.fetch(request)
  }
  if (pathname === `${path}/metrics` && context.metrics) return () => metricsOf(bindings, context)
  if (pathname !== `${path}/` || !isUpgrade(request)) return undefined
  const topic = topicOf(request)
  if (isKeyId(topic)) return () => bindings.RELAY_TOPICS.getByName(topic).fetch(request)
  return async () =>
    refusedSocket({ type: 'refused', message: needsTopicText, needsTopic: true }, context)
}

/** A page cannot read the status of an upgrade, so the refusal is sent on the open socket. */
function refusedSocket(message: RelayMessage, { clock }: RelayContext): Response {
  return upgrade(socket => {
    const cancel = clock.schedule(refusedSocketMs, () => socket.close())
    socket.accept()
    for (const event of ['close', 'error']) socket.addEventListener(event, cancel)
    socket.send(JSON.stringify(message))
  })
}

async function metricsOf(bindings: Bindings, { files }: RelayContext): Promise<Response> {
  const { mailboxes, bytes } = await new LedgerClient(bindings).totals()
  const albums = files && (await new LedgerClient(bindings, 'files').totals())
  const fileMetrics =
    albums &&
    metric('relay_albums', 'gauge', 'Mailboxes that have an album.', albums.mailboxes) +
      metric('relay_file_stored_bytes', 'gauge', 'Bytes that count for the quota.', albums.bytes)
  return new Response(
    metric('relay_mailboxes', 'gauge', 'Mailboxes that have a segment.', mailboxes) +
      metric('relay_mailbox_stored_bytes', 'gauge', 'Bytes that count for the quota.', bytes) +
      (fileMetrics ?? '')
  )
}

function bindingsIn(env: object, { files }: RelayContext): Bindings {
  const needed = [...bindingNames, ...(files === undefined ? [] : ['RELAY_ALBUMS'])]
  const missing = needed.filter(name => !(name in env))
  if (missing.length === 0) return env as Bindings
  throw new StoreError(
    'ERR_OPTIONS',
    `The relay lacks the bindings ${missing.join(', ')}. Add them to durable_objects in the Worker's configuration.`
  )
}
