/**
 * Re-exports the checks of `simulation/checks/convergence.ts`, typed to accept the blocking cluster
 * (`blocking-cluster.ts`) too. They make only synchronous calls, which both kinds of cluster have.
 */
import {
  agreedRecord as agreed,
  divergences as found
} from '../../../simulation/checks/convergence.ts'
import type { Cluster as AwaitedCluster } from '../../../simulation/cluster/cluster.ts'
import type { Cluster } from './blocking-cluster.ts'

type ForBoth<Check> = Check extends (cluster: AwaitedCluster, ...rest: infer Rest) => infer Answer
  ? (cluster: Cluster | AwaitedCluster, ...rest: Rest) => Answer
  : never

/** A sentence for everything that has not converged. */
export const divergences: ForBoth<typeof found> = found as ForBoth<typeof found>

/** The record that all owners of a key agree on; `undefined` when they hold none. */
export const agreedRecord: ForBoth<typeof agreed> = agreed as ForBoth<typeof agreed>
