/**
 * libp2p's yamux with three fixes.
 *
 * After the other end disconnects, buffered bytes may still be read. Yamux answers them (pings,
 * windows, resets), and the failed writes throw: that discards what is unread, or ends a Node.js
 * process from a microtask. Here such writes are dropped: they would have been lost anyway, and the
 * close event follows.
 *
 * Yamux answers every ping and opens every stream, which costs the receiver more than it costs the
 * sender: 240 kB of such frames kept a peer busy for 1.5 s. So only a few frames are accepted until
 * the other peer is *admitted*, which means that its hello was accepted.
 *
 * Yamux queues those answers without a bound: 24 MB of pings from a peer that did not read the
 * answers took 450 MB of memory. Here the connection is aborted once too many answers are unread.
 */
import type {
  ComponentLogger,
  Connection,
  MessageStream,
  Stream,
  StreamMuxer,
  StreamMuxerFactory
} from '@libp2p/interface'
import { yamux, type YamuxMuxerInit } from '@libp2p/yamux'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { strangerFramesMax, unreadFramesMax } from '../../../dynamo/core/limits.ts'
import { requiredPart, requiredParts } from './private-parts.ts'

/** The part of yamux that takes a frame. */
interface FrameHandler {
  handleFrame: (frame: unknown) => void
}

/**
 * Yamux pings at the start and then at this interval, to measure the round trip by which it widens
 * its windows. Dead connections are found by `heartbeat.ts`.
 */
const roundTripEveryMs = 600_000

/** Returns yamux with all three fixes that the opening comment describes. */
export function patchedYamux(init: YamuxMuxerInit = {}): () => StreamMuxerFactory {
  const create = yamux({ keepAliveInterval: roundTripEveryMs, ...init })
  return () => {
    const factory = create()
    return {
      protocol: factory.protocol,
      createStreamMuxer: connection =>
        withFrameLimit(factory.createStreamMuxer(withBoundedAnswers(withoutLateWrites(connection))))
    }
  }
}

/**
 * Throws `ERR_CONFIG` if the installed version of yamux lacks the private method that
 * `withFrameLimit` patches. Without this check, that would show only when connections fail. The
 * function is registered as a libp2p service, so that it runs when libp2p is set up. The empty
 * result is that service.
 */
export function checkYamux({ logger }: { readonly logger: ComponentLogger }): object {
  const unconnected = {
    log: logger.forComponent('dynamesh'),
    addEventListener: () => {}
  } as unknown as MessageStream
  withFrameLimit(yamux({ enableKeepAlive: false })().createStreamMuxer(unconnected))
  return {}
}

/** A yamux header has a version, a type, 2 bytes of flags, 4 of stream id and 4 of length. */
const headerBytes = 12

/**
 * Patches the connection so that it aborts when too many pings, openings and resets wait for the
 * other end to read them.
 */
function withBoundedAnswers(connection: MessageStream): MessageStream {
  const send = connection.send.bind(connection)
  let unread = 0
  connection.send = data => {
    const canSendMore = send(data)
    // A ping, an opening or a reset is a header without a body, with a flag set in byte 3.
    const isControl = data instanceof Uint8Array && data.length === headerBytes && data[3] !== 0
    if (canSendMore) unread = 0
    else if (isControl && ++unread > unreadFramesMax)
      connection.abort(
        new StoreError('ERR_WIRE_UNEXPECTED', 'The other end keeps asking, and reads no answers.')
      )
    return canSendMore
  }
  return connection
}

/**
 * The streams of admitted connections. A connection does not expose its muxer, so the muxer learns
 * of the admission through them.
 */
const trustedStreams = new WeakSet<Stream>()

/** Makes the muxer abort the connection if an unauthenticated peer sends too many frames. */
function withFrameLimit(muxer: StreamMuxer): StreamMuxer {
  const handler = requiredPart<FrameHandler>(requiredParts.muxer, muxer)
  const handleFrame = handler.handleFrame.bind(muxer)
  let frames = 0
  handler.handleFrame = frame => {
    if (muxer.streams.some(stream => trustedStreams.has(stream))) handler.handleFrame = handleFrame
    else if (++frames > strangerFramesMax)
      throw new StoreError('ERR_WIRE_UNEXPECTED', 'The other end sent too much before its hello.')
    handleFrame(frame)
  }
  return muxer
}

/**
 * Lifts the frame limit once the other end is admitted. The stream that carried the hello is open
 * then.
 */
export function trustMuxer({ streams }: Pick<Connection, 'streams'>): void {
  for (const stream of streams) trustedStreams.add(stream)
}

/** Wraps a connection so that writes after its close are silently dropped. */
function withoutLateWrites(connection: MessageStream): MessageStream {
  const send = connection.send.bind(connection)
  connection.send = data => {
    try {
      return send(data)
    } catch (error) {
      if (error instanceof Error && error.name === 'StreamStateError') return true
      throw error
    }
  }
  return connection
}
