/**
 * `dynamesh/simulation` under Node.js. Only `Cluster` differs: its calls block, so a scenario needs no `await`. `simulateCluster` returns
 * the asynchronous cluster.
 */
export * from './simulation.ts'
export { type Blocking, Cluster } from '../platforms/nodejs/blocking/blocking-cluster.ts'
export { agreedRecord, divergences } from '../platforms/nodejs/blocking/convergence.ts'
