/**
 * Signs and verifies the requests to a relay that only a group's members may make, such as the
 * upload of a file. The relay has no accounts. It knows a group by its mailbox, whose id is a
 * public key, and members have the private key. A request's body is its payload, followed by an
 * Ed25519 signature by that key.
 *
 * The same key signs the mailbox's *segments*, which are its batches of edits. For a segment it
 * signs exactly 32 bytes, whereas for a request it signs `signedText`, which is always longer, so
 * neither signature can pass for the other.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { concatBytes, fromHex, toHex } from '../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../dynamo/core/bytes/codec.ts'
import { sha256, type HashFunction } from '../dynamo/core/bytes/hash.ts'
import { signatureBytes } from './envelope.ts'

/** What a member needs to sign requests for one mailbox. */
export interface RequestKeys {
  /** The Ed25519 public key, as 64 hexadecimal digits. It names the mailbox at a relay. */
  readonly id: string
  /** The Ed25519 seed. A read-only link has none. */
  readonly signingKey: Uint8Array | undefined
}

/** What a signature covers beside the payload. */
export interface RequestScope {
  /** The protocol and its format, such as `dynamesh push 1`. */
  readonly label: string
  /** The id of the mailbox. */
  readonly id: string
  readonly action: string
}

function signedText({ label, id, action }: RequestScope, payloadHash: Uint8Array): Uint8Array {
  return encodeUtf8(`${label}\n${id}\n${action}\n${toHex(payloadHash)}`)
}

export function signRequest(
  scope: RequestScope,
  payload: Uint8Array,
  signingKey: Uint8Array
): Uint8Array {
  return concatBytes(payload, ed25519.sign(signedText(scope, sha256(payload)), signingKey))
}

/** The payload, or `undefined` unless the mailbox's key has signed this body for this scope. */
export function verifyRequest(
  scope: RequestScope,
  body: Uint8Array,
  hash: HashFunction = sha256
): Uint8Array | undefined {
  const publicKey = fromHex(scope.id)
  if (publicKey?.length !== 32 || body.length < signatureBytes) return undefined
  const payload = body.subarray(0, -signatureBytes)
  const text = signedText(scope, hash(payload))
  const signature = body.subarray(-signatureBytes)
  // `zip215: false` selects the strict rules of RFC 8032, which refuse non-canonical encodings.
  return ed25519.verify(signature, text, publicKey, { zip215: false }) ? payload : undefined
}
