/**
 * Checks range reads. Once a cluster has converged, each peer must show a list as its owners hold
 * it, read from both ends and in small pages.
 */
import type { Cluster } from '../cluster/cluster.ts'
import { valuesOf } from '../cluster/client-call.ts'
import { agreedRecord } from './convergence.ts'

/** The number of items in a page. It is small, so that even a short list takes several pages. */
const limit = 2

/**
 * Has each running peer read `list` forwards and backwards, and returns a sentence for each read
 * that differs from what the owners hold for the items `keys`. `timeoutMs` is the timeout that the
 * run's clients use, which allows for slow links.
 */
export async function listProblems(
  cluster: Cluster,
  list: string,
  keys: readonly string[],
  timeoutMs: number
): Promise<readonly string[]> {
  const expected = keys.toSorted().flatMap(key => textOf(key, agreedRecord(cluster, key)))
  const found: string[] = []
  for (const { peer } of keys.length === 0 ? [] : cluster.running()) {
    for (const reverse of [false, true]) {
      const { status, items } = await cluster.list(peer, list, { limit, reverse, timeoutMs })
      const shown = items.flatMap(({ key, record }) => textOf(key, record))
      if (reverse) shown.reverse()
      if (shown.join() !== expected.join())
        found.push(
          `${peer} shows ${list} as ${status} ${shown.join()} instead of ${expected.join()}`
        )
    }
  }
  return found
}

function textOf(
  key: string,
  record: Parameters<typeof valuesOf>[0] | undefined
): readonly string[] {
  const values = record === undefined ? [] : valuesOf(record)
  return values.length === 0 ? [] : [`${key} = ${values.join(' | ')}`]
}
