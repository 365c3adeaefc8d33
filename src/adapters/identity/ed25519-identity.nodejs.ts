/**
 * A peer's key pair under Node.js. It signs through OpenSSL, which is many times as fast as
 * JavaScript. Ed25519 is deterministic, so both give the same signatures.
 */
import { createPrivateKey, createPublicKey, sign } from 'node:crypto'
import { concatBytes } from '../../dynamo/core/bytes/bytes.ts'
import type { Identity } from '../../dynamo/ports/identity.ts'
import { checkedSeed, peerIdOf } from './ed25519-identity.ts'

/** What precedes the 32 bytes of a seed in their DER form (PKCS #8): RFC 8410. */
const privatePrefix = Buffer.from('302e020100300506032b657004220420', 'hex')

/** The same identity as `ed25519Identity` makes of `seed`. */
export function nodejsIdentity(seed: Uint8Array): Identity {
  // Not `Buffer.concat`, which would leave the secret in a pool that other buffers share.
  const der = Buffer.from(concatBytes(privatePrefix, checkedSeed(seed)).buffer)
  const key = createPrivateKey({ key: der, type: 'pkcs8', format: 'der' })
  // OpenSSL derives the public key too. In JavaScript, the first such derivation in a process would
  // take a tenth of the time that a peer needs to start.
  const { x = '' } = createPublicKey(key).export({ format: 'jwk' })
  return {
    peerId: peerIdOf(new Uint8Array(Buffer.from(x, 'base64url'))),
    sign: bytes => new Uint8Array(sign(null, bytes, key))
  }
}
