/**
 * A server's metrics, as Prometheus text, and its health, for a supervisor or a load balancer. No
 * metric has a label with a key or a peer id, so the number of series is bounded and nothing
 * private is shown.
 */
import { Counts } from '../../../dynamo/core/containers/counts.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { RingPeer } from '../../../dynamo/protocol/ring-peer.ts'
import { protocolVersions } from '../../../dynamo/protocol/wire/versions.ts'
import type { Peer } from '../../api/peer.ts'
import type { PeerStatus } from '../../api/status.ts'
import { by, metric } from '../../support/prometheus-text.ts'
import { RequestTimes } from './request-times.ts'
import { runOf } from '../service/direct-link.ts'

/** Upper bounds of the age classes of hints, in seconds. */
const hintAges = Object.entries({
  under_1m: 60,
  '1m_to_10m': 600,
  '10m_to_1h': 3600,
  '1h_to_1d': 86_400,
  over_1d: Infinity
})
/**
 * Counters that alerts use. They start at 0, because Prometheus sees no increase in the first
 * sample of a series.
 */
const alerting = {
  'storage.damaged-rows': 0,
  'storage.failed.ERR_IO': 0,
  'storage.failed.ERR_QUOTA': 0,
  'internal.errors': 0
}
/** If writes are waiting and none finishes for this long, the disk counts as hanging. */
const stallMs = 60_000
/** The names in `peer.metrics()` that are gauges. All others are counters. */
const GAUGES = /^(moves|background)\./

export interface Health {
  readonly state: PeerStatus['state']
  /**
   * True while the peer runs, and its storage works. Other peers do not matter here. A supervisor
   * restarts an unhealthy peer, and would otherwise restart all servers during a network split.
   */
  readonly healthy: boolean
  /** It has joined, serves its copies, and is not cut off from all other servers. */
  readonly ready: boolean
}

export class Monitor {
  readonly requests: RequestTimes
  readonly #peer: Peer
  /**
   * For `#isStalled`: how many writes to the disk had ended at the last check, and since when that
   * number has stood still while further writes were waiting.
   */
  #waiting: { readonly ended: number; readonly sinceMs: number } | undefined

  constructor(peer: Peer) {
    this.#peer = peer
    this.requests = new RequestTimes(runOf(peer).clock)
    // Reopening the storage begins a new run, whose messages and writes must be watched anew.
    const attach = (): void => {
      this.#waiting = undefined
      const inspector = runOf(peer).ringPeer.member?.inspector
      if (inspector !== undefined) inspector.traffic = this.requests
    }
    attach()
    peer.addEventListener('storage:reopened', attach)
  }

  health(): Health {
    const { ringPeer } = runOf(this.#peer)
    const { state } = this.#peer.status()
    const healthy = state !== 'storage-lost' && state !== 'stopped' && !this.#isStalled()
    const others = serversOf(ringPeer).filter(server => server !== ringPeer.self)
    const isCutOff = others.length > 0 && !others.some(server => ringPeer.isReachable(server))
    return {
      state,
      healthy,
      ready: healthy && ringPeer.status === 'up' && !ringPeer.isClosed() && !isCutOff
    }
  }

  #isStalled(): boolean {
    const { driver, clock } = runOf(this.#peer)
    const { begun, ended } = driver.writes
    if (begun === ended) return false
    if (this.#waiting?.ended !== ended) this.#waiting = { ended, sinceMs: clock.monotonicMs() }
    return clock.monotonicMs() - this.#waiting.sinceMs > stallMs
  }

  /** All metrics as Prometheus text. */
  text(): string {
    const { ringPeer, clock } = runOf(this.#peer)
    const { cluster, state, keys, storage, backgroundRecordsPerSecond } = this.#peer.status()
    const counted = this.#peer.metrics()
    const repairs = {
      read_repair: 'repair.sent',
      anti_entropy: 'comparison.repaired',
      handoff: 'hint.delivered'
    }
    const events = Object.entries({ ...alerting, ...counted }).filter(
      ([name]) => !GAUGES.test(name)
    )
    const misconduct = events.reduce(
      (sum, [name, count]) => sum + (name.startsWith('misconduct.') ? count : 0),
      0
    )
    const versions = new Counts<number>()
    for (const version of ringPeer.wireVersions.values()) versions.add(version, 1)
    const info = {
      cluster,
      state,
      wire_min: String(protocolVersions.min),
      wire_max: String(protocolVersions.max)
    }
    return [
      metric('info', 'gauge', 'The cluster, state and wire versions of this peer.', [[info, 1]]),
      metric('ready', 'gauge', '1 while /ready answers 200.', Number(this.health().ready)),
      metric(
        'connections',
        'gauge',
        'Connected peers, by negotiated wire version.',
        by('wire_version', versions)
      ),
      this.requests.text(),
      ...ringMetrics(ringPeer),
      ...hintMetrics(ringPeer, clock.monotonicMs()),
      metric(
        'repairs_total',
        'counter',
        'Copies sent to other owners. Handoff also delivers those of anti-entropy.',
        by(
          'kind',
          Object.entries(repairs).map(([kind, name]) => [kind, counted[name] ?? 0])
        )
      ),
      metric(
        'background_rate',
        'gauge',
        'Records a second that handoff and repair may move.',
        backgroundRecordsPerSecond
      ),
      metric(
        'shed_total',
        'counter',
        'Work that this peer has refused because of an overload.',
        by('work', [
          ['call', counted['request.overloaded'] ?? 0],
          ...['put', 'copy', 'failover', 'handoff'].map(
            work => [work, counted[`shed.${work}`] ?? 0] as const
          )
        ])
      ),
      metric(
        'disk_wait_seconds',
        'gauge',
        'How long the oldest open write has waited for the disk.',
        (ringPeer.member?.replica.disk.oldestMs(clock.monotonicMs()) ?? 0) / 1000
      ),
      metric('keys', 'gauge', 'Keys stored here.', keys),
      metric('storage_bytes', 'gauge', 'Bytes of the rows stored here.', storage.bytes),
      metric(
        'misconduct_total',
        'counter',
        'Forged or abusive messages that this peer has noticed.',
        misconduct
      ),
      metric('events_total', 'counter', 'The counters of peer.metrics().', by('event', events))
    ].join('')
  }
}

function serversOf(ringPeer: RingPeer): readonly PeerId[] {
  return ringPeer.ring().members.flatMap(({ peerId, durable }) => (durable ? [peerId] : []))
}

function ringMetrics(ringPeer: RingPeer): readonly string[] {
  const ring = ringPeer.rings().serving
  const isThere = (peer: PeerId): boolean => ringPeer.isReachable(peer)
  const owners = Array.from({ length: ring.partitions }, (_, partition) => ring.owners(partition))
  const complete = owners.filter(all => all.length > 0 && all.every(isThere)).length
  const withoutServer = owners.filter(
    all => !all.some(owner => isThere(owner) && ringPeer.isDurable(owner))
  ).length
  const servers = serversOf(ringPeer)
  return [
    metric('partitions', 'gauge', 'Partitions of the ring.', ring.partitions),
    metric(
      'partitions_with_all_owners',
      'gauge',
      'Partitions whose owners can all be reached, tabs included.',
      complete
    ),
    metric(
      'partitions_without_server',
      'gauge',
      'Partitions with no durable owner that can be reached.',
      withoutServer
    ),
    metric('servers', 'gauge', 'Durable members that own partitions.', servers.length),
    metric(
      'servers_unreachable',
      'gauge',
      'Servers that do not answer.',
      servers.filter(server => !isThere(server)).length
    ),
    metric(
      'ring_moving',
      'gauge',
      '1 while members join or leave, or partitions move here or away.',
      Number(ringPeer.isMoving)
    )
  ]
}

function hintMetrics({ member }: RingPeer, nowMs: number): readonly string[] {
  const counts = hintAges.map(() => 0)
  let oldestSeconds = 0
  let bytes = 0
  for (const target of member?.hints.targets.values() ?? []) {
    bytes += target.bytes
    for (const { sinceMs } of target.hints.values()) {
      const seconds = (nowMs - sinceMs) / 1000
      const at = hintAges.findIndex(age => seconds < age[1])
      counts[at] = (counts[at] ?? 0) + 1
      oldestSeconds = Math.max(oldestSeconds, seconds)
    }
  }
  return [
    metric(
      'hints',
      'gauge',
      'Hints that wait, by age. A restart resets ages.',
      by(
        'age',
        hintAges.map(([age], at) => [age, counts[at] ?? 0])
      )
    ),
    metric('hint_oldest_age_seconds', 'gauge', 'Age of the oldest hint.', oldestSeconds),
    metric('hint_bytes', 'gauge', 'Bytes of the copies that hints stand for.', bytes)
  ]
}
