/**
 * `dynamesh/simulation`: whole clusters under virtual time, decided by one seed. `simulate` runs
 * clients, faults and checkers; `simulateCluster` is for scenarios of your own. Uses no API of any
 * platform.
 *
 *     import { simulateCluster } from 'dynamesh/simulation'
 *
 *     const cluster = await simulateCluster({ seed: 1, peers: 3 })
 *     const [ada, ben, cyd] = cluster.peers
 *     cluster.partition([ada], [ben, cyd])
 *     await cluster.put(ada, 'cart', 'milk', { quorum: 1 })
 */
export { simulate } from '../simulation/simulate.ts'
export type {
  SimulationOptions,
  SimulationResult,
  SimulationStatistics
} from '../simulation/run/simulation-api.ts'
export {
  Cluster,
  simulateCluster,
  type ClusterObserver,
  type ClusterOptions
} from '../simulation/cluster/cluster.ts'
export {
  type CallOptions,
  type GetAnswer,
  type PutAnswer,
  type PutInput
} from '../simulation/cluster/client-call.ts'
export { agreedRecord, divergences } from '../simulation/checks/convergence.ts'
export {
  type FaultKind,
  faultKinds,
  placementKinds,
  loadKinds,
  type MessageFault,
  messageFaults
} from '../simulation/faults/fault-kinds.ts'
export type { FiredFault } from '../simulation/faults/fault-schedule.ts'
export { replayFlags } from '../simulation/run/replay.ts'
export type { FaultSelection, RunInput } from '../simulation/run/run-profile.ts'
export { shrink, type ShrinkOptions, type ShrunkRun } from '../simulation/shrink.ts'
export {
  addTotals,
  excusedPrefix,
  neverHappened,
  noTotals,
  type SimulationTotals,
  totalsOf
} from '../simulation/run/totals.ts'
export {
  goodNetwork,
  type NetworkQuality,
  type SimulatedNetwork
} from '../simulation/cluster/simulated-network.ts'
export {
  MerkleRecorder,
  type ComparedKey,
  type MerkleExchange,
  type MerkleNode
} from '../simulation/cluster/merkle-exchanges.ts'
export type { PeerProfile } from '../simulation/cluster/peer-dependencies.ts'
export type { SimulatedPeer } from '../simulation/cluster/simulated-peer.ts'
export type { DiskDelays, SimulatedStorage } from '../simulation/cluster/simulated-storage.ts'
export type { Trace } from '../simulation/cluster/trace.ts'
export type { VirtualTime } from '../simulation/cluster/virtual-time.ts'
