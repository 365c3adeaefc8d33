/**
 * The envelope in which messages are tunnelled through a *gateway*, the server that a client is
 * connected to. If the client Ada is connected only to Ben, and wants to ask Cy, she wraps her
 * message in an envelope that names Cy. Ben forwards it in an envelope that names Ada.
 *
 * An envelope carries either a hello (the handshake of two peers) or one of the protocol's
 * messages, which `messages.ts` lists. The envelope itself is not in that list, because the
 * protocol never sees it: `store/engine/driver/forwarding/forwarding-network.ts` opens it first.
 */
import { Reader, type Writer } from '../../core/bytes/codec.ts'
import { frameBytesMax } from '../../core/limits.ts'
import { bool, bytes, codecOf, needed, peer, uint, word, type ValuesOf } from './fields.ts'

/** The envelope's type number, which no message of `messages.ts` has. */
const envelopeNumber = 130

const fields = {
  /**
   * A *session* is the virtual connection between a client and one member behind the gateway. The
   * client opens it with a `hello`, and the member answers with a `hello`. A `frame` carries a
   * message. `closed` ends a session, or says that there is none.
   */
  kind: word(1, ['hello', 'frame', 'closed'] as const),
  /** The other end: the receiver on the way to the gateway, and the sender on the way from it. */
  peer: needed(peer(2)),
  /** Chosen by the client at random, so that nothing of an earlier session counts for this one. */
  session: uint(3),
  /** True on the way from a member to the client, and false on the way from the client. */
  isForClient: bool(4),
  bytes: bytes(5, frameBytesMax)
}
const codec = codecOf('an envelope', fields)

export type Envelope = ValuesOf<typeof fields>

export function writeEnvelope(out: Writer, envelope: Envelope): void {
  const start = out.begin(envelopeNumber, envelope.bytes.length + 64)
  codec.write(out, envelope)
  out.end(start)
}

/**
 * Returns the envelope in a frame, or `undefined` if the frame holds something else. Throws if the
 * envelope is malformed. Its `bytes` are a view of the frame, and no copy.
 */
export function envelopeIn(frame: Uint8Array): Envelope | undefined {
  // Every frame comes through here, so only its tag is looked at: the two bytes of the protobuf
  // varint `envelopeNumber << 3 | 2`.
  if (frame[0] !== (((envelopeNumber << 3) & 0x7f) | 0x82) || frame[1] !== envelopeNumber >> 4)
    return undefined
  const reader = new Reader(frame)
  reader.field()
  const envelope = codec.read(reader.message(frameBytesMax))
  reader.finish()
  return envelope
}
