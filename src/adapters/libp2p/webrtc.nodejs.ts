/**
 * Browser code imports libp2p's WebRTC as `#webrtc`. `package.json` maps that name to this file
 * when such code is bundled for Node.js, as when Next.js renders a client component on its server.
 * A bundler would fail on WebRTC's native module, so `webpackIgnore` tells it to leave the import
 * alone.
 */
import type * as WebRtc from '@libp2p/webrtc'

const loaded = await import(/* webpackIgnore: true */ '@libp2p/webrtc')

export const webRTC: typeof WebRtc.webRTC = loaded.webRTC
export const webRTCDirect: typeof WebRtc.webRTCDirect = loaded.webRTCDirect
