/**
 * What a page's code gets for `#webrtc` where it is bundled for Node.js, as when Next.js renders a
 * client component. A bundler would fail on the native module, so it is told to leave the import.
 */
import type * as WebRtc from '@libp2p/webrtc'

const loaded = await import(/* webpackIgnore: true */ '@libp2p/webrtc')

export const webRTC: typeof WebRtc.webRTC = loaded.webRTC
export const webRTCDirect: typeof WebRtc.webRTCDirect = loaded.webRTCDirect
