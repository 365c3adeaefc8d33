/**
 * The certificate of a peer that listens by webrtc-direct. Its hash is part of the address, so it
 * must be the same after a restart.
 *
 * The certificate is therefore derived from the peer's secret seed, byte for byte. That includes
 * its signature, since ECDSA by RFC 6979 takes no randomness. Libraries for X.509 sign with
 * WebCrypto, whose signatures differ each time, so this file builds the certificate without one.
 * WebRTC checks nothing but the hash, so the names and dates in the certificate mean nothing.
 */
import { createPrivateKey, createPublicKey, hkdfSync } from 'node:crypto'
import { p256 } from '@noble/curves/nist.js'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'

export interface Certificate {
  readonly privateKey: string
  readonly pem: string
  /** A multihash in multibase, as an address has it. */
  readonly certhash: string
}

const tags = {
  integer: 0x02,
  bits: 0x03,
  id: 0x06,
  text: 0x0c,
  time: 0x17,
  sequence: 0x30,
  set: 0x31
} as const
const ecdsaWithSha256 = der('sequence', der('id', Buffer.from('2a8648ce3d040302', 'hex')))
const commonName = der('id', Buffer.from('550403', 'hex'))
const sha256Multihash = Buffer.of(0x12, 32)

export function certificateOf(seed: Uint8Array): Certificate {
  // Despite its name, `randomSecretKey` takes no randomness if it is given a seed of 48 bytes.
  const secret = p256.utils.randomSecretKey(
    new Uint8Array(hkdfSync('sha256', seed, '', 'dynamesh webrtc-direct', 48))
  )
  // `false` asks for the uncompressed point: one byte of prefix, and 32 bytes each for x and y.
  const point = p256.getPublicKey(secret, false)
  const [d, x, y] = [secret, point.subarray(1, 33), point.subarray(33)].map(part =>
    Buffer.from(part).toString('base64url')
  )
  const key = createPrivateKey({
    format: 'jwk',
    key: { kty: 'EC', crv: 'P-256', d: d ?? '', x: x ?? '', y: y ?? '' }
  })
  const privateKey = key.export({ type: 'pkcs8', format: 'pem' })
  const name = der(
    'sequence',
    der('set', der('sequence', commonName, der('text', Buffer.from('dynamesh'))))
  )
  const validity = der(
    'sequence',
    der('time', Buffer.from('200101000000Z')),
    der('time', Buffer.from('491231235959Z'))
  )
  const publicKey = createPublicKey(privateKey).export({ type: 'spki', format: 'der' })
  const signed = der(
    'sequence',
    der('integer', Buffer.of(1)),
    ecdsaWithSha256,
    name,
    validity,
    name,
    publicKey
  )
  const bytes = der(
    'sequence',
    signed,
    ecdsaWithSha256,
    // A bit string begins with the number of unused bits in its last byte.
    der('bits', Buffer.of(0), p256.sign(signed, secret, { format: 'der' }))
  )
  // PEM has lines of 64 characters.
  const lines = bytes.toString('base64').replaceAll(/.{1,64}/g, '$&\n')
  return {
    privateKey,
    pem: `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`,
    certhash: `u${Buffer.concat([sha256Multihash, sha256(bytes)]).toString('base64url')}`
  }
}

/** One value in DER: its tag, its length in the shortest form, and its content. */
function der(tag: keyof typeof tags, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts)
  return Buffer.concat([Buffer.of(tags[tag], ...derLength(content.length)), content])
}

/** From 128 on, the first byte says how many bytes of length follow. */
function derLength(length: number): readonly number[] {
  if (length < 0x80) return [length]
  if (length < 0x100) return [0x81, length]
  return [0x82, length >> 8, length & 0xff]
}
