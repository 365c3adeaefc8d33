/**
 * The part of `dynamesh` in a browser that only a member needs: the owners' side of the protocol,
 * WebRTC, relays and gossip.
 */
export { createMesh, memberTransports } from '../../adapters/libp2p/member-transports.browser.ts'
export { MemberPeer } from '../../protocol/roles/member-peer.ts'
