/**
 * Tells whether an HTTP request comes from this machine, for a cluster without a secret. Such a
 * cluster admits anybody who reaches it, so its WebSocket port must refuse each request that comes
 * from elsewhere. The socket's address cannot tell: a proxy connects from loopback too, and so does
 * a browser that shows the page of any site.
 *
 * A proxy that adds no header and sends a `Host` such as `localhost:8080` looks exactly like a
 * local program, and so does anything that forwards plain TCP. Only a secret keeps out those who
 * come that way.
 */
import { proxyHeaderAmong } from '../../../dynamo/core/forwarded.ts'
import { isLoopbackOrigin } from '../addresses.ts'

/** The part of Node.js's request that is inspected. */
export interface HttpRequest {
  readonly headers: { readonly host?: string | undefined; readonly origin?: string | undefined }
  readonly socket: { readonly localPort?: number | undefined }
}

/**
 * Returns a phrase that says why the request seems to come from elsewhere, or `undefined` if it
 * looks local. The phrase quotes nothing that the sender wrote.
 */
export function evidenceOfRemoteOrigin({ headers, socket }: HttpRequest): string | undefined {
  const { host = '', origin } = headers
  if (proxyHeaderAmong(Object.keys(headers)) !== undefined)
    return 'it has a header that a proxy adds, such as X-Forwarded-For'
  if (!isLoopbackOrigin(`http://${host}`)) return 'its Host header names another machine'
  // A remote attacker can send `Host: localhost` to a proxy too. But nginx, if it passes on its
  // `$host`, drops the port, while a local program names the port unless that is 80.
  if (!/:\d+$/.test(host) && socket.localPort !== 80)
    return 'its Host header has no port, as behind a proxy'
  return origin === undefined || isLoopbackOrigin(origin)
    ? undefined
    : 'it comes from the page of another site'
}
