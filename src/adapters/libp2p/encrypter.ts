/**
 * Noise with one socket write per message. libp2p writes the length and the ciphertext separately, which under load costs more than the
 * encryption.
 */
import type { ConnectionEncrypter } from '@libp2p/interface'
import { noise, type NoiseInit } from '@libp2p/noise'
import { optionalPart, optionalParts } from './private-parts.ts'

type EncrypterFactory = ReturnType<typeof noise>
type Secured = Parameters<ConnectionEncrypter['secureOutbound']>[0]

/** Larger messages are not worth the copy. */
const joinedBytesMax = 128 * 1024

export function joiningNoise(init: NoiseInit): EncrypterFactory {
  const create = noise(init)
  return components => {
    const encrypter = create(components)
    const [inbound, outbound] = [encrypter.secureInbound.bind(encrypter), encrypter.secureOutbound.bind(encrypter)]
    encrypter.secureInbound = (connection, options) => inbound(joining(connection), options).then(withoutExceptions)
    encrypter.secureOutbound = (connection, options) => outbound(joining(connection), options).then(withoutExceptions)
    return encrypter
  }
}

/** The same connection; a list of pieces is joined before it is written. */
function joining(connection: Secured): Secured {
  const send = connection.send.bind(connection)
  connection.send = data => send(data instanceof Uint8Array || data.byteLength > joinedBytesMax ? data : data.subarray())
  return connection
}

interface Decoder {
  lengthDecoder: (bytes: { readonly byteLength: number }) => number
}

/** Noise finds the end of every chunk by catching an exception, stack trace included. A length that is not there yet has the same effect. */
function withoutExceptions<Result extends { readonly connection: object }>(secured: Result): Result {
  const stream = optionalPart<{ readonly decoder: unknown }>(optionalParts.encryptedStream, secured.connection)
  const decoder = optionalPart<Decoder>(optionalParts.lengthDecoder, stream?.decoder)
  if (decoder === undefined) return secured
  const { lengthDecoder } = decoder
  decoder.lengthDecoder = bytes => (bytes.byteLength < 2 ? 1 : lengthDecoder(bytes))
  return secured
}
