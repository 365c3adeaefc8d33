/** For `dynamesh status`: how each peer is reached, or why it is not. */
import type { PeerStatus } from '../../../store/api/status.ts'
import { shortPeer } from './short-peer.ts'

/**
 * `connections` are those that are open now. `links` say for each other member how it is reached,
 * and what prevents a direct connection (its `obstacle`). The way `on-demand` is that of a large
 * cluster, where a member is dialled only when there is something to send.
 */
export function linkLines({
  connections,
  links,
  joinFailures,
  relays = []
}: Pick<PeerStatus, 'connections' | 'links' | 'joinFailures' | 'relays'>): readonly string[] {
  const reasons = new Map(
    links.map(({ peer, obstacle }) => [peer, obstacle === undefined ? '' : `. ${obstacle.message}`])
  )
  const line = (peer: string, how: string): string =>
    `${shortPeer(peer)} ${how}${reasons.get(peer) ?? ''}`
  return [
    ...connections.map(({ peer, transport, relayed }) =>
      line(peer, `by ${transport}${relayed ? ', relayed' : ''}`)
    ),
    ...links.filter(({ way }) => way === 'on-demand').map(({ peer }) => line(peer, 'on demand')),
    ...links.filter(({ way }) => way === 'none').map(({ peer }) => line(peer, 'not connected')),
    ...joinFailures.map(({ address, message }) => `${address} not joined. ${message}`),
    ...relays.flatMap(({ url, obstacle }) =>
      obstacle === undefined ? [] : [`${url} not connected. ${obstacle.message}`]
    )
  ]
}
