/**
 * The framing of the libp2p streams between two peers. Each frame is a length of four bytes,
 * big-endian, then one byte for its kind, and then its body. The length counts the kind and the
 * body.
 *
 * Most frames are messages of the store, which this layer does not look into. The others control
 * the stream: the hello exchange, credit, heartbeats and the goodbye. Their bodies are protobuf
 * fields, which are given beside each kind as `name = field number`.
 */

/** Kinds of frames by their number on the wire. */
export const FrameKind = {
  /** A message of the store. */
  message: 0,
  /**
   * Identifies the sender: `startedMs = 1, session = 2 (8 bytes), hello = 3 (bytes)`. First frame
   * in both directions of a request stream.
   */
  hello: 1,
  /** Admits the other peer. No body. */
  admit: 2,
  /**
   * Refuses the other peer: `code = 1, message = 2`, both text. The last frame of its direction.
   */
  refuse: 3,
  /** Returns flow-control credit for consumed bytes: `bytes = 1`. */
  credit: 4,
  /** Heartbeat request. No body. */
  ping: 5,
  /**
   * Heartbeat reply. No body.
   *
   * A pong that is sent between `hello` and `admit` has another meaning: its sender offers
   * *pacing*, which is a congestion window for each stream. Earlier releases ignore a pong there,
   * whereas they would refuse a hello with a new field.
   */
  pong: 6,
  /** Announces a clean close. No body. The last frame of its direction. */
  goodbye: 7,
  /** A part of one large message. The parts come in order, and other frames may come in between. */
  part: 8,
  /** The last part. */
  lastPart: 9,
  /**
   * The next bytes of a batch of `message` frames. The batch is cut at any byte, so that the piece
   * fits the congestion window. It is sent only if both ends have offered pacing.
   */
  slice: 10
} as const

/** Bytes of a frame in front of its body. */
export const frameHeaderBytes = 5

/**
 * Protocol names of the two *lanes*, which are a connection's streams for requests and for bulk
 * transfers. The number is the major version: peers of another major do not find each other's
 * lanes.
 */
export const laneProtocols = { request: '/dynamesh/request/1', bulk: '/dynamesh/bulk/1' } as const
