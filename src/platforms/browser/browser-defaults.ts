/** The defaults of a peer in a browser. */
import {
  browserStorageBytesMaxDefault,
  neighboursMaxBrowser,
  settleMsBrowser
} from '../../dynamo/core/limits.ts'
import type { PlatformDefaults } from '../../store/engine/runtime/platform.ts'

/** Workers have no WebRTC. Other tabs reach them through a relay. */
const listen =
  typeof RTCPeerConnection === 'undefined' ? ['/p2p-circuit'] : ['/p2p-circuit', '/webrtc']

export const browserDefaults: PlatformDefaults = {
  weight: 1,
  durable: false,
  relay: false,
  settleMs: settleMsBrowser,
  listen,
  listenLocally: listen,
  storageBytesMax: browserStorageBytesMaxDefault,
  neighboursMax: neighboursMaxBrowser
}
