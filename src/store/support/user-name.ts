/**
 * Validates the name of a user, and escapes it for keys. Sessions, actions and files all store that
 * name.
 */
import { fromBase64Url, toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { textOf, utf8, utf8Bytes } from './text.ts'

/**
 * OpenID Connect's id of a user (the *subject*) may have 255 bytes, and is unique only within its
 * issuer. So a name needs room for both the subject and the issuer.
 */
export const userBytesMax = 512
/**
 * A name of up to this many bytes is percent-escaped in a key. That can triple its length, so a
 * longer name might not fit the key, and is encoded as base64url instead.
 */
const escapedBytesMax = 200

/** @throws `ERR_OPTIONS` */
export function mustBeUser(user: unknown): void {
  const bytes = typeof user === 'string' && user.isWellFormed() ? utf8Bytes(user) : 0
  if (bytes > 0 && bytes <= userBytesMax) return
  const advice = bytes > 0 ? ` This one has ${bytes}. Name the user by an id, or by a hash.` : ''
  throw new StoreError('ERR_OPTIONS', `A user must be a text of 1..${userBytesMax} bytes.${advice}`)
}

/**
 * Escapes a user's name as a part of a key. An access grant covers the keys below a prefix, which
 * ends at a `:` or a `/`. The result has neither character, so a grant for the user `ada` cannot
 * cover the keys of a user named `ada:x`.
 */
export function userInKey(user: string): string {
  mustBeUser(user)
  return utf8Bytes(user) > escapedBytesMax
    ? `=${toBase64Url(utf8(user))}`
    : encodeURIComponent(user)
}

/** The reverse of `userInKey`, or `undefined` for a text that it cannot have made. */
export function userOfKey(part: string): string | undefined {
  try {
    const bytes = part.startsWith('=') ? fromBase64Url(part.slice(1)) : undefined
    const user = bytes === undefined ? decodeURIComponent(part) : textOf(bytes)
    return user !== undefined && userInKey(user) === part ? user : undefined
  } catch {
    return undefined
  }
}
