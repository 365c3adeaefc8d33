/** What `nodejsPlatform()` and `browserPlatform()` offer to programs of 0.3.0. */
import type { MemberPeer } from '../../dynamo/protocol/roles/member-peer.ts'
import type { PeerPlatform } from '../../store/peer/service/member-code.ts'

export interface ReleasedPlatform extends PeerPlatform {
  /** The owners' side of the protocol, which a peer takes from `loadMemberCode`. */
  loadMemberPeer(): Promise<typeof MemberPeer>
}

export function releasedPlatform(platform: PeerPlatform): ReleasedPlatform {
  return { ...platform, loadMemberPeer: async () => (await platform.loadMemberCode()).MemberPeer }
}
