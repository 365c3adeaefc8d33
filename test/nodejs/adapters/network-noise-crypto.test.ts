import { spawn } from 'node:child_process'
import { pureJsCrypto } from '@libp2p/noise'
import { Uint8ArrayList } from 'uint8arraylist'
import { describe, expect, test } from 'vitest'
import { gathered } from '../../../src/adapters/libp2p/patches/gathered.ts'
import { nodejsNoiseCrypto } from '../../../src/adapters/libp2p/patches/noise-crypto.nodejs.ts'
import { fromHex, toHex } from '../../../src/dynamo/core/bytes/bytes.ts'
import { testRandom } from '../../setup/network-peers.ts'
import { resultOf } from '../../setup/processes/program-process.ts'
import { projectFolder } from '../../setup/project.ts'

type Sealed = ReturnType<typeof nodejsNoiseCrypto.chaCha20Poly1305Encrypt>

const hex = (text: string): Uint8Array => fromHex(text) ?? new Uint8Array(0)
const bytes = (data: Sealed): Uint8Array => data.subarray()

const nonce = new Uint8Array(12).fill(1)
const additional = new Uint8Array([1, 2, 3])

describe('the native primitives of Noise', () => {
  test.each([0, 1, 15, 16, 1000, 65_519])(
    'seal and open %i bytes as the portable ones do',
    length => {
      const [key, text] = [testRandom.bytes(32), testRandom.bytes(length)]
      const native = nodejsNoiseCrypto.chaCha20Poly1305Encrypt(text, nonce, additional, key)
      const portable = pureJsCrypto.chaCha20Poly1305Encrypt(text, nonce, additional, key)
      expect(toHex(bytes(native))).toBe(toHex(bytes(portable)))
      expect(
        toHex(bytes(nodejsNoiseCrypto.chaCha20Poly1305Decrypt(portable, nonce, additional, key)))
      ).toBe(toHex(text))
    }
  )

  test.each([100, 60_000])(
    'take %i bytes in pieces, and return results that later calls leave alone',
    length => {
      const key = testRandom.bytes(32)
      const texts = [testRandom.bytes(length), testRandom.bytes(length)]
      const inPieces = (whole: Uint8Array): Uint8ArrayList =>
        new Uint8ArrayList(whole.subarray(0, 12), whole.subarray(12))
      const sealed = texts.map(text =>
        nodejsNoiseCrypto.chaCha20Poly1305Encrypt(inPieces(text), nonce, additional, key)
      )
      const opened = sealed.map(each => {
        // Noise offers the ciphertext's own memory for the result, and that memory is used again.
        const message = gathered(inPieces(bytes(each)))
        return nodejsNoiseCrypto.chaCha20Poly1305Decrypt(
          message,
          nonce,
          additional,
          key,
          message.subarray(0, length)
        )
      })
      expect(opened.map(each => toHex(bytes(each)))).toEqual(texts.map(toHex))
    }
  )

  test('open a message of the handshake, which a connection keeps, into memory of its own', () => {
    const key = testRandom.bytes(32)
    const sealed = nodejsNoiseCrypto.chaCha20Poly1305Encrypt(
      new Uint8Array(104),
      nonce,
      additional,
      key
    )
    const opened = nodejsNoiseCrypto.chaCha20Poly1305Decrypt(sealed, nonce, additional, key)
    expect(opened.subarray().buffer.byteLength).toBe(104)
  })

  test('refuse any altered message, and a wrong nonce, key or context', () => {
    const key = testRandom.bytes(32)
    const sealed = bytes(
      nodejsNoiseCrypto.chaCha20Poly1305Encrypt(new Uint8Array(20), nonce, additional, key)
    ).slice()
    const open = (
      text: Uint8Array,
      with_: Uint8Array,
      context: Uint8Array,
      by: Uint8Array
    ): Sealed => nodejsNoiseCrypto.chaCha20Poly1305Decrypt(text, with_, context, by)
    expect(open(sealed, nonce, additional, key).byteLength).toBe(20)
    for (let index = 0; index < sealed.length; index++) {
      const altered = sealed.map((byte, at) => (at === index ? byte ^ 1 : byte))
      expect(() => open(altered, nonce, additional, key)).toThrow('authenticate')
    }
    expect(() => open(sealed, new Uint8Array(12), additional, key)).toThrow('authenticate')
    expect(() => open(sealed, nonce, new Uint8Array(3), key)).toThrow('authenticate')
    expect(() => open(sealed, nonce, additional, testRandom.bytes(32))).toThrow('authenticate')
  })

  test('use the current bytes of a key whose buffer was overwritten', () => {
    const key = new Uint8Array(32).fill(1)
    const before = nodejsNoiseCrypto.chaCha20Poly1305Encrypt(
      new Uint8Array(5),
      nonce,
      additional,
      key
    )
    key.fill(2)
    const after = nodejsNoiseCrypto.chaCha20Poly1305Encrypt(
      new Uint8Array(5),
      nonce,
      additional,
      key
    )
    const expected = pureJsCrypto.chaCha20Poly1305Encrypt(
      new Uint8Array(5),
      nonce,
      additional,
      new Uint8Array(32).fill(2)
    )
    expect(toHex(bytes(after))).toBe(toHex(bytes(expected)))
    expect(toHex(bytes(after))).not.toBe(toHex(bytes(before)))
  })

  test('agree on keys as RFC 7748 section 6.1 says', () => {
    const alice = nodejsNoiseCrypto.generateX25519KeyPairFromSeed(
      hex('77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a')
    )
    expect(toHex(alice.publicKey)).toBe(
      '8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a'
    )
    const bob = hex('de9edb7d7b7dc1b4d35b61c2ece435373f8343c85b78674dadfc7e146f882b4f')
    expect(toHex(bytes(nodejsNoiseCrypto.generateX25519SharedKey(alice.privateKey, bob)))).toBe(
      '4a5d9d5ba4ce2de1728e3bf480350f25e07e21c947d19e3376f09b3c1e161742'
    )
  })

  test('make key pairs that the portable ones agree with', () => {
    const [mine, theirs] = [
      nodejsNoiseCrypto.generateX25519KeyPair(),
      pureJsCrypto.generateX25519KeyPair()
    ]
    const here = nodejsNoiseCrypto.generateX25519SharedKey(mine.privateKey, theirs.publicKey)
    expect(toHex(here)).toBe(
      toHex(pureJsCrypto.generateX25519SharedKey(theirs.privateKey, mine.publicKey))
    )
    expect(toHex(nodejsNoiseCrypto.generateX25519KeyPair().publicKey)).not.toBe(
      toHex(mine.publicKey)
    )
  })

  test('hash as the portable ones do', () => {
    const data = testRandom.bytes(1000)
    expect(toHex(nodejsNoiseCrypto.hashSHA256(data))).toBe(toHex(pureJsCrypto.hashSHA256(data)))
  })
})

test('messages of every size are sealed and opened where node:crypto lacks the cipher, as in Bun', async () => {
  const script = `import assert from 'node:assert'
    import crypto from 'node:crypto'
    import { syncBuiltinESMExports } from 'node:module'
    import { pureJsCrypto } from '@libp2p/noise'
    const unknown = () => assert.fail('Unknown cipher')
    Object.assign(crypto, { getCiphers: () => ['aes-256-gcm'], createCipheriv: unknown, createDecipheriv: unknown })
    syncBuiltinESMExports()
    const { nodejsNoiseCrypto } = await import('./src/adapters/libp2p/patches/noise-crypto.nodejs.ts')
    for (const length of [0, 1199, 1200, 4097, 65_519]) {
      const [text, ...rest] = [length, 12, 3, 32].map(bytes => crypto.randomBytes(bytes))
      const sealed = nodejsNoiseCrypto.chaCha20Poly1305Encrypt(text, ...rest)
      assert(sealed.equals(pureJsCrypto.chaCha20Poly1305Encrypt(text, ...rest)))
      assert(text.equals(nodejsNoiseCrypto.chaCha20Poly1305Decrypt(sealed, ...rest)))
    }`
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
    cwd: projectFolder
  })
  expect(await resultOf(child)).toMatchObject({ code: 0, stderr: '' })
})
