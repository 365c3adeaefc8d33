/**
 * `dynamesh/simulation` under Node.js. Only `Cluster` differs: its calls block, so a scenario needs no `await`. `simulateCluster` returns
 * the asynchronous cluster.
 */
export * from './simulation.ts'
export { type Blocking, Cluster } from './blocking/blocking-cluster.ts'
export { agreedRecord, divergences } from './blocking/convergence.ts'
