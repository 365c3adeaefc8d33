/** What a peer shows of itself and its cluster: members, state and the ring. Read-only. */
import type { PeerId } from '../../core/identifiers.ts'
import type { MemberRecord } from '../../core/members/member-record.ts'
import type { ConnectionInfo } from '../../ports/network.ts'
import type { RingPeer } from '../../protocol/ring-peer.ts'
import type { KeyPlacement, MisconductReport, PeerStatus, RingInfo } from '../api/status.ts'
import type { MemberInfo } from '../api/members.ts'
import type { Connectivity } from '../engine/connectivity.ts'
import { toHex } from '../../core/bytes/bytes.ts'
import { partitionOf, position } from '../../core/ring/position.ts'
import type { Ring } from '../../core/ring/ring.ts'
import type { Misconduct } from '../../protocol/machine/misconduct.ts'
import { textOf } from '../../support/text.ts'

/** One member as this peer sees it. */
export function memberInfo(
  peer: RingPeer,
  record: MemberRecord,
  connections: readonly ConnectionInfo[]
): MemberInfo {
  return {
    peerId: record.peerId,
    self: record.peerId === peer.self,
    status: record.status,
    reachability: peer.opinion(record.peerId),
    weight: record.weight,
    durable: record.durable,
    zone: record.zone,
    replicaId: record.replica,
    incarnation: record.incarnation,
    addresses: record.addresses,
    connection: connections.find(connection => connection.peer === record.peerId),
    partitionsOwned: peer.ring().partitionsOf(record.peerId).length
  }
}

/** The state of a running peer. */
export function peerState({ status }: RingPeer, connectivity: Connectivity): PeerStatus['state'] {
  if (status === 'leaving' || status === 'left') return status
  if (connectivity.isIsolated) return 'isolated'
  return status === 'joining' ? 'joining' : 'up'
}

/** The member that a reachability or status event describes. */
export function memberOf(
  peer: RingPeer,
  peerId: PeerId,
  connections: readonly ConnectionInfo[]
): MemberInfo | undefined {
  const record = peer.view.get(peerId)
  return record === undefined ? undefined : memberInfo(peer, record, connections)
}

const rings = new WeakMap<Ring, RingInfo>()

/** The ring with the owners of every partition; made once per ring. */
export function ringInfo(ring: Ring): RingInfo {
  const known = rings.get(ring)
  if (known !== undefined) return known
  const owners = Array.from({ length: ring.partitions }, (_, partition) => ring.owners(partition))
  const info = {
    digest: ring.digest,
    partitions: ring.partitions,
    replicas: ring.replicas,
    owners,
    warnings: ring.warnings
  }
  rings.set(ring, info)
  return info
}

/** Where a key lives in the ring. */
export function placement(ring: Ring, key: Uint8Array): KeyPlacement {
  const at = position(key)
  const partition = partitionOf(at, ring.partitions)
  return {
    key,
    position: toHex(at),
    partition,
    owners: ring.owners(partition),
    preferenceList: ring.preferenceList(partition)
  }
}

/** A report about a member that lies, as operators get it. */
export function misconductOf({ key, ...report }: Misconduct): MisconductReport {
  return { ...report, key: key && (textOf(key) ?? `0x${toHex(key)}`) }
}
