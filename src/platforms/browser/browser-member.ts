/**
 * The engine with what only a member needs: the owners' side of the protocol, WebRTC, relays,
 * gossip, and the key of a secret.
 */
export * from './browser-engine.ts'
export { clusterKey } from '../../adapters/identity/cluster-key.ts'
export {
  createMesh,
  iceObstacle,
  memberTransports,
  usesTurn
} from '../../adapters/libp2p/member-transports.browser.ts'
export { memberCode } from '../../store/peer/service/member-code.ts'
