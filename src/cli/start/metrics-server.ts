/**
 * `--metrics-port`: `/metrics` for Prometheus, and the checks `/health` and `/ready`. It only
 * reads, and has no login.
 */
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import process from 'node:process'
import { diskSpace } from '../../adapters/filesystem/disk-space.ts'
import { backupHealth } from '../../app/server/backup/health.ts'
import type { BackedUpPeer } from '../../platforms/nodejs/backup/server-backup.ts'
import { metric } from '../../store/support/prometheus-text.ts'
import { Monitor } from '../../store/peer/operations/monitor.ts'
import type { Peer } from '../../store/api/peer.ts'
import { listenError } from './listen.ts'

const connectionsMax = 64
const requestTimeoutMs = 10_000
const LOOPBACK = /^(localhost|127\.[\d.]+|\[::1\])(:\d+)?$/

export interface MetricsServer {
  readonly url: string
  /** Replacements for the peer's requests that also measure them. */
  readonly calls: Pick<Peer, 'get' | 'put' | 'delete'>
  close(): void
}

type Answer = readonly [status: number, body: string, type?: string]

/** Throws `ERR_LISTEN`. */
export async function metricsServer(
  peer: BackedUpPeer,
  data: string,
  host: string,
  port: number
): Promise<MetricsServer> {
  const monitor = new Monitor(peer)
  const name = host.includes(':') ? `[${host}]` : host
  const answer = async ({ method, url = '', headers }: IncomingMessage): Promise<Answer> => {
    const [path] = url.split('?')
    // A web page could reach a loopback port under a name of its own (DNS rebinding).
    if (LOOPBACK.test(name) && !LOOPBACK.test(headers.host ?? name))
      return [403, 'Ask for localhost, or start with --metrics-host.\n']
    if (method !== 'GET' && method !== 'HEAD') return [405, 'Only GET is served.\n']
    if (path === '/metrics')
      return [
        200,
        monitor.text() + (peer.backup?.metrics() ?? '') + (await machineMetrics(data)),
        'text/plain; version=0.0.4; charset=utf-8'
      ]
    if (path === '/health/backup') {
      const [status, health] = backupHealth(peer.backup?.status())
      return [status, `${JSON.stringify(health)}\n`, 'application/json']
    }
    if (path !== '/health' && path !== '/ready')
      return [404, 'There are /metrics, /health and /ready.\n']
    const health = monitor.health()
    return [
      (path === '/ready' ? health.ready : health.healthy) ? 200 : 503,
      `${JSON.stringify(health)}\n`,
      'application/json'
    ]
  }
  const server = createServer(
    { requestTimeout: requestTimeoutMs, connectionsCheckingInterval: requestTimeoutMs },
    (request, response) => {
      answer(request).then(
        ([status, body, type = 'text/plain']) =>
          response.writeHead(status, { 'content-type': type, connection: 'close' }).end(body),
        () => response.writeHead(500).end()
      )
    }
  )
  server.maxConnections = connectionsMax
  // Pipelined requests would each cost a scrape.
  server.maxRequestsPerSocket = 1
  server.timeout = requestTimeoutMs
  await once(server.listen(port, host), 'listening').catch((error: unknown) => {
    throw listenError(host, port, '--metrics-port', error)
  })
  // A failed accept must not crash the peer.
  server.on('error', () => {})
  const { requests } = monitor
  const plain = {
    get: peer.get.bind(peer),
    put: peer.put.bind(peer),
    delete: peer.delete.bind(peer)
  }
  return {
    url: `http://${name}:${(server.address() as AddressInfo).port}/metrics`,
    calls: {
      get: (...call) => requests.timed('get', () => plain.get(...call)),
      put: (...call) => requests.timed('put', () => plain.put(...call)),
      delete: (...call) => requests.timed('put', () => plain.delete(...call))
    },
    close: () => server.close().closeAllConnections()
  }
}

async function machineMetrics(data: string): Promise<string> {
  const disk = await diskSpace(data).catch(() => undefined)
  const { user, system } = process.cpuUsage()
  return [
    metric(
      'disk_free_bytes',
      'gauge',
      'Free space on the filesystem of the data folder.',
      disk?.freeBytes ?? []
    ),
    metric(
      'disk_size_bytes',
      'gauge',
      'Size of the filesystem of the data folder.',
      disk?.sizeBytes ?? []
    ),
    metric('memory_bytes', 'gauge', 'Resident memory of the process.', process.memoryUsage.rss()),
    metric('cpu_seconds_total', 'counter', 'Processor time of the process.', (user + system) / 1e6)
  ].join('')
}
