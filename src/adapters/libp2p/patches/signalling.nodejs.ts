/**
 * Holds ICE candidates back until they are safe to send. Without that, some WebRTC dials under
 * Node.js hang until their timeout, and more of them on a busy machine.
 *
 * Say that Ada dials Ben, and gets his SDP answer, which has the fingerprint of his certificate.
 * libdatachannel, the WebRTC of Node.js, gives the answer to its ICE thread before it stores that
 * fingerprint. If Ben already has Ada's candidates, the DTLS handshake can run in between. Ada then
 * has no fingerprint to compare, and refuses Ben's certificate. So Ada sends her candidates only
 * once she has applied the answer.
 */
import type { Connection, Stream } from '@libp2p/interface'
import { Reader } from '../../../dynamo/core/bytes/codec.ts'
import type { TransportFactory } from '../transport-set.ts'

type Components = Parameters<TransportFactory>[0]
type StreamOpener = Pick<Connection, 'newStream'>

/** `Message.Type.ICE_CANDIDATE` of the protocol `/webrtc-signaling/0.0.1`. */
const candidateType = 2

export function withLateCandidates(create: TransportFactory): TransportFactory {
  return components => {
    const transport = create(components)
    transport.dial = (address, options) => {
      let release = (): void => {}
      const watchedComponents = watchingStreams(
        components,
        stream => (release = holdCandidates(stream))
      )
      // Each dial gets a transport of its own, so the one stream that this transport opens is the
      // dial's signalling stream. libp2p reports `webrtc:read-ice-candidates` once it has applied
      // the answer.
      return create(watchedComponents).dial(address, {
        ...options,
        onProgress: event => {
          if (event.type === 'webrtc:read-ice-candidates') release()
          options.onProgress?.(event)
        }
      })
    }
    return transport
  }
}

/**
 * Returns components that report each new stream to `opened`. A dial opens its signalling stream
 * either on a connection that exists, or on a relayed one that it dials first, so both ways are
 * wrapped.
 */
function watchingStreams(components: Components, opened: (stream: Stream) => void): Components {
  const { connectionManager, transportManager } = components
  const watched = (connection: Connection): StreamOpener => ({
    newStream: async (protocol, options) => {
      const stream = await connection.newStream(protocol, options)
      opened(stream)
      return stream
    }
  })
  const getConnections = (peer: Connection['remotePeer']): StreamOpener[] =>
    connectionManager.getConnections(peer).map(watched)
  const dial = (...args: Parameters<typeof transportManager.dial>): Promise<StreamOpener> =>
    transportManager.dial(...args).then(watched)
  return Object.create(components, {
    connectionManager: { value: { getConnections } },
    transportManager: { value: { dial } }
  }) as Components
}

/** Returns a function that sends what was held, and ends the holding. */
function holdCandidates(stream: Stream): () => void {
  const send = stream.send.bind(stream)
  const held: Uint8Array[] = []
  stream.send = data => {
    const message = data.subarray()
    if (typeOf(message) !== candidateType) return send(message)
    held.push(message)
    return true
  }
  return () => {
    stream.send = send
    for (const message of held.splice(0)) send(message)
  }
}

/** The bytes begin with a length prefix. The Protobuf message after it has its type in field 1. */
function typeOf(message: Uint8Array): number {
  const reader = new Reader(message)
  reader.varint()
  return reader.field() === 1 ? reader.varint() : 0
}
