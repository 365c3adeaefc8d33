/**
 * `--metrics-port`: `/metrics` for Prometheus, and the checks `/health` and `/ready`. It only
 * reads, and has no login.
 */
import process from 'node:process'
import { diskSpace } from '../../adapters/filesystem/disk-space.ts'
import { backupHealth } from '../../app/server/backup/health.ts'
import type { BackedUpPeer } from '../../platforms/nodejs/backup/server-backup.ts'
import { by, metric } from '../../store/support/prometheus-text.ts'
import { Monitor } from '../../store/peer/operations/monitor.ts'
import type { Peer } from '../../store/api/peer.ts'
import { openMetricsPort, prometheusType, type Answer, type MetricsPort } from './metrics-port.ts'

export interface MetricsServer extends MetricsPort {
  /**
   * Wrappers of the peer's `get`, `put` and `delete` that also time each call for the metrics. The
   * caller assigns them to the peer.
   */
  readonly calls: Pick<Peer, 'get' | 'put' | 'delete'>
}

/** Throws `ERR_LISTEN`. */
export async function metricsServer(
  peer: BackedUpPeer,
  data: string,
  host: string,
  port: number
): Promise<MetricsServer> {
  const monitor = new Monitor(peer)
  const route = async (path: string): Promise<Answer> => {
    if (path === '/metrics') {
      const ofPeer = monitor.text() + mailboxMetrics(peer) + (peer.backup?.metrics() ?? '')
      return [200, ofPeer + (await machineMetrics(data)), prometheusType]
    }
    if (path === '/health/backup') {
      const [status, health] = backupHealth(peer.backup?.status())
      return [status, `${JSON.stringify(health)}\n`, 'application/json']
    }
    if (path !== '/health' && path !== '/ready')
      return [404, 'There are /metrics, /health and /ready.\n']
    const health = monitor.health()
    const isOk = path === '/ready' ? health.ready : health.healthy
    return [isOk ? 200 : 503, `${JSON.stringify(health)}\n`, 'application/json']
  }
  const opened = await openMetricsPort(host, port, route)
  const { requests } = monitor
  const untimed = {
    get: peer.get.bind(peer),
    put: peer.put.bind(peer),
    delete: peer.delete.bind(peer)
  }
  return {
    ...opened,
    calls: {
      get: (...call) => requests.timed('get', () => untimed.get(...call)),
      put: (...call) => requests.timed('put', () => untimed.put(...call)),
      // A delete writes a tombstone, so the metrics count it as a put.
      delete: (...call) => requests.timed('put', () => untimed.delete(...call))
    }
  }
}

function mailboxMetrics(peer: Peer): string {
  const { mailboxes } = peer.status()
  if (mailboxes === undefined) return ''
  const counts = ['full', 'erased', 'away'].map(
    state => [state, mailboxes.filter(mailbox => mailbox.state === state).length] as const
  )
  return metric(
    'mailboxes_unusable',
    'gauge',
    'Mailboxes that take no edits, by state.',
    by('state', counts)
  )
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
