/**
 * libp2p sends the length and the body of a WebRTC frame as two messages. A data channel's cost is
 * per message, so they are joined.
 */
import { concatBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { optionalPart, optionalParts } from './private-parts.ts'

/** The part of libp2p's WebRTC stream that sends a frame. */
interface FrameSender {
  _sendMessage: (chunks: Iterable<Uint8Array>) => void
}

/**
 * Does nothing to streams of other transports. libp2p's limit of a frame already counts its length.
 */
export function coalesceFrameWrites(stream: object): void {
  const sender = optionalPart<FrameSender>(optionalParts.webRtcStream, stream)
  if (sender === undefined) return
  const send = sender._sendMessage.bind(sender)
  sender._sendMessage = chunks => send([concatBytes(...chunks)])
}
