/**
 * The context as callers hold it: an opaque token, bound to one key of one cluster. Any token that
 * `get` or `put` did not return is rejected, because a wrong context would silently erase unread
 * values.
 *
 *     version (1) | cluster tag (4) | key tag (4) | context and latest writes | MAC (16) | CRC-32 of all before (4)
 *
 * The first byte and the last four are the same in every version. The CRC tells two failures apart.
 * Bytes that were cut or altered fail it, and are *malformed*. Intact bytes that belong to another
 * version, cluster or key are *foreign*. The two *tags* are checksums that name the cluster and the
 * key. Only the MAC protects against forgery. It is an HMAC-SHA-256 of the record's key and the
 * token, and its HMAC key is derived from the cluster's secret. An open cluster has no secret, and
 * derives the HMAC key from its name. The MAC is then only a longer checksum, and anyone can forge
 * a context. Tokens are not encrypted.
 *
 * An app may still hold tokens from the first stored format. Their version byte is the same as
 * today's, so they can be told only by the different encoding of their context
 * (`dynamo/core/versions/earlier-releases/first-format.ts`). In that format a collection's entry
 * had a plain key, such as `cart:42`, where it now has `['cart', '42']`. So an old token that is
 * bound to the plain key is accepted for the two-part key too.
 */
import { equalBytes, fromBase64Url } from '../bytes/bytes.ts'
import { encodeUtf8, Reader } from '../bytes/codec.ts'
import { crc32 } from '../bytes/crc32.ts'
import { isStoreError, StoreError } from '../errors.ts'
import { hmacSha256 } from '../bytes/hmac.ts'
import { contextTokenBytesMax } from '../limits.ts'
import { plainKeyOf, readFirstContext } from './earlier-releases/first-format.ts'
import { nothingSeen, nothingSuperseded, type Seen } from './record.ts'
import { readSeen } from './seen-reading.ts'
import { VERSION, MAC_BYTES, type ContextSeal, sealWithKey, macOf } from './context-seal.ts'

const HEAD_BYTES = 9
const CRC_BYTES = 4
const OVERHEAD_BYTES: number = HEAD_BYTES + MAC_BYTES + CRC_BYTES
const READ_AGAIN = 'Read again to get a fresh context.'

/**
 * The *seal* of a cluster: the HMAC key that authenticates its tokens, with its cluster tag.
 *
 * @param secret the cluster's secret, shared by all its peers. @default none: an open cluster
 */
export function contextSeal(cluster: string, secret?: Uint8Array): ContextSeal {
  const label = encodeUtf8(
    `dynamesh context of ${secret === undefined ? 'open' : 'secret'} cluster ${cluster}`
  )
  const key = hmacSha256(secret ?? label, label)
  return sealWithKey(cluster, crc32(hmacSha256(key, label)), key)
}

/**
 * The context in a token (bytes or their base64url text); `undefined` and `null` mean "I have read
 * nothing".
 *
 * @throws `ERR_CONTEXT_MALFORMED` when it was cut, altered or made up; `ERR_CONTEXT_FOREIGN` when
 * it is of another key, cluster or format version; `ERR_CONTEXT_TOO_LARGE` when it exceeds the
 * limits
 */
export function openContext(
  seal: ContextSeal,
  key: Uint8Array,
  token: Uint8Array | string | undefined | null
): Seen {
  if (token === undefined || token === null) return nothingSeen
  const body = intactBody(tokenBytes(token))
  if (body[0] !== VERSION) throw foreign(`format version ${body[0]} instead of ${VERSION}`)
  const clusterTag = uint32At(body, 1)
  const keyTag = uint32At(body, 5)
  // While the cluster's secret is being rotated, the seals in `others` are accepted too.
  const sealer = [seal, ...(seal.others ?? [])].find(({ tag }) => tag === clusterTag)
  if (sealer === undefined) {
    // Anybody can make the token of a cluster without a secret, so it does not count once there is
    // one.
    const isOfOpenCluster = clusterTag === contextSeal(seal.cluster).tag
    throw foreign(isOfOpenCluster ? 'this cluster without its secret' : 'another cluster')
  }
  // A token of the first format may have the tag of the entry's earlier, plain key.
  const sealedKey = keyTag === crc32(key) ? key : plainKeyOf(key)
  if (sealedKey === undefined || keyTag !== crc32(sealedKey)) throw foreign('another key')
  const sealed = body.subarray(0, -MAC_BYTES)
  if (!equalBytes(body.subarray(-MAC_BYTES), macOf(sealer, sealedKey, sealed))) throw malformed()
  if (sealedKey === key) return parsedContext(sealed)
  const seen = firstFormatContext(sealed)
  if (seen === undefined) throw foreign('another key')
  return seen
}

function tokenBytes(token: Uint8Array | string): Uint8Array {
  if (token.length > contextTokenBytesMax * 2) throw tooLarge()
  const bytes: unknown = typeof token === 'string' ? fromBase64Url(token) : token
  if (!(bytes instanceof Uint8Array)) throw malformed()
  if (bytes.length > contextTokenBytesMax) throw tooLarge()
  return bytes
}

/** The token without its CRC, which must be right. */
function intactBody(bytes: Uint8Array): Uint8Array {
  if (bytes.length < OVERHEAD_BYTES) throw malformed()
  const body = bytes.subarray(0, -CRC_BYTES)
  if (crc32(body) !== uint32At(bytes, body.length)) throw malformed()
  return body
}

/**
 * Parses the context of a token whose MAC is valid, in today's format or else in the first one. If
 * neither fits, an implementation with other limits has sealed the token.
 */
function parsedContext(sealed: Uint8Array): Seen {
  try {
    return readSeen(new Reader(sealed, HEAD_BYTES))
  } catch (error) {
    const seen = firstFormatContext(sealed)
    if (seen !== undefined) return seen
    // A counter past 2^53 - 1 does not fit a varint of ours.
    if (isStoreError(error) && error.code === 'ERR_WIRE_BAD_VARINT') throw tooLarge(error)
    throw malformed(error)
  }
}

/**
 * Parses a context of the first stored format, or returns `undefined`. No bytes are valid in both
 * formats.
 */
function firstFormatContext(sealed: Uint8Array): Seen | undefined {
  try {
    return { context: readFirstContext(new Reader(sealed, HEAD_BYTES)), writes: nothingSuperseded }
  } catch (error) {
    if (isStoreError(error)) return undefined
    throw error
  }
}

function uint32At(bytes: Uint8Array, offset: number): number {
  const byte = (index: number): number => bytes[offset + index] as number
  return ((byte(0) << 24) | (byte(1) << 16) | (byte(2) << 8) | byte(3)) >>> 0
}

function malformed(cause?: unknown): StoreError {
  return new StoreError(
    'ERR_CONTEXT_MALFORMED',
    'The context is not what a get or put returned: it was cut short, altered or made up. ' +
      READ_AGAIN,
    { cause }
  )
}

function foreign(what: string): StoreError {
  return new StoreError('ERR_CONTEXT_FOREIGN', `The context is of ${what}. ${READ_AGAIN}`)
}

function tooLarge(cause?: unknown): StoreError {
  return new StoreError(
    'ERR_CONTEXT_TOO_LARGE',
    `The context is larger than the limits allow. ${READ_AGAIN}`,
    {
      cause
    }
  )
}
