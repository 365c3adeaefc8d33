/** What a running peer says of itself: its status, members, metrics and keys. Read-only. */
import { isGone } from '../../core/members/member-status.ts'
import type { Ring } from '../../core/ring/ring.ts'
import { isDeleted, maximalSiblings } from '../../core/versions/record.ts'
import { valueBytes } from '../../core/versions/record-size.ts'
import { recordHash } from '../../core/versions/record-hash.ts'
import { decodeRow, keyOfRow, rowKey } from '../../protocol/machine/storage-layout.ts'
import { partitionOfKey } from '../../protocol/partition/routing.ts'
import type { MemberInfo } from '../api/members.ts'
import type { KeyInfo, PeerStatus } from '../api/status.ts'
import type { Describer } from '../engine/reporter.ts'
import type { Run } from '../engine/run.ts'
import { textOf } from '../runtime/text.ts'
import type { PlanParts } from './change-plan.ts'
import { joinFailures, links } from './links.ts'
import { misconductOf } from './misconduct.ts'
import { memberInfo, memberOf, peerState } from './peer-view.ts'
import { ringInfo } from './ring-view.ts'
import { listedRows } from '../disk/listed-rows.ts'
import type { CheckedListing } from '../input/call-input.ts'

/** The part of a status that a single run does not know. */
interface Life extends Pick<PeerStatus, 'startedEmpty' | 'networkCut'> {
  readonly phase: 'running' | 'storage-lost' | 'stopped'
}

export function statusOf(run: Run, { phase, startedEmpty, networkCut }: Life): PeerStatus {
  const { ringPeer, network, storage, options, connectivity, tickets, protocol } = run
  return {
    peerId: ringPeer.self,
    replicaId: protocol.replicaId,
    cluster: options.cluster,
    state: phase === 'running' ? peerState(ringPeer, connectivity) : phase,
    refusal: connectivity.refusal,
    ticket: tickets?.info,
    addresses: network.addresses(),
    connections: network.connections(),
    links: links(ringPeer, network),
    joinFailures: joinFailures(connectivity.addresses, network),
    storage: storage.status(),
    keys: ringPeer.index.keys,
    hints: ringPeer.hints.waiting(),
    ringDigest: ringPeer.ring().digest,
    warnings: ringPeer.ring().warnings,
    moves: ringPeer.moves.progress,
    backgroundRecordsPerSecond: ringPeer.admission.recordsPerSecond,
    members: ringPeer.view.all().filter(({ status }) => !isGone(status)).length,
    misconduct: ringPeer.witness.reports.map(misconductOf),
    settling: ringPeer.settling.isUnderWay,
    startedEmpty,
    networkCut
  }
}

export function membersOf({ ringPeer, network }: Run): readonly MemberInfo[] {
  const connections = network.connections()
  return ringPeer.view.all().map(record => memberInfo(ringPeer, record, connections))
}

export function ringOf({ ringPeer }: Run): Ring {
  return ringPeer.ring()
}

/** The ring that serves requests while partitions move to the owners in {@link ringOf}. */
export function servingRingOf({ ringPeer }: Run): Ring {
  return ringPeer.rings().serving
}

export function metricsOf({ metrics, ringPeer }: Run): Readonly<Record<string, number>> {
  metrics.gauge('background.recordsPerSecond', ringPeer.admission.recordsPerSecond)
  return metrics.snapshot()
}

export function plannerOf({ ringPeer, options, storage }: Run): PlanParts {
  return { ringPeer, cluster: options.cluster, bytes: storage.status().bytes }
}

/** The keys in this peer's replica, in byte order. */
export async function* keysOf(run: Run, { prefix, after, limit }: CheckedListing): AsyncGenerator<KeyInfo, void, undefined> {
  const range = { prefix: rowKey(prefix), ...(after && { after: rowKey(after) }), ...(limit !== undefined && { limit }) }
  for await (const { key, value } of listedRows(run.storage, range, row => run.protocol.damaged(row)))
    yield keyInfo(run, keyOfRow(key), value)
}

function keyInfo({ ringPeer }: Run, key: Uint8Array, value: Uint8Array): KeyInfo {
  const { record } = decodeRow(value)
  const ring = ringPeer.ring()
  return {
    key: key.slice(),
    text: textOf(key),
    siblings: maximalSiblings(record).length,
    bytes: valueBytes(record),
    owned: ring.isOwner(ringPeer.self, partitionOfKey(ring, key)),
    deleted: isDeleted(record),
    hash: recordHash(record)
  }
}

export function describer({ ringPeer, network }: Pick<Run, 'ringPeer' | 'network'>): Describer {
  return {
    member: peer => memberOf(ringPeer, peer, network.connections()),
    ring: () => ringInfo(ringPeer.ring()),
    misconduct: misconductOf
  }
}
