/**
 * Optimistic protocol negotiation. libp2p proposes a protocol, and waits a round trip for the other
 * end to agree. It does so for the encryption of a connection, and again for each stream. A peer
 * has only one protocol to propose, so here the proposal counts as agreed at once, and the real
 * answer is checked when it comes. The bytes on the wire are the same, so the other end needs no
 * such patch.
 */
import type { MessageStream, StreamMuxerFactory } from '@libp2p/interface'
import { concatBytes, equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { optionalPart, optionalParts } from './private-parts.ts'

/** The part of a libp2p stream that takes the bytes which arrive. */
interface Receiver {
  onData: (data: { subarray(): Uint8Array }) => void
}

/** The part of libp2p's upgrader that proposes the encryption. */
interface Upgrader {
  _encryptOutbound: (connection: MessageStream, options: unknown) => Promise<unknown>
}

/**
 * A libp2p service that sends the first message of the Noise handshake together with the proposal
 * to use Noise.
 */
export function optimisticEncryption(components: { readonly upgrader: unknown }): object {
  const upgrader = optionalPart<Upgrader>(optionalParts.upgrader, components.upgrader)
  if (upgrader === undefined) return {}
  const encrypt = upgrader._encryptOutbound.bind(upgrader)
  upgrader._encryptOutbound = (connection, options) => {
    presumeAgreement(connection, '/noise')
    return encrypt(connection, options)
  }
  return {}
}

/**
 * Patches a muxer, so that the first bytes of a stream of these protocols are sent together with
 * the proposal.
 */
export function optimisticStreams(
  create: () => StreamMuxerFactory,
  protocols: readonly string[]
): () => StreamMuxerFactory {
  return () => {
    const factory = create()
    return {
      protocol: factory.protocol,
      createStreamMuxer: connection => {
        const muxer = factory.createStreamMuxer(connection)
        const createStream = muxer.createStream.bind(muxer)
        muxer.createStream = async options => {
          const stream = await createStream(options)
          const protocol = protocols.find(each => each === options?.protocol)
          if (protocol !== undefined) presumeAgreement(stream, protocol)
          return stream
        }
        return muxer
      }
    }
  }
}

/**
 * To be called just before libp2p proposes `protocol` on this stream. Any answer but an agreement
 * aborts the stream, and nothing of that answer is passed on.
 */
function presumeAgreement(stream: MessageStream, protocol: string): void {
  const receiver = optionalPart<Receiver>(optionalParts.receiver, stream)
  // If the other end has already sent bytes, the negotiation is left to libp2p, unpatched.
  if (receiver === undefined || stream.readBufferLength > 0) return
  const onData = receiver.onData.bind(receiver)
  let expected = concatBytes(lineOf('/multistream/1.0.0'), lineOf(protocol))
  // libp2p is given the agreement now, and the real answer is then compared with it and dropped.
  onData(expected)
  receiver.onData = data => {
    const bytes = data.subarray()
    const answer = bytes.subarray(0, expected.length)
    if (!equalBytes(answer, expected.subarray(0, answer.length)))
      return stream.abort(new UnsupportedProtocolError(`The other end does not speak ${protocol}.`))
    expected = expected.subarray(answer.length)
    if (expected.length > 0) return
    receiver.onData = onData
    onData(bytes.subarray(answer.length))
  }
}

/** Has the name of the error that libp2p throws when it has waited for the answer. */
class UnsupportedProtocolError extends Error {
  override readonly name = 'UnsupportedProtocolError'
}

/** One message of multistream-select. The names are short, so their length takes one byte. */
function lineOf(name: string): Uint8Array {
  return concatBytes(Uint8Array.of(name.length + 1), encodeUtf8(`${name}\n`))
}
