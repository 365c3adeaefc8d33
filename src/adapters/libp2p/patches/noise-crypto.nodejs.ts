/**
 * Faster cryptography for Noise, libp2p's encryption of connections, under Node.js. It uses OpenSSL
 * in place of JavaScript, where key agreement was the largest cost of opening a connection.
 *
 * Given raw key bytes, Node.js would make a key object on every call, which costs more than
 * encrypting a short message does. So each key object is made once, and cached.
 */
import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createPrivateKey,
  createPublicKey,
  createSecretKey,
  diffieHellman,
  getCiphers,
  randomBytes,
  type KeyObject
} from 'node:crypto'
import { ChaCha20Poly1305, newInstance } from '@chainsafe/as-chacha20poly1305'
import { pureJsCrypto, type ICryptoInterface } from '@libp2p/noise'
import { Uint8ArrayList } from 'uint8arraylist'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { gathered } from './gathered.ts'
import { optionalMemberParts } from './member-parts.ts'
import { optionalPart } from './private-parts.ts'

type Bytes = Parameters<ICryptoInterface['chaCha20Poly1305Encrypt']>[0]

const algorithm = 'chacha20-poly1305'
const tagBytes = 16
const keyBytes = 32
/**
 * What precedes the 32 bytes of an X25519 private key (PKCS #8) and public key (SPKI) in their DER
 * form: RFC 8410.
 */
const privatePrefix = Buffer.from('302e020100300506032b656e04220420', 'hex')
const publicPrefix = Buffer.from('302a300506032b656e032100', 'hex')

const portableCipher = new ChaCha20Poly1305(newInstance())
/**
 * Messages below this size go to a cipher in WebAssembly, which encrypts them in less time than it
 * takes to set up a call to OpenSSL. A runtime that is built on BoringSSL, as Bun and Electron are,
 * has no native ChaCha20-Poly1305, so there all messages go to WebAssembly.
 */
const nativeBytesMin = getCiphers().includes(algorithm) ? 1200 : Number.POSITIVE_INFINITY

const keyObject = memoized(createSecretKey)
/** A handshake uses each of its keys two or three times. */
const privateObject = memoized(raw =>
  createPrivateKey({ key: Buffer.concat([privatePrefix, raw]), type: 'pkcs8', format: 'der' })
)
const publicObject = memoized(raw =>
  createPublicKey({ key: Buffer.concat([publicPrefix, raw]), type: 'spki', format: 'der' })
)

/** Replaces the costly primitives of Noise. The cheap ones stay libp2p's own. */
export const nodejsNoiseCrypto: ICryptoInterface = {
  ...pureJsCrypto,
  hashSHA256: data => createHash('sha256').update(whole(data)).digest(),
  chaCha20Poly1305Encrypt: (plaintext, nonce, additional, key) => {
    if (plaintext.byteLength < nativeBytesMin)
      return portableCipher.seal(
        key,
        nonce,
        gathered(plaintext),
        additional,
        Buffer.allocUnsafe(plaintext.byteLength + tagBytes)
      )
    const cipher = createCipheriv(algorithm, keyObject(key), nonce, { authTagLength: tagBytes })
    cipher.setAAD(additional, { plaintextLength: plaintext.byteLength })
    const encrypted = cipher.update(gathered(plaintext))
    cipher.final()
    return new Uint8ArrayList(encrypted, cipher.getAuthTag())
  },
  chaCha20Poly1305Decrypt: (ciphertext, nonce, additional, key) => {
    const sealed = gathered(ciphertext)
    const textBytes = sealed.length - tagBytes
    if (textBytes < nativeBytesMin) {
      // `allocUnsafe` returns a slice of a shared pool of Node.js. libp2p keeps the plaintext of a
      // handshake message for as long as the connection lasts, and such a slice would keep 64 kB of
      // that pool alive. So a handshake message, the only kind with additional data, gets its own
      // buffer.
      const target = additional.length > 0 ? Buffer.alloc(textBytes) : Buffer.allocUnsafe(textBytes)
      const opened = portableCipher.open(key, nonce, sealed, additional, target)
      if (opened === null)
        throw new StoreError('ERR_WIRE_MALFORMED', 'A message could not be authenticated.')
      return opened
    }
    const decipher = createDecipheriv(algorithm, keyObject(key), nonce, { authTagLength: tagBytes })
    decipher.setAAD(additional, { plaintextLength: textBytes })
    decipher.setAuthTag(sealed.subarray(textBytes))
    const text = decipher.update(sealed.subarray(0, textBytes))
    decipher.final()
    return text
  },
  generateX25519KeyPair: () => keyPair(randomBytes(keyBytes)),
  generateX25519KeyPairFromSeed: keyPair,
  generateX25519SharedKey: (privateKey, publicKey) =>
    diffieHellman({
      privateKey: privateObject(whole(privateKey)),
      publicKey: publicObject(whole(publicKey))
    })
}

function keyPair(seed: Uint8Array): { publicKey: Uint8Array; privateKey: Uint8Array } {
  const privateKey = new Uint8Array(seed)
  const { x = '' } = createPublicKey(privateObject(privateKey)).export({ format: 'jwk' })
  return { publicKey: new Uint8Array(Buffer.from(x, 'base64url')), privateKey }
}

/**
 * Caches the key object for each buffer with a raw key, for as long as libp2p holds that buffer. A
 * buffer may be wiped or reused, so the cache keeps a copy of its bytes, and makes a new key object
 * if they have changed.
 */
function memoized(make: (raw: Uint8Array) => KeyObject): (raw: Uint8Array) => KeyObject {
  const prepared = new WeakMap<Uint8Array, { readonly key: KeyObject; readonly copy: Uint8Array }>()
  return raw => {
    const known = prepared.get(raw)
    if (known !== undefined && Buffer.compare(known.copy, raw) === 0) return known.key
    const key = make(raw)
    prepared.set(raw, { key, copy: new Uint8Array(raw) })
    return key
  }
}

function whole(data: Bytes): Uint8Array {
  return data instanceof Uint8Array ? data : data.subarray()
}

interface Decrypter {
  decrypt: (message: Uint8Array | Iterable<Uint8Array>) => unknown
}

/**
 * Keeps Noise from copying each large message once more. Noise copies a message that came in
 * several chunks into a new buffer, because libp2p's own cipher decrypts in place. Ours does not
 * need that, so Noise gets the message as a single chunk, which it does not copy.
 */
export function avoidCopies(connection: object): void {
  const stream = optionalPart<Decrypter>(optionalMemberParts.decrypter, connection)
  if (stream === undefined) return
  const decrypt = stream.decrypt.bind(stream)
  stream.decrypt = message => decrypt(gathered(message))
}
