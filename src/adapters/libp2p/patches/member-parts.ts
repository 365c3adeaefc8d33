/**
 * The private libp2p APIs that only members use. `private-parts.ts` says how they are checked, and
 * what *required* and *optional* mean. They are listed apart, so that a client's bundle does not
 * include them. In each entry, `members` are the private properties and methods that are used. A
 * *stranger* is a peer that is not authenticated yet.
 */
import type { Part } from './private-parts.ts'

export const requiredMemberParts = {
  mdnsService: {
    package: '@libp2p/mdns',
    file: 'dist/src/mdns.js',
    members: ['_onMdnsQuery', '_onMdnsResponse'],
    purpose: 'to find peers on a LAN that has no default route'
  },
  gossip: {
    package: '@libp2p/gossipsub',
    file: 'dist/src/gossipsub.js',
    members: ['handleReceivedRpc'],
    purpose: 'to keep clients from publishing'
  },
  relayTransport: {
    package: '@libp2p/circuit-relay-v2',
    file: 'dist/src/transport/index.js',
    members: ['reservationStore'],
    purpose: 'to stay reachable through relays'
  },
  reservationStore: {
    package: '@libp2p/circuit-relay-v2',
    file: 'dist/src/transport/reservation-store.js',
    members: ['addRelay', 'hasReservation'],
    purpose: 'to stay reachable through relays'
  },
  relayServer: {
    package: '@libp2p/circuit-relay-v2',
    file: 'dist/src/server/index.js',
    members: ['reservationStore'],
    purpose: 'to relay for as long as a peer is connected'
  },
  relayReservations: {
    package: '@libp2p/circuit-relay-v2',
    file: 'dist/src/server/reservation-store.js',
    members: ['reservations', 'reserve'],
    purpose: 'to relay for as long as a peer is connected'
  },
  tcpListener: {
    package: '@libp2p/tcp',
    file: 'dist/src/listener.js',
    members: ['server'],
    purpose: 'to limit the connections of strangers'
  },
  webSocketListener: {
    package: '@libp2p/websockets',
    file: 'dist/src/listener.js',
    members: ['server', 'wsServer', 'onUpgrade', 'httpRequestHandler'],
    purpose: 'to limit strangers, and to check where a request comes from'
  },
  webSocketServer: {
    package: 'ws',
    file: 'lib/websocket-server.js',
    members: ['options'],
    purpose: 'to limit the size of messages'
  },
  webSocketOptions: {
    package: 'ws',
    file: 'lib/websocket-server.js',
    members: ['maxPayload'],
    purpose: 'to limit the size of messages'
  },
  webRtcListener: {
    package: '@libp2p/webrtc',
    file: 'dist/src/private-to-public/listener.js',
    members: ['connections', 'incomingConnection'],
    purpose: 'to limit the connections of strangers'
  }
} as const satisfies Record<string, Part>

export const optionalMemberParts = {
  connection: {
    package: 'libp2p',
    file: 'dist/src/connection.js',
    members: ['maConn'],
    purpose: 'to tell that a TURN server is in use'
  },
  webRtcConnection: {
    package: '@libp2p/webrtc',
    file: 'dist/src/rtcpeerconnection-to-conn.js',
    members: ['peerConnection'],
    purpose: 'to tell that a TURN server is in use'
  },
  webRtcMuxer: {
    package: '@libp2p/webrtc',
    file: 'dist/src/muxer.js',
    members: ['onDataChannel'],
    purpose: 'to keep a dial from hanging'
  },
  decrypter: {
    package: '@libp2p/noise',
    file: 'dist/src/utils.js',
    members: ['decrypt'],
    purpose: 'to save a copy of each large message'
  },
  gossipQueue: {
    package: '@libp2p/gossipsub',
    file: 'dist/src/gossipsub.js',
    members: ['outboundInflightQueue'],
    purpose: 'to free closed connections'
  },
  gossipTimers: {
    package: '@libp2p/gossipsub',
    file: 'dist/src/gossipsub.js',
    members: ['status'],
    purpose: 'to end a timer at the stop'
  },
  gossipStatus: {
    package: '@libp2p/gossipsub',
    file: 'dist/src/gossipsub.js',
    members: ['heartbeatTimeout'],
    purpose: 'to end a timer at the stop'
  }
} as const satisfies Record<string, Part>
