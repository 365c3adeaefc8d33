/**
 * Encrypts (*seals*) the *hello*, the handshake message of a connection, in a cluster with a
 * secret. That guards against two attacks by somebody without the secret. If he takes over a
 * member's old address and is dialled there, he cannot read the hello. If he dials a peer himself,
 * his hello fails to decrypt, so he cannot make the peer check its signatures, which takes
 * milliseconds each. While one secret replaces another, a hello is sealed for both.
 *
 * A sealed hello is the number of keys (1 byte), then for each key: nonce (24) | XChaCha20-Poly1305
 * of the hello, bound to the sender's peer id. If the number of keys is 0, a plain hello follows.
 */
import { xchacha20poly1305 } from '@noble/ciphers/chacha.js'
import { concatBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { hmacSha256 } from '../../../dynamo/core/bytes/hmac.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { Identity } from '../../../dynamo/ports/identity.ts'
import type { Random } from '../../../dynamo/ports/random.ts'
import { keysOfHello, noSeal, refused, type HelloSeal } from './plain-hello.ts'

const nonceBytes = 24
const purpose = encodeUtf8('dynamesh hellos')

/**
 * Returns the two functions that encrypt (`close`) and decrypt (`open`) hellos. `issuers` has one
 * key pair for each secret of the cluster, derived from that secret, the newest first. A cluster
 * without a secret has none, and sends its hellos unencrypted.
 */
export function helloSeal(issuers: readonly Identity[], random: Random): HelloSeal {
  if (issuers.length === 0) return noSeal
  // Derives a symmetric key from each key pair. Signatures are deterministic, so each peer that
  // knows a secret gets the same key here, and nobody else can.
  const keys = issuers.map(issuer => hmacSha256(issuer.sign(purpose), purpose))
  return {
    close: (self, hello) => {
      const parts = keys.map(key => {
        const nonce = random.bytes(nonceBytes)
        return concatBytes(nonce, xchacha20poly1305(key, nonce, encodeUtf8(self)).encrypt(hello))
      })
      return concatBytes(Uint8Array.of(keys.length), ...parts)
    },
    open: (peer, sealed) => {
      const count = keysOfHello(sealed)
      if (count === 0)
        throw refused(
          'the peer shows no ticket: this cluster has a secret, and that peer was given none'
        )
      const length = (sealed.length - 1) / count
      for (let number = 0; number < count && Number.isInteger(length); number++) {
        const part = sealed.subarray(1 + number * length, 1 + (number + 1) * length)
        for (const key of keys) {
          const hello = opened(key, peer, part)
          if (hello !== undefined) return hello
        }
      }
      throw refused(
        'the ticket of the peer is not of this cluster: another secret, or another cluster name'
      )
    }
  }
}

function opened(key: Uint8Array, peer: PeerId, part: Uint8Array): Uint8Array | undefined {
  if (part.length <= nonceBytes) return undefined
  try {
    return xchacha20poly1305(key, part.subarray(0, nonceBytes), encodeUtf8(peer)).decrypt(
      part.subarray(nonceBytes)
    )
  } catch {
    return undefined
  }
}
