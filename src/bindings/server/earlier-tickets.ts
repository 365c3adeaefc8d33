/**
 * Ends the tickets from before a restore. Ben's ticket may be of a team that he has joined after the
 * backup, or one that a `renew` had ended, and the restored server knows of neither.
 */
import { RecentMap } from '../../core/containers/recent-map.ts'
import { cutoffsMax } from '../../core/limits.ts'
import type { Peer } from '../../store/api/peer.ts'
import { restoredAtMs } from '../../support/restore-mark.ts'

/** Each device that connects while such a ticket can last is made to fetch a new one. */
export async function endEarlierTickets(peer: Peer, lifetimeMs: number): Promise<void> {
  const untilMs = (await restoredAtMs(peer)) + lifetimeMs
  if (untilMs < Date.now()) return
  const ended = new RecentMap<string, boolean>(cutoffsMax)
  const end = ({ peer: peerId }: { readonly peer: string }): void => {
    if (untilMs < Date.now() || ended.get(peerId) === true) return
    ended.set(peerId, true)
    // The next connection of that device tries again.
    peer.expireTickets(peerId, { lifetimeMs }).catch(() => ended.set(peerId, false))
  }
  peer.addEventListener('connection:opened', ({ detail }) => end(detail))
  for (const connection of peer.status().connections) end(connection)
}
