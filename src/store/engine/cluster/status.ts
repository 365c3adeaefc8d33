/** What a running peer says of itself: its status, members, metrics and keys. Read-only. */
import { backgroundRecordsPerSecondMax } from '../../../dynamo/core/limits.ts'
import { isGone } from '../../../dynamo/core/members/member-status.ts'
import type { Ring } from '../../../dynamo/core/ring/ring.ts'
import {
  emptyRecord,
  isDeleted,
  maximalSiblings,
  valueBytes,
  type StoredRecord
} from '../../../dynamo/core/versions/record.ts'
import { recordHash } from '../../../dynamo/core/versions/record-hash.ts'
import { partitionOfKey } from '../../../dynamo/protocol/partition/routing.ts'
import type { MemberInfo } from '../../api/members.ts'
import type { HintInfo, KeyInfo, PeerStatus } from '../../api/status.ts'
import type { Describer } from '../driver/reporter.ts'
import type { Run } from '../driver/run.ts'
import { textOf } from '../../support/text.ts'
import type { PlanDependencies } from './change-plan.ts'
import { isHidden } from '../driver/hidden-values.ts'
import { keyWarning } from '../driver/key-warning.ts'
import { joinFailures, links } from './links.ts'
import { memberInfo, memberOf, misconductOf, peerState } from './peer-view.ts'
import { ringInfo } from './ring-view.ts'
import type { CheckedListing } from '../input/call-input.ts'
import type { storedCopies } from './stored-copies.ts'

/** The writes in a device's outbox that it has accepted, and that no owner has yet. */
export interface Unsent {
  /** Their keys and bytes in each partition that has any. */
  readonly byPartition: ReadonlyMap<number, Omit<HintInfo, 'target'>>
  /** How many of their keys the replica lacks. */
  readonly newKeys: number
  /** In byte order. */
  keysIn(listing: CheckedListing): readonly Uint8Array[]
  /** Returns the replica's record of the key, with the key's unsent writes applied to it. */
  onTop(key: Uint8Array, stored: StoredRecord): StoredRecord
}

/** The fields of a status that outlast a *run*, which is one start of the peer's engine. */
interface LifecycleStatus extends Pick<PeerStatus, 'startedEmpty' | 'networkCut'> {
  readonly phase: 'running' | 'storage-lost' | 'stopped'
}

const nothingMoves = { partitions: 0, partitionsDone: 0, bytes: 0, bytesDone: 0 } as const
const noMoves = { give: nothingMoves, take: nothingMoves } as const

export function statusOf(
  run: Run,
  unsent: Unsent,
  { phase, startedEmpty, networkCut }: LifecycleStatus
): PeerStatus {
  const { ringPeer, network, storage, options, connectivity, tickets, protocol, calls } = run
  return {
    peerId: ringPeer.self,
    replicaId: protocol.replicaId,
    cluster: options.cluster,
    ...(options.firstCluster !== '' && { firstCluster: options.firstCluster }),
    state: phase === 'running' ? peerState(ringPeer, connectivity) : phase,
    refusal: connectivity.refusal,
    ticket: tickets?.info,
    addresses: network.addresses(),
    connections: network.connections(),
    links: links(ringPeer, network, connectivity.addresses),
    joinFailures: joinFailures(connectivity.addresses, network),
    ...(options.relays.length > 0 && { relays: network.relays?.() ?? [] }),
    storage: storage.status(),
    keys: protocol.keys + unsent.newKeys,
    hints: hintsOf(run, unsent),
    ringDigest: ringPeer.ring().digest,
    ...warningsOf(run),
    moves: ringPeer.member?.moves.progress ?? noMoves,
    backgroundRecordsPerSecond: backgroundRate(ringPeer),
    members: ringPeer.view.all().filter(({ status }) => !isGone(status)).length,
    misconduct: ringPeer.witness.reports.map(misconductOf),
    settling: ringPeer.member?.settling.isUnderWay ?? false,
    ...(calls.paused > 0 && { pausedCalls: calls.paused }),
    startedEmpty,
    networkCut
  }
}

function warningsOf({
  ringPeer,
  protocol,
  options
}: Run): Pick<PeerStatus, 'warnings' | 'warningCodes'> {
  const { warnings, warningCodes = [] } = ringPeer.ring()
  const ofKeys = keyWarning(protocol.keys, options.keysMax)
  if (ofKeys === undefined) return { warnings, warningCodes }
  return { warnings: [...warnings, ofKeys], warningCodes: [...warningCodes, 'WARN_MANY_KEYS'] }
}

/**
 * Counts what this peer owes to each owner: its hints, and the unsent writes in its outbox. An
 * unsent write counts for every owner of its key.
 */
function hintsOf({ ringPeer }: Run, unsent: Unsent): readonly HintInfo[] {
  const hints = new Map<string, HintInfo>(
    ringPeer.member?.hints.waiting().map(hint => [hint.target, hint])
  )
  for (const [partition, more] of unsent.byPartition) {
    for (const target of ringPeer.ring().owners(partition)) {
      const { count = 0, bytes = 0 } = hints.get(target) ?? {}
      if (target !== ringPeer.self)
        hints.set(target, { target, count: count + more.count, bytes: bytes + more.bytes })
    }
  }
  return [...hints.values()]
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

/**
 * The allowed records per second of background work. A client has no throttle, because it does no
 * such work, so it reports the highest rate.
 */
function backgroundRate({ member }: Run['ringPeer']): number {
  return member?.admission.recordsPerSecond ?? backgroundRecordsPerSecondMax
}

export function metricsOf({ metrics, ringPeer, options }: Run): Readonly<Record<string, number>> {
  metrics.gauge('background.recordsPerSecond', backgroundRate(ringPeer))
  if (options.mailbox)
    metrics.gauge('changes.received', ringPeer.member?.operations.mergedChanges ?? 0)
  return metrics.snapshot()
}

export function plannerOf({ ringPeer, options, storage }: Run): PlanDependencies {
  return { ringPeer, cluster: options.cluster, bytes: storage.status().bytes }
}

/**
 * Yields the keys in this peer's replica and those with unsent writes, in byte order. `ofReplica`
 * reads the replica, and merges the keys of the unsent writes into its order. A client has no
 * replica and does not load that code, so it lists only its unsent writes.
 */
export async function* keysOf(
  run: Run,
  unsent: Unsent,
  listing: CheckedListing,
  ofReplica: typeof storedCopies | undefined
): AsyncGenerator<KeyInfo, void, undefined> {
  let left = listing.limit ?? Number.POSITIVE_INFINITY
  const others = unsent.keysIn(listing)
  const copies = ofReplica?.(run, listing, others) ?? others.map(key => [key, emptyRecord] as const)
  for await (const [key, stored] of copies) {
    const record = unsent.onTop(key, stored)
    // The key was listed only for an unsent write, which has left the outbox since then.
    if (record === emptyRecord) continue
    yield keyInfo(run, key, record)
    if (--left === 0) return
  }
}

function keyInfo(run: Run, key: Uint8Array, record: StoredRecord): KeyInfo {
  const { ringPeer } = run
  const ring = ringPeer.ring()
  return {
    key: key.slice(),
    text: textOf(key),
    siblings: maximalSiblings(record).length,
    bytes: valueBytes(record),
    owned: ring.isOwner(ringPeer.self, partitionOfKey(ring, key)),
    deleted: isDeleted(record) || isHidden(run, record),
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
