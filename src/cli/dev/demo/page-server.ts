/**
 * The web server of `dynamesh demo` and `dynamesh browse`. It serves the built page. For the demo
 * it also serves `/dynamesh.json`, which tells the page which peers to join. For `dynamesh browse`
 * it passes the requests below `/browse/` on to that command.
 *
 * The page's files come from one folder, under a content security policy that lets the page run its
 * own code and connect to peers, and nothing else. The secret is served only on loopback. A page on
 * another device gets it from the demo's link instead, and *proves* it by sending a hash of it. A
 * page that proves the secret may also stop and start the demo's servers.
 */
import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { extname, join, normalize, sep } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { TLSSocket } from 'node:tls'
import { proxyHeaderAmong } from '../../../dynamo/core/forwarded.ts'
import { provesSecret, type Lan } from './lan.ts'
import { openListeners, type Listeners } from './listeners.ts'
import type { SwitchResult } from './server-switch.ts'

export const loopbackNames: readonly string[] = ['localhost', '127.0.0.1', '[::1]']

const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self' ws: wss:",
  "img-src 'self' data:",
  "worker-src 'self' blob:",
  "font-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'"
].join('; ')

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.json': 'application/json; charset=utf-8',
  '.map': 'application/json; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.png': 'image/png',
  '.ico': 'image/x-icon',
  '.woff2': 'font/woff2',
  '.wasm': 'application/wasm',
  '.webmanifest': 'application/manifest+json',
  '.txt': 'text/plain; charset=utf-8'
}

/**
 * What the page reads from `/dynamesh.json`. The page waits until `join` or `relays` has an item.
 */
export interface PageConfig {
  readonly cluster: string
  readonly secret: string
  /** WebSocket addresses of peers. */
  readonly join: readonly string[]
  /** Paths of relays on this port. */
  readonly relays?: readonly string[] | undefined
  readonly replicas?: 'all' | undefined
  readonly mailbox?: true | undefined
  /** The page may stop and start the `peers`. */
  readonly switchesServers?: true | undefined
  /** The page's URL for other devices. */
  readonly lanUrl?: string | undefined
  readonly peers: readonly { readonly name: string; readonly peerId: string | undefined }[]
}

/** Answers requests below `/browse/`. They have passed the checks of all other requests. */
export type PageRoutes = (request: IncomingMessage, response: ServerResponse) => Promise<void>

/**
 * What is served beside the files: the demo's configuration, or the routes of `dynamesh browse`.
 */
export type PageSource = DemoSource | { readonly routes: PageRoutes }

interface DemoSource {
  readonly config: () => PageConfig
  /** Answers a POST below `/servers/` that has proved the secret. */
  readonly switchServer?: (path: string) => Promise<SwitchResult>
}

/** A running page server. */
export type PageServer = Listeners

/**
 * Serves `folder` on `port` of this machine. Rejects with the system's error when the port is
 * taken.
 */
export function pageServer(
  folder: string,
  port: number,
  source: PageSource,
  lan?: Lan
): Promise<PageServer> {
  return openListeners(port, lan, (request, response) => {
    respond(folder, source, request, response).catch(() => response.destroy())
  })
}

async function respond(
  folder: string,
  source: PageSource,
  request: IncomingMessage,
  response: ServerResponse
): Promise<void> {
  response.setHeader('content-security-policy', POLICY)
  response.setHeader('x-content-type-options', 'nosniff')
  response.setHeader('referrer-policy', 'no-referrer')
  response.setHeader('cross-origin-opener-policy', 'same-origin')
  response.setHeader('cross-origin-resource-policy', 'same-origin')
  if (!isOwnPage(request))
    return sendText(
      response,
      403,
      'This server answers its own page only, at localhost or its printed link.'
    )
  const path = pathOf(request.url ?? '/')
  if ('routes' in source && path?.startsWith('/browse/') === true)
    return source.routes(request, response)
  if ('config' in source && path?.startsWith('/servers/') === true)
    return sendText(response, ...(await switchServerIfAllowed(source, request, path)))
  const isHead = request.method === 'HEAD'
  if (request.method !== 'GET' && !isHead)
    return sendText(response, 405, 'This server takes GET and HEAD.')
  if ('config' in source && path === '/dynamesh.json')
    return sendConfig(request, response, source.config())
  if (path === undefined) return sendText(response, 400, 'The path is not acceptable.')
  await sendFile(response, folder, path === '/' ? '/index.html' : path, isHead)
}

/**
 * Handles a request to stop or start a server. It must prove the secret on loopback too, so that no
 * form or link of another page stops a server.
 */
async function switchServerIfAllowed(
  { config, switchServer }: DemoSource,
  { method, headers }: IncomingMessage,
  path: string
): Promise<SwitchResult> {
  const { secret, switchesServers } = config()
  if (method !== 'POST') return [405, 'A server is stopped or started by a POST.']
  if (!provesSecret(headers.authorization, secret))
    return [403, 'Only the link that this demo has printed can stop or start its servers.']
  if (switchesServers !== true || switchServer === undefined)
    return [409, 'This demo is still starting, or has no server to spare.']
  return switchServer(path)
}

/**
 * False for cross-origin requests, DNS rebinding and proxies. Each could bring the cluster's secret
 * or its data to somebody elsewhere, or write in the operator's name.
 */
function isOwnPage({ headers, socket }: IncomingMessage): boolean {
  if (proxyHeaderAmong(Object.keys(headers)) !== undefined) return false
  // TLS is used only for other devices, which name this machine by its address on the LAN.
  const { scheme, defaultPort, names } =
    socket instanceof TLSSocket
      ? { scheme: 'https', defaultPort: 443, names: [socket.localAddress ?? ''] }
      : { scheme: 'http', defaultPort: 80, names: loopbackNames }
  const hosts =
    socket.localPort === defaultPort ? names : names.map(name => `${name}:${socket.localPort ?? 0}`)
  const { host = '', origin } = headers
  // Another site may link here, but must not read the response.
  const isCrossSiteRead =
    headers['sec-fetch-site'] === 'cross-site' && headers['sec-fetch-mode'] !== 'navigate'
  return (
    hosts.includes(host) &&
    (origin === undefined || origin === `${scheme}://${host}`) &&
    !isCrossSiteRead
  )
}

/** The decoded path, or `undefined` when it tries to leave the folder or cannot be decoded. */
function pathOf(url: string): string | undefined {
  try {
    const path = decodeURIComponent(url.split(/[?#]/, 1)[0] ?? '/')
    const isSafe =
      path.startsWith('/') &&
      !path.includes('\0') &&
      !path.includes('\\') &&
      !path.split('/').some(part => part.startsWith('.'))
    return isSafe ? path : undefined
  } catch {
    return undefined
  }
}

function sendConfig(
  { headers, method, socket }: IncomingMessage,
  response: ServerResponse,
  config: PageConfig
): void {
  const isLan = socket instanceof TLSSocket
  if (isLan && !provesSecret(headers.authorization, config.secret)) {
    response.setHeader('www-authenticate', 'Bearer')
    return sendText(response, 401, 'This demo needs the whole link that it has printed.')
  }
  // The addresses in `join` are on loopback, where another device finds no server.
  const served = isLan ? { ...config, secret: undefined, join: [] } : config
  response.writeHead(200, { 'content-type': TYPES['.json'], 'cache-control': 'no-store' })
  response.end(method === 'HEAD' ? undefined : JSON.stringify(served))
}

async function sendFile(
  response: ServerResponse,
  folder: string,
  path: string,
  isHead: boolean
): Promise<void> {
  const file = normalize(join(folder, path))
  const type = TYPES[extname(file).toLowerCase()]
  const mayServe = file.startsWith(normalize(folder + sep)) && type !== undefined
  const found = mayServe ? await stat(file).catch(() => undefined) : undefined
  if (found === undefined || !found.isFile())
    return sendText(response, 404, 'There is no such file.')
  // Files under assets/ have a hash of their contents in their name.
  const cache = path.startsWith('/assets/') ? 'public, max-age=31536000, immutable' : 'no-cache'
  response.writeHead(200, {
    'content-type': type,
    'content-length': found.size,
    'cache-control': cache
  })
  if (isHead) response.end()
  else await pipeline(createReadStream(file), response).catch(() => response.destroy())
}

function sendText(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { 'content-type': TYPES['.txt'], 'cache-control': 'no-store' })
  response.end(`${text}\n`)
}
