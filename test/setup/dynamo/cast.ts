/** The named peers and helpers that the scenarios share. */
import type { PeerId, RequestId } from '../../../src/dynamo/core/identifiers.ts'
import {
  type Cluster,
  simulateCluster,
  type ClusterOptions
} from '../../../src/simulation/cluster/cluster.ts'
import type { Message } from '../../../src/dynamo/protocol/wire/messages.ts'
import { peerName } from '../../../src/simulation/cluster/simulated-identity.ts'

export const ada: PeerId = peerName(0)
export const ben: PeerId = peerName(1)
export const cyd: PeerId = peerName(2)
export const dee: PeerId = peerName(3)
export const eve: PeerId = peerName(4)
export const fay: PeerId = peerName(5)

/** A settled cluster of this many peers: ada, ben, cyd, dee, eve, fay. */
export function clusterOf(
  peers: number,
  options: Omit<ClusterOptions, 'peers'> = {}
): Promise<Cluster> {
  return simulateCluster({ trace: false, ...options, peers })
}

/** A key with these owners, in any order. */
export function keyOwnedBy(cluster: Cluster, ...owners: readonly PeerId[]): string {
  return cluster.keyWhere(found => owners.every(owner => found.includes(owner)))
}

export function aRequest(number: number): RequestId {
  return number.toString(16).padStart(32, 'e') as RequestId
}

/** The peers that hold a copy of `key` durably. */
export function holders(cluster: Cluster, key: string): readonly PeerId[] {
  return cluster.peers.filter(peer => cluster.copy(peer, key) !== undefined)
}

/** Hints of all peers. */
export function hintsLeft(cluster: Cluster): number {
  return cluster.peers.reduce((sum, peer) => sum + cluster.hintCount(peer), 0)
}

/** True for the message that begins a comparison of views: it has the digest of a whole one. */
export function isDigest(message: Message): boolean {
  return message.type === 'view-summary' && message.branches.length === 8
}

/** Adds a non-durable peer and waits until it has all the copies that it owns. */
export async function addTab(cluster: Cluster, weight: number): Promise<PeerId> {
  const tab = cluster.add({ durable: false, weight })
  await cluster.settle()
  await cluster.run(2000)
  return tab
}

/** Disconnects a peer and waits until it has noticed. */
export async function cutOff(cluster: Cluster, peer: PeerId): Promise<void> {
  cluster.partition(
    [peer],
    cluster.peers.filter(other => other !== peer)
  )
  await cluster.run(30_000)
}
