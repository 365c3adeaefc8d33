/**
 * Full replication, which users ask for with `replicas: 'all'`: every member owns every partition.
 * `dynamo/protocol/serverless/README.md` says what follows from that.
 */
import { membersMax } from '../limits.ts'

/**
 * N of a fully replicated ring: no ring has more members. As an ordinary N it is stored and compared
 * in each hello, so all peers of a cluster agree on full replication.
 */
export const replicasOfAll: number = membersMax

/**
 * Returns true for full replication. It takes a ring, a cluster's configuration, or a peer's
 * checked options.
 */
export function isFullyReplicated({ replicas }: { readonly replicas: number }): boolean {
  return replicas === replicasOfAll
}

/** N as users write it in the option `replicas`. */
export function replicasOption(replicas: number): number | 'all' {
  return replicas === replicasOfAll ? 'all' : replicas
}

/**
 * R and W of a peer that names none: a majority of N, so that each read overlaps each write. It
 * depends on N alone, on which all peers agree. A full replica reads and writes by itself.
 */
export function defaultQuorum(ring: { readonly replicas: number }): number {
  return isFullyReplicated(ring) ? 1 : Math.floor(ring.replicas / 2) + 1
}
