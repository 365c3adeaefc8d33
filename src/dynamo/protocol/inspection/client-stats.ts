/**
 * Ranks clients by the load that they put on the servers, for `dynamesh top`. Each member counts
 * the requests and bytes of its clients (`../access/quotas.ts`), and this file merges such counts
 * into one ranking.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { requestBytes } from '../access/quotas.ts'
import type { ClientStats } from '../wire/messages.ts'

/**
 * Returns the `limit` heaviest clients. If the server Ada forwards a client's request to Ben, both
 * count it. So the highest of a client's figures is taken, and not their sum.
 */
export function heaviest(all: readonly ClientStats[], limit: number): readonly ClientStats[] {
  const byPeer = new Map<PeerId, ClientStats>()
  for (const stats of all) {
    const highest = (name: 'requests' | 'bytes' | 'refused'): number =>
      Math.max(stats[name], byPeer.get(stats.peer)?.[name] ?? 0)
    byPeer.set(stats.peer, {
      peer: stats.peer,
      requests: highest('requests'),
      bytes: highest('bytes'),
      refused: highest('refused')
    })
  }
  return [...byPeer.values()]
    .filter(({ requests }) => requests > 0)
    .sort((a, b) => weightOf(b) - weightOf(a))
    .slice(0, limit)
}

/**
 * One number for a client's load, in which every `requestBytes` bytes count as one more request.
 */
function weightOf({ requests, bytes }: ClientStats): number {
  return requests + bytes / requestBytes
}
