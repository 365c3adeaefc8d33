/**
 * End-to-end encryption: the peers that store these values cannot read them. Each sibling is
 * decrypted on the caller's device, merged there, and encrypted again.
 *
 * A stored value is `1 · length of the key id · key id · nonce (24) · ciphertext · tag (16)`, by
 * XChaCha20-Poly1305. The cluster, the entry's key and the key id are authenticated, so a value
 * cannot be moved. An older value of the same entry can be replayed.
 */
import { xchacha20poly1305 } from '@noble/ciphers/chacha.js'
import { concatBytes, equalBytes, fromBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { hmacSha256 } from '../../../dynamo/core/bytes/hmac.ts'
import type { YieldsTo } from '../../../dynamo/core/versions/rewrites.ts'
import type { Codec, Encrypted } from '../../api/collections.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { DataType } from '../../api/data-types.ts'
import { textOf, utf8 } from '../../support/text.ts'
import { readLogs } from '../../support/read-log.ts'
import { rewrites, type Format, type Wrapper, type Sealer } from './formats.ts'

export interface EncryptionKey {
  /** Stored readably with each value: 1 to 32 letters, digits, dots, hyphens or underscores. */
  readonly id: string
  /** 32 random bytes, or their base64url text. Not a password. */
  readonly key: Uint8Array | string
}

interface DerivedKey {
  readonly id: string
  readonly forValues: Uint8Array
  readonly forNonces: Uint8Array
}

/** The first key encrypts. */
type Keyring = readonly [DerivedKey, ...DerivedKey[]]

const formatVersion = 1
const nonceBytes = 24
const KEY_ID = /^[\w.-]{1,32}$/

/**
 * Encrypts the values of a collection: wrap its `codec`, or its data type (`of`). The first key
 * encrypts, and all keys decrypt. Key names, sizes, writers and times stay readable. A value grows
 * by 42 bytes and the key id.
 *
 * A value that cannot be decrypted is reported as `ERR_DECRYPTION`, and so is one that was written
 * without encryption. The entry's other siblings stay readable. A `put`, `update` or `delete` that
 * would replace such a value is refused, because another member may be able to read it.
 *
 * Throws `ERR_OPTIONS` for bad keys. The cipher is XChaCha20-Poly1305 from `@noble/ciphers`. A file
 * that `files.add` adds to such a collection's list is encrypted too.
 *
 * @example peer.collection('notes', { of: encrypted(record({ title: text() }), [{ id: '2026', key }]) })
 */
export function encrypted<Inner extends Codec<unknown> | DataType<unknown>>(
  codec: Inner,
  keys: readonly EncryptionKey[]
): Encrypted<Inner> {
  const keyring = keyringOf(keys)
  const wrapper: Wrapper<Inner> = {
    inner: codec,
    keyIds: keyring.map(({ id }) => id),
    wrap: (format, sealer, key) => encryptedFormat(format, keyring, sealer, key)
  }
  return wrapper
}

export function keyringOf(keys: unknown): Keyring {
  const [first, ...others] = (Array.isArray(keys) ? Array.from(keys as unknown[]) : []).map(derived)
  const distinctIds = new Set([first?.id, ...others.map(({ id }) => id)])
  if (first === undefined || distinctIds.size < 1 + others.length)
    throw new StoreError(
      'ERR_OPTIONS',
      'encrypted needs a list of keys with different ids, the newest first: [{ id, key }].'
    )
  return [first, ...others]
}

function derived(given: unknown): DerivedKey {
  const { id, key } = Object(given) as Partial<Record<keyof EncryptionKey, unknown>>
  const bytes = typeof key === 'string' ? fromBase64Url(key) : key
  if (typeof id !== 'string' || !KEY_ID.test(id))
    throw new StoreError(
      'ERR_OPTIONS',
      'The id of an encryption key has 1 to 32 letters, digits, dots, hyphens or underscores.'
    )
  if (!(bytes instanceof Uint8Array) || bytes.length !== 32 || bytes.every(byte => byte === 0))
    throw new StoreError(
      'ERR_OPTIONS',
      'An encryption key is crypto.getRandomValues(new Uint8Array(32)), or its base64url text.'
    )
  return {
    id,
    forValues: hmacSha256(bytes, utf8('dynamesh values')),
    forNonces: hmacSha256(bytes, utf8('dynamesh nonces'))
  }
}

/**
 * Wraps the format of one entry: siblings are decrypted on their way in, and bytes are encrypted on
 * their way out. A read skips the siblings that do not open, but a write throws for them.
 */
function encryptedFormat<Value>(
  format: Format<Value>,
  keyring: Keyring,
  { peer, link: { options, random } }: Sealer,
  key: readonly string[]
): Format<Value> {
  // Each invite link of a group has a cluster of its own, and all of them must open the same
  // values. So a value is bound to the cluster of the group's first link, `firstCluster`, which is
  // empty if that is the cluster in use.
  const entryPath = [options?.firstCluster || peer.cluster, ...key]
  const sealed = (bytes: Uint8Array, salt = random.bytes(nonceBytes)): Uint8Array =>
    seal(keyring[0], entryPath, bytes, salt)
  const opened = (bytes: Uint8Array): { value: Uint8Array; isOutdated: boolean } => {
    try {
      return {
        value: open(keyring, entryPath, bytes),
        isOutdated: keyIdOf(bytes) !== keyring[0].id
      }
    } catch (error) {
      if (entryPath[0] === peer.cluster) throw error
      // Release 0.7.0 authenticated the cluster of the invite link in use, and not `firstCluster`.
      return { value: open(keyring, [peer.cluster, ...key], bytes), isOutdated: true }
    }
  }
  const decrypted = (sibling: SiblingInfo): SiblingInfo => {
    const value = sibling.value && opened(sibling.value).value
    return { ...sibling, value, text: value && textOf(value) }
  }
  const decryptEach = (siblings: readonly SiblingInfo[]) => {
    const readable: SiblingInfo[] = []
    let error: StoreError | undefined
    for (const sibling of siblings) {
      try {
        readable.push(decrypted(sibling))
      } catch (cause) {
        error = cause as StoreError
      }
    }
    return { readable, error }
  }
  const sealedAs = (bytes: Uint8Array, yieldsTo: YieldsTo | undefined): Uint8Array => {
    const ciphertext = sealed(bytes)
    if (yieldsTo !== undefined) rewrites.set(ciphertext, yieldsTo)
    return ciphertext
  }
  /** True if a codec's write has the present value, and only replaces an old key. */
  const isRotation = (siblings: readonly SiblingInfo[], bytes: Uint8Array): boolean => {
    if (siblings.every(({ value }) => !value || keyIdOf(value) === keyring[0].id)) return false
    const present = format.merge(siblings.map(decrypted))
    return present !== undefined && equalBytes(present, bytes)
  }
  return {
    ...format,
    sealed,
    read: siblings => {
      const { readable, error } = decryptEach(siblings)
      const read = { ...format.read(readable), ...(error && { error }) }
      const log = readLogs.get(peer)
      if (read.error !== undefined && log !== undefined) log.hasUnreadable = true
      return read
    },
    write: (siblings, value, writer, isKept = false) => {
      const readable = siblings.map(decrypted)
      const bytes = format.write(readable, value, writer, isKept)
      // Only a data type's format has `statesChanges`.
      if (!format.statesChanges)
        return sealedAs(bytes, isRotation(siblings, bytes) ? 'any write' : undefined)
      // If a data type returns a sibling's own plaintext, nothing has changed.
      const unchangedCiphertext =
        siblings[readable.findIndex(sibling => sibling.value === bytes)]?.value
      if (unchangedCiphertext === undefined) return sealedAs(bytes, rewrites.get(bytes))
      // An unchanged value is still encrypted anew if its key is outdated, unless the siblings are
      // only a cached copy (`isKept`). That write could win over an edit or a delete that the cache
      // lacks.
      const needsNewKey = !isKept && opened(unchangedCiphertext).isOutdated
      return needsNewKey ? sealedAs(bytes, 'a delete') : unchangedCiphertext
    },
    store: siblings => format.store?.(siblings.map(decrypted)),
    noteDelete:
      format.noteDelete && (siblings => format.noteDelete?.(decryptEach(siblings).readable)),
    expiryAfterUndo: (base, ...edit) => {
      const expiryOver = format.expiryAfterUndo?.(() => base().map(decrypted), ...edit)
      return expiryOver && (siblings => expiryOver(siblings.map(decrypted)))
    },
    overwrites: (base, own, theirs) =>
      format.overwrites(base.map(decrypted), own.map(decrypted), theirs.map(decrypted)),
    merge: siblings => {
      const merged = format.merge(siblings.map(decrypted))
      return merged && sealed(merged)
    },
    contains: (siblings, request) =>
      format.statesChanges === true && format.contains(siblings.map(decrypted), request)
  }
}

/**
 * The nonce is a keyed hash of the salt, the associated data and the plaintext. So a repeated salt
 * repeats a nonce only for the very same message.
 */
export function seal(
  { id, forValues, forNonces }: DerivedKey,
  entryPath: readonly string[],
  bytes: Uint8Array,
  salt: Uint8Array
): Uint8Array {
  const associated = associatedData(id, entryPath)
  const nonce = hmacSha256(hmacSha256(forNonces, salt), concatBytes(associated, bytes)).subarray(
    0,
    nonceBytes
  )
  return concatBytes(
    Uint8Array.of(formatVersion, id.length),
    utf8(id),
    nonce,
    xchacha20poly1305(forValues, nonce, associated).encrypt(bytes)
  )
}

export function open(
  keyring: Keyring,
  entryPath: readonly string[],
  bytes: Uint8Array
): Uint8Array {
  const nonceAt = 2 + (bytes[1] ?? 0)
  const keyId = keyIdOf(bytes)
  if (bytes[0] !== formatVersion || !KEY_ID.test(keyId))
    throw decryptionError('is not encrypted: something else wrote it')
  const key = keyring.find(({ id }) => id === keyId)
  if (key === undefined)
    throw decryptionError(`needs the key "${keyId}". Add it to the keys of encrypted()`, keyId)
  try {
    const nonce = bytes.slice(nonceAt, nonceAt + nonceBytes)
    return xchacha20poly1305(key.forValues, nonce, associatedData(keyId, entryPath)).decrypt(
      bytes.subarray(nonceAt + nonceBytes)
    )
  } catch {
    throw decryptionError(
      `does not open with the key "${keyId}": the key is wrong, or the value was changed or moved`,
      keyId
    )
  }
}

/** True if a stored value has the form of an encrypted one. It needs no key, and proves nothing. */
export function looksEncrypted(bytes: Uint8Array): boolean {
  const keyId = keyIdOf(bytes)
  return (
    bytes[0] === formatVersion && KEY_ID.test(keyId) && bytes.length > 2 + keyId.length + nonceBytes
  )
}

function keyIdOf(bytes: Uint8Array): string {
  return String.fromCharCode(...bytes.subarray(2, 2 + (bytes[1] ?? 0)))
}

function associatedData(keyId: string, entryPath: readonly string[]): Uint8Array {
  return utf8(JSON.stringify([formatVersion, keyId, ...entryPath]))
}

function decryptionError(why: string, keyId?: string): StoreError {
  return new StoreError(
    'ERR_DECRYPTION',
    `A value of this entry ${why}. To give the entry up, use peer.delete with force.`,
    {
      details: { keyId }
    }
  )
}
