/**
 * `dynamesh/simulation`: a whole cluster in one process, under virtual time and decided by one seed.
 * It uses no API of any platform, so it also runs in a page.
 *
 *     import { simulateCluster } from 'dynamesh/simulation'
 *
 *     const cluster = await simulateCluster({ seed: 1, peers: 3 })
 *     const [ada, ben, cyd] = cluster.peers
 *     cluster.partition([ada], [ben, cyd])
 *     await cluster.put(ada, 'cart', 'milk', { quorum: 1 })
 */
export {
  simulateCluster,
  type Cluster,
  type ClusterObserver,
  type ClusterOptions
} from '../simulation/cluster/cluster.ts'
export type {
  CallOptions,
  GetAnswer,
  PutAnswer,
  PutInput
} from '../simulation/cluster/client-call.ts'
export {
  MerkleRecorder,
  type ComparedKey,
  type MerkleExchange,
  type MerkleNode
} from '../simulation/cluster/merkle-exchanges.ts'
export type { PeerProfile } from '../simulation/cluster/peer-dependencies.ts'
export type { NetworkQuality, SimulatedNetwork } from '../simulation/cluster/simulated-network.ts'
export type { SimulatedPeer } from '../simulation/cluster/simulated-peer.ts'
export type { DiskDelays, SimulatedStorage } from '../simulation/cluster/simulated-storage.ts'
export type { Trace } from '../simulation/cluster/trace.ts'
export type { VirtualTime } from '../simulation/cluster/virtual-time.ts'
