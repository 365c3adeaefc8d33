/** What a tab that is a member needs beside WebSockets: WebRTC to other tabs, and relays. */
import { webRTC, webRTCDirect } from '@libp2p/webrtc'
import { rtcOptions } from './ice.ts'
import { relayTransport } from './mesh.ts'
import { patchedWebRtc } from './patches/web-rtc.ts'
import type { TransportFactory, TransportOptions } from './transport-set.ts'

export { usesTurn } from './dialling/turn-use.ts'
export { iceObstacle } from './ice.ts'
export { createMesh } from './mesh.ts'

export function memberTransports(
  iceServers: TransportOptions['iceServers']
): readonly TransportFactory[] {
  return typeof RTCPeerConnection === 'undefined'
    ? [relayTransport()]
    : [relayTransport(), patchedWebRtc(webRTC(rtcOptions(iceServers))), webRTCDirect()]
}
