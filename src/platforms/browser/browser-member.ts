/**
 * The engine with what only a member needs: the owners' side of the protocol, WebRTC, relays,
 * gossip, and the key of a secret.
 */
import { replicaPolicy } from '../../app/policy/replica-policy.ts'
import { memberCodeWith, type MemberCode } from '../../store/peer/service/member-code.ts'

export * from './browser-engine.ts'
export { clusterKey } from '../../adapters/identity/cluster-key.ts'
export {
  createMesh,
  iceObstacle,
  memberTransports,
  usesTurn
} from '../../adapters/libp2p/member-transports.browser.ts'

export const memberCode: MemberCode = memberCodeWith(replicaPolicy)
