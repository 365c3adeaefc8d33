/**
 * Routes the HTTP requests of a relay, on a port of its own or below a path of an app's server:
 * mailboxes, albums, health checks and metrics.
 */
import type { IncomingMessage, RequestListener, Server, ServerResponse } from 'node:http'
import { relayService } from '../../relay-formats/rendezvous.ts'
import { offAnswer } from '../routes/albums/answers.ts'
import { albumRouteOf, type AlbumRoute } from '../routes/albums/url.ts'
import { routeOf } from '../routes/mailboxes/url.ts'
import { headersOf } from '../transport/answers.ts'
import { isLocal } from './client-address.ts'
import type { MailboxService } from './mailboxes/service.ts'
import type { RelaySettings } from './options.ts'

/**
 * Returns the listener for the relay's own port. A proxy may leave its own prefix in the path, so
 * only the end of a path is compared. The exception is `/metrics`, which must match exactly.
 */
export function portListener(
  metrics: () => string,
  metricsAccess: RelaySettings['metrics'],
  mailboxes: MailboxService | undefined
): RequestListener {
  return (request, response) => {
    const { method, url = '' } = request
    const album = albumRouteOf(url)
    if (album !== undefined) return serveAlbum(album, mailboxes, request, response)
    const route = routeOf(url)
    if (mailboxes !== undefined && route !== undefined)
      return mailboxes.serve(route, request, response)
    const [path = ''] = url.split('?', 1)
    if (method !== 'GET' && method !== 'HEAD') return send(response, 405, 'Only GET is served.\n')
    const servesMetrics = metricsAccess === 'local' ? isLocal(request) : metricsAccess
    if (path === '/metrics' && servesMetrics)
      return send(response, 200, metrics(), 'text/plain; version=0.0.4; charset=utf-8')
    if (path.endsWith('/health')) return sendHealth(response, mailboxes)
    if (path.endsWith('/health/storage')) return sendStorageHealth(response, mailboxes)
    const routes = servesMetrics ? ', /health and /metrics' : ' and /health'
    send(response, 404, `This is a dynamesh relay. It has WebSockets${routes}.\n`)
  }
}

/**
 * Takes the relay's requests from an app's server, and returns the function that undoes that. It
 * wraps `emit`, because a listener cannot hide a request from the other listeners, and Express or
 * Fastify would answer the request too.
 */
export function interceptRequests(
  server: Server,
  path: string,
  mailboxes: MailboxService
): () => void {
  const take = (request: IncomingMessage, response: ServerResponse): boolean => {
    const route = routeOf(request.url ?? '')
    const album = albumRouteOf(request.url ?? '')
    if (album?.base === path) serveAlbum(album, mailboxes, request, response)
    else if (route?.base === path) mailboxes.serve(route, request, response)
    // At the root, `/health` is the app's.
    else if (path !== '' && request.url === `${path}/health`) sendHealth(response, mailboxes)
    else if (path !== '' && request.url === `${path}/health/storage`)
      sendStorageHealth(response, mailboxes)
    else return false
    return true
  }
  let isActive = true
  const emit = server.emit.bind(server)
  const intercept = (event: string, ...rest: unknown[]): boolean => {
    const isTaken = isActive && event === 'request' && take(...(rest as Parameters<typeof take>))
    return isTaken || emit(event, ...rest)
  }
  server.emit = intercept
  return () => {
    isActive = false
    // Another library may have wrapped this wrapper since.
    if (server.emit === intercept) server.emit = emit
  }
}

function serveAlbum(
  route: AlbumRoute,
  mailboxes: MailboxService | undefined,
  request: IncomingMessage,
  response: ServerResponse
): void {
  if (mailboxes?.serveAlbum(route, request, response) === true) return
  const answer = offAnswer()
  response.writeHead(answer.status, { ...headersOf(answer), connection: 'close' }).end(answer.body)
}

/**
 * Answers `/health`. A hosting platform takes a relay out of service if this check fails. It fails
 * if the relay is *superseded*: another process has claimed its bucket, so this one refuses every
 * call of a mailbox. A relay with a full bucket still serves reads, so it passes.
 */
function sendHealth(response: ServerResponse, mailboxes: MailboxService | undefined): void {
  const isFull = mailboxes?.isFull === true
  const healthy = mailboxes?.isSuperseded !== true
  const health = {
    service: relayService,
    healthy,
    ...(mailboxes && { mailboxes: true }),
    ...(isFull && { full: true })
  }
  response.setHeader('access-control-allow-origin', '*')
  send(response, healthy ? 200 : 503, `${JSON.stringify(health)}\n`, 'application/json')
}

/** Answers `/health/storage`, which is meant for an alert, and so also fails for a full bucket. */
function sendStorageHealth(response: ServerResponse, mailboxes: MailboxService | undefined): void {
  if (mailboxes?.isSuperseded === true) send(response, 503, 'superseded\n')
  else if (mailboxes?.isFull === true) send(response, 503, 'full\n')
  else send(response, 200, 'ok\n')
}

function send(response: ServerResponse, status: number, body: string, type = 'text/plain'): void {
  response.writeHead(status, { 'content-type': type, connection: 'close' }).end(body)
}
