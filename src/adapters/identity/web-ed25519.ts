/**
 * Ed25519 by the browser's WebCrypto, so that a page need not load a library for it. Each call
 * rejects in a browser that lacks the curve. A *seed* is the 32 bytes of a private key.
 */
import { concatBytes, fromBase64Url, fromHex, toHex } from '../../dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'

/** What precedes an Ed25519 seed in PKCS #8 (RFC 8410). */
const pkcs8Prefix = '302e020100300506032b657004220420'
/**
 * A libp2p peer id is the base58 text of a zero byte, these bytes, and the public key. The zero
 * byte says that the key is embedded unhashed (an *identity multihash*). These bytes are the length
 * and the protobuf header of libp2p's `PublicKey`. Base58 writes the zero byte as a leading `1`.
 */
const peerIdPrefix = '2408011220'
const base58Digits = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz'

export async function importSeed(seed: Uint8Array): Promise<CryptoKey> {
  const pkcs8 = concatBytes(fromHex(pkcs8Prefix) as Uint8Array, seed)
  // `true` makes the key extractable, so that `publicKeyOfSeed` can export its public half.
  return crypto.subtle.importKey('pkcs8', pkcs8.slice(), 'Ed25519', true, ['sign'])
}

export async function publicKeyOfSeed(seed: Uint8Array): Promise<Uint8Array> {
  const { x = '' } = await crypto.subtle.exportKey('jwk', await importSeed(seed))
  const publicKey = fromBase64Url(x)
  if (publicKey?.length !== 32) throw new Error('This browser derives no public key from a seed.')
  return publicKey
}

/** The id that `ed25519Identity` gives the same seed. */
export async function peerIdOfSeed(seed: Uint8Array): Promise<PeerId> {
  let digits = ''
  let rest = BigInt(`0x${peerIdPrefix}${toHex(await publicKeyOfSeed(seed))}`)
  for (; rest > 0n; rest /= 58n) digits = base58Digits.charAt(Number(rest % 58n)) + digits
  return `1${digits}` as PeerId
}

export async function verifySignature(
  publicKey: Uint8Array,
  message: Uint8Array,
  signature: Uint8Array
): Promise<boolean> {
  const key = await crypto.subtle.importKey('raw', publicKey.slice(), 'Ed25519', false, ['verify'])
  return crypto.subtle.verify('Ed25519', key, signature.slice(), message.slice())
}
