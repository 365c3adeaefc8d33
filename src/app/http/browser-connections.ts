/**
 * Keeps feeds from taking all connections of a browser. Over HTTP/1.1 a browser opens at most six
 * to one server, for all its tabs together. If Ada's dashboard followed six lists, each of her other
 * requests would wait for ever. So only five of her streams stay open. A further one ends as soon
 * as it has caught up, and `EventSource` connects again with its cursor, which amounts to polling.
 */
import { Counts } from '../../dynamo/core/containers/counts.ts'

const openStreamsMax = 5
/** A proxy speaks HTTP/1.1 to this server even if the browser speaks HTTP/2 to the proxy. */
const proxyHeaders = ['forwarded', 'via', 'x-forwarded-for', 'x-forwarded-proto', 'x-real-ip']

const addresses = new WeakMap<Request, string>()
/** All handlers share these counts, as they share the browser's connections. */
const openStreams = new Counts<string>()

/** Notes that a request has come over HTTP/1.1 from this address, which a `Request` does not say. */
export function cameOverHttp1(request: Request, address: string): void {
  addresses.set(request, address)
}

/** False if the stream must end once it has caught up. Otherwise it is counted until `ended`. */
export function mayStayOpen(request: Request, user: string, ended: AbortSignal): boolean {
  const { headers, url } = request
  const address = addresses.get(request)
  const agent = headers.get('user-agent') ?? ''
  const isEventSource =
    agent.startsWith('Mozilla/') && headers.get('accept') === 'text/event-stream'
  const isDirect = address !== undefined && !proxyHeaders.some(name => headers.has(name))
  if (!isEventSource || !isDirect || ended.aborted) return true
  const browser = JSON.stringify([address, agent, user, new URL(url).host])
  if ((openStreams.get(browser) ?? 0) >= openStreamsMax) return false
  openStreams.add(browser, 1)
  ended.addEventListener('abort', () => openStreams.add(browser, -1), { once: true })
  return true
}
