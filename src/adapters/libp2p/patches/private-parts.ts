/**
 * The internals of libp2p that the adapter uses, and the only way to reach one. A *part* is one
 * private object of libp2p, and its `members` are the properties that the adapter needs of it. This
 * file lists the parts that every peer uses, a client too. The others are in `member-parts.ts`.
 *
 * The compiler cannot see these parts, and a release may rename them without notice. So
 * `package.json` pins each package that is named here, a test looks each name up in that package's
 * code, and a peer checks the parts at its start, because an application can override the pins.
 * Without a required part the peer does not start. Without an optional one it is only slower, or
 * explains less.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'

export interface Part {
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
    members: ['listen', 'getAddrs', 'getTransports', 'listenTransportForMultiaddr'],
    purpose: 'to listen on one address at a time'
  },
  muxer: {
    package: '@libp2p/yamux',
    file: 'dist/src/muxer.js',
    members: ['handleFrame'],
    purpose: 'to limit what a stranger may send'
  },
  webSocketTransport: {
    package: '@libp2p/websockets',
    file: 'dist/src/index.js',
    members: ['_connect'],
    purpose: 'to open a socket at a path'
  }
} as const satisfies Record<string, Part>

export const optionalParts = {
  addressManager: {
    package: 'libp2p',
    file: 'dist/src/address-manager/index.js',
    members: ['_updatePeerStoreAddresses'],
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
  }
} as const satisfies Record<string, Part>

/**
 * Noise has one error name for all failed handshakes. Only this text in the error's message tells
 * that the peer which answered is not the one that the address names.
 */
export const otherPeerWords = 'does not match expected remote peer id'

/**
 * Returns `owner`, the libp2p object that `part` describes, typed with its private members. Throws
 * `ERR_CONFIG` if one of them is missing.
 */
export function requiredPart<Members>(part: Part, owner: unknown): Members {
  const missing = missingMember(part, owner)
  if (missing === undefined) return owner as Members
  throw new StoreError(
    'ERR_CONFIG',
    `The installed ${part.package} has no "${missing}", and dynamesh needs it ${part.purpose}. Install the version that the package.json of dynamesh names: remove any override of ${part.package}, and do not let a bundler rename properties.`,
    { details: { package: part.package, member: missing } }
  )
}

/** Like `requiredPart`, but returns `undefined` if a member is missing. */
export function optionalPart<Members>(part: Part, owner: unknown): Members | undefined {
  return missingMember(part, owner) === undefined ? (owner as Members) : undefined
}

function missingMember({ members }: Part, owner: unknown): string | undefined {
  return members.find(
    member => (owner as Readonly<Record<string, unknown>> | undefined)?.[member] === undefined
  )
}
