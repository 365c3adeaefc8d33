/**
 * `dynamesh/simulation` under Node.js. The calls of its `Cluster` block, so a scenario needs no
 * `await`. `simulateCluster` returns the asynchronous cluster. The results of `simulate` and
 * `shrink` can be read without `await`, too.
 */
export * from './simulation.ts'
export { type Blocking, Cluster } from '../platforms/nodejs/blocking/blocking-cluster.ts'
export { shrink, simulate } from '../platforms/nodejs/blocking/blocking-runs.ts'
export { agreedRecord, divergences } from '../platforms/nodejs/blocking/convergence.ts'
