/**
 * Every private part of libp2p that the adapter uses, and the only way to reach one.
 *
 * The compiler cannot see these parts, and a release may rename them without notice. So
 * `package.json` pins each package that is named here, a test looks each name up in that package's
 * code, and a peer checks the parts at its start, because an application can override the pins.
 * Without a required part the peer does not start. Without an optional one it is only slower, or
 * explains less.
 */
import { StoreError } from '../../../core/errors.ts'

interface Part {
  readonly package: string
  /** The file of that package which declares the members. */
  readonly file: string
  readonly members: readonly string[]
  /** Completes the sentence "dynamesh needs it …". */
  readonly purpose: string
}

export const requiredParts = {
  registrar: {
    package: 'libp2p',
    file: 'dist/src/registrar.js',
    members: ['handle'],
    purpose: 'to keep strangers from gossip and relays'
  },
  transportManager: {
    package: 'libp2p',
    file: 'dist/src/transport-manager.js',
    members: ['listen', 'getTransports', 'listenTransportForMultiaddr'],
    purpose: 'to listen on one address at a time'
  },
  muxer: {
    package: '@libp2p/yamux',
    file: 'dist/src/muxer.js',
    members: ['handleFrame'],
    purpose: 'to limit what a stranger may send'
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
  relayPlaces: {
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
  webSocketTransport: {
    package: '@libp2p/websockets',
    file: 'dist/src/index.js',
    members: ['_connect'],
    purpose: 'to close the sockets that it gives up'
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
    members: ['options', 'handleUpgrade'],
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

export const optionalParts = {
  addressManager: {
    package: 'libp2p',
    file: 'dist/src/address-manager/index.js',
    members: ['_updatePeerStoreAddresses'],
    purpose: 'to end a timer at the stop'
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
  },
  upgrader: {
    package: 'libp2p',
    file: 'dist/src/upgrader.js',
    members: ['_encryptOutbound'],
    purpose: 'to save a round trip of each connection'
  },
  receiver: {
    package: '@libp2p/utils',
    file: 'dist/src/abstract-message-stream.js',
    members: ['onData'],
    purpose: 'to save three round trips of each connection'
  },
  encryptedStream: {
    package: '@libp2p/noise',
    file: 'dist/src/utils.js',
    members: ['decoder'],
    purpose: 'to save an exception for each message'
  },
  lengthDecoder: {
    package: '@libp2p/utils',
    file: 'dist/src/length-prefixed-decoder.js',
    members: ['lengthDecoder'],
    purpose: 'to save an exception for each message'
  },
  decrypter: {
    package: '@libp2p/noise',
    file: 'dist/src/utils.js',
    members: ['decrypt'],
    purpose: 'to save a copy of each large message'
  },
  tcpConnection: {
    package: '@libp2p/tcp',
    file: 'dist/src/socket-to-conn.js',
    members: ['socket'],
    purpose: 'to save a copy of each large message'
  },
  webRtcStream: {
    package: '@libp2p/webrtc',
    file: 'dist/src/stream.js',
    members: ['_sendMessage'],
    purpose: 'to send a frame as one message'
  },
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
  }
} as const satisfies Record<string, Part>

/**
 * Noise has one error name for all failed handshakes. Only these words say that another peer
 * answered than the address names.
 */
export const otherPeerWords = 'does not match expected remote identity'

/** `owner` with the type of its private members. Throws `ERR_CONFIG` if one of them is missing. */
export function requiredPart<Members>(part: Part, owner: unknown): Members {
  const missing = missingMember(part, owner)
  if (missing === undefined) return owner as Members
  throw new StoreError(
    'ERR_CONFIG',
    `The installed ${part.package} has no "${missing}", and dynamesh needs it ${part.purpose}. Install the version that the package.json of dynamesh names: remove any override of ${part.package}, and do not let a bundler rename properties.`,
    { details: { package: part.package, member: missing } }
  )
}

/** `owner` with the type of its private members, or `undefined` if one of them is missing. */
export function optionalPart<Members>(part: Part, owner: unknown): Members | undefined {
  return missingMember(part, owner) === undefined ? (owner as Members) : undefined
}

function missingMember({ members }: Part, owner: unknown): string | undefined {
  return members.find(
    member => (owner as Readonly<Record<string, unknown>> | undefined)?.[member] === undefined
  )
}
