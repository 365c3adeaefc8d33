/**
 * Patches libp2p's Noise encryption for speed. Each message becomes one socket write: libp2p writes
 * the length and the ciphertext separately, which under load costs more than the encryption. The
 * patch also avoids an exception for each chunk that arrives.
 */
import type { ConnectionEncrypter } from '@libp2p/interface'
import { noise, type NoiseInit } from '@libp2p/noise'
import { optionalPart, optionalParts } from './private-parts.ts'

type EncrypterFactory = ReturnType<typeof noise>
type Secured = Parameters<ConnectionEncrypter['secureOutbound']>[0]

/** Joining the chunks of a message copies them. Above this size, that costs more than it saves. */
const coalescedBytesMax = 128 * 1024
/**
 * From this size on, the copy costs more than handing the chunks to a TCP socket, which can join
 * them itself.
 */
const corkedBytesMin = 4 * 1024

export interface NoiseSettings extends Pick<NoiseInit, 'crypto'> {
  /** Is given each connection once it is encrypted. */
  readonly tune?: (connection: object) => void
}

/**
 * Returns the patched Noise. `nextTask` yields to the event loop after an outbound key exchange, so
 * that it and libp2p's setup of the connection are not one long task.
 */
export function coalescingNoise(
  { tune, ...init }: NoiseSettings = {},
  nextTask?: () => Promise<void>
): EncrypterFactory {
  const create = noise(init)
  return components => {
    const encrypter = create(components)
    const inbound = encrypter.secureInbound.bind(encrypter)
    const outbound = encrypter.secureOutbound.bind(encrypter)
    const tuned = <Result extends { readonly connection: object }>(secured: Result): Result => {
      avoidExceptions(secured.connection)
      tune?.(secured.connection)
      return secured
    }
    encrypter.secureInbound = (connection, options) =>
      inbound(withCoalescedWrites(connection), options).then(tuned)
    encrypter.secureOutbound = async (connection, options) => {
      const secured = tuned(await outbound(withCoalescedWrites(connection), options))
      await nextTask?.()
      return secured
    }
    return encrypter
  }
}

/** A TCP socket writes what it gets between these two calls at once. */
interface Corked {
  readonly socket: { cork(): void; uncork(): void }
}

/** Patches the connection so that a list of chunks is written as one, and returns it. */
function withCoalescedWrites(connection: Secured): Secured {
  const send = connection.send.bind(connection)
  const socket = optionalPart<Corked>(optionalParts.tcpConnection, connection)?.socket
  connection.send = data => {
    if (data instanceof Uint8Array || data.byteLength > coalescedBytesMax) return send(data)
    if (socket === undefined || data.byteLength < corkedBytesMin) return send(data.subarray())
    socket.cork()
    try {
      return send(data)
    } finally {
      socket.uncork()
    }
  }
  return connection
}

interface Decoder {
  lengthDecoder: (bytes: { readonly byteLength: number }) => number
}

/**
 * Noise's decoder reads length-prefixed messages until it runs out of bytes. It notices that only
 * because reading the next prefix throws, so each chunk that arrives costs an exception with a
 * stack trace. With this patch, an incomplete prefix reads as the length of a message that has not
 * arrived yet. The decoder then waits for more bytes, and nothing is thrown.
 */
function avoidExceptions(connection: object): void {
  const stream = optionalPart<{ readonly decoder: unknown }>(
    optionalParts.encryptedStream,
    connection
  )
  const decoder = optionalPart<Decoder>(optionalParts.lengthDecoder, stream?.decoder)
  if (decoder === undefined) return
  const { lengthDecoder } = decoder
  // The prefix has two bytes. With fewer, the length 1 makes the decoder wait for more data.
  decoder.lengthDecoder = bytes => (bytes.byteLength < 2 ? 1 : lengthDecoder(bytes))
}
