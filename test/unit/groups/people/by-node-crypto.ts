/**
 * A second reader of the formats in `src/groups/people/README.md`. It uses only `node:crypto`, and none
 * of the sources, so the test vectors show that the page says all that a reader needs.
 */
import assert from 'node:assert/strict'
import * as crypto from 'node:crypto'

type Bytes = Uint8Array | string

export const hex = (text: string): Buffer => Buffer.from(text, 'hex')
export const sha256 = (bytes: Bytes): Buffer => crypto.createHash('sha256').update(bytes).digest()
export const hmac = (key: Bytes, bytes: Bytes): Buffer =>
  crypto.createHmac('sha256', key).update(bytes).digest()
const joined = (...parts: Bytes[]): Buffer => Buffer.concat(parts.map(part => Buffer.from(part)))

export function derive(secret: string, label: string, use: 'read' | 'sign'): Buffer {
  return Buffer.from(crypto.hkdfSync('sha256', secret, label, `dynamesh mailbox 1 ${use}`, 32))
}

/** These bytes end the object identifiers of the curves (RFC 8410). */
const curves = { x25519: '6e', ed25519: '70' } as const
type Curve = keyof typeof curves

function privateKeyOf(curve: Curve, seed: Uint8Array): crypto.KeyObject {
  const key = joined(hex(`302e020100300506032b65${curves[curve]}04220420`), seed)
  return crypto.createPrivateKey({ key, format: 'der', type: 'pkcs8' })
}

function publicKeyOf(curve: Curve, bytes: Uint8Array): crypto.KeyObject {
  const key = joined(hex(`302a300506032b65${curves[curve]}032100`), bytes)
  return crypto.createPublicKey({ key, format: 'der', type: 'spki' })
}

const publicBytesOf = (key: crypto.KeyObject): Buffer =>
  crypto.createPublicKey(key).export({ format: 'der', type: 'spki' }).subarray(-32)

export const idOf = (seed: Uint8Array): string =>
  publicBytesOf(privateKeyOf('ed25519', seed)).toString('hex')

export const sign = (seed: Uint8Array, text: string): string =>
  crypto.sign(null, Buffer.from(text), privateKeyOf('ed25519', seed)).toString('hex')

function decrypt(key: Buffer, nonce: Buffer, encrypted: Buffer, associated: Bytes = ''): string {
  const algorithm = key.length === 16 ? 'aes-128-gcm' : 'aes-256-gcm'
  const cipher = crypto.createDecipheriv(algorithm, key, nonce)
  cipher.setAAD(Buffer.from(associated)).setAuthTag(encrypted.subarray(-16))
  return joined(cipher.update(encrypted.subarray(0, -16)), cipher.final()).toString()
}

export function reveal(key: Buffer, hidden = ''): string {
  const bytes = Buffer.from(hidden, 'base64url')
  return decrypt(key, bytes.subarray(0, 12), bytes.subarray(12))
}

/** Opens a sealed text by RFC 9180, with the X25519 form of an Ed25519 seed. */
export function unseal(seed: Uint8Array, context: string, sealed = ''): string {
  const bytes = Buffer.from(sealed, 'base64url')
  const sender = bytes.subarray(0, 32)
  const scalar = crypto.createHash('sha512').update(seed).digest().subarray(0, 32)
  const privateKey = privateKeyOf('x25519', scalar)
  const agreed = crypto.diffieHellman({ privateKey, publicKey: publicKeyOf('x25519', sender) })
  const [kem, suite] = ['HPKE-v1KEM\x00\x20', 'HPKE-v1HPKE\x00\x20\x00\x01\x00\x01']
  const expand = (key: Buffer, label: string, info: Buffer, length: number): Buffer =>
    hmac(key, joined(Uint8Array.of(0, length), label, info, '\x01')).subarray(0, length)
  const extracted = hmac('', joined(`${kem}eae_prk`, agreed))
  const parties = joined(sender, publicBytesOf(privateKey))
  const secret = hmac(expand(extracted, `${kem}shared_secret`, parties, 32), `${suite}secret`)
  const schedule = joined(
    '\x00',
    hmac('', `${suite}psk_id_hash`),
    hmac('', `${suite}info_hashdynamesh sealed link 1`)
  )
  const key = expand(secret, `${suite}key`, schedule, 16)
  const nonce = expand(secret, `${suite}base_nonce`, schedule, 12)
  return decrypt(key, nonce, bytes.subarray(32), context)
}

/** Verifies a register's segment against the id of its mailbox, and returns its document. */
export function documentIn(base64: string, mailboxId: string, readKey: Buffer): unknown {
  const segment = Buffer.from(base64, 'base64')
  const [signed, signature] = [segment.subarray(0, -64), segment.subarray(-64)]
  assert.ok(crypto.verify(null, sha256(signed), publicKeyOf('ed25519', hex(mailboxId)), signature))
  const header = signed.subarray(0, 43 + 4 * signed.readUInt16BE(41))
  const body = signed.subarray(header.length)
  return JSON.parse(decrypt(readKey, body.subarray(0, 12), body.subarray(12), header))
}

export const checksumOf = (...fields: string[]): string =>
  sha256(JSON.stringify(fields)).toString('hex', 0, 4)
