/**
 * Authentication and authorisation of HTTP requests. The app's `login` says who sent a request, and
 * which keys she may read and write (her *grants*). Those grants are checked by the same code as
 * the grants in a page's access token.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { grantsMax } from '../../dynamo/core/limits.ts'
import { grantsKey, grantsList, type Grant, type Right } from '../../dynamo/core/members/grants.ts'
import { listPrefix } from '../../dynamo/core/ring/two-part-key.ts'
import { grantOf, limitsIn } from '../../store/support/grant-input.ts'
import { namedKey, namedList } from '../../store/support/key-names.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import type { User } from './request-limiter.ts'
import { HttpError } from './failures.ts'

export interface Login extends User {
  readonly grants: readonly Grant[]
}

/** Calls the app's `login`. Throws `ERR_NOT_ADMITTED` if that knows no user. */
export async function loggedIn(ask: () => unknown): Promise<Login> {
  let login: Login | undefined
  try {
    // Any falsy result means no user, because `user && { user, grants }` may give false, '' or 0.
    const given = await ask()
    login = given ? checkedLogin(given) : undefined
  } catch (cause) {
    if (cause instanceof HttpError && cause.status === 503) throw cause
    // Whatever its code, this error is no mistake of the client, and its message is not for the
    // client.
    throw new StoreError(
      'ERR_INTERNAL',
      'The login function threw, or its result is not valid. See the cause.',
      { cause }
    )
  }
  if (login !== undefined) return login
  throw new HttpError(401, 'ERR_NOT_ADMITTED', 'The request has no valid login or token.', {
    'www-authenticate': 'Bearer'
  })
}

/**
 * Rethrows an error of a login. An outage or a stop becomes a 503, which is not logged as a fault
 * of the app.
 */
export function unavailable(thrown: unknown): never {
  if (thrown instanceof HttpError) throw thrown
  // A library such as Better Auth wraps the error of its database.
  const error = thrown instanceof Error && !isStoreError(thrown) ? thrown.cause : thrown
  if (!isStoreError(error) || !['QuorumError', 'ClosedError'].includes(error.class)) throw thrown
  throw new HttpError(
    503,
    error.code,
    "The servers do not answer, so the user's rights are not known."
  )
}

/** Throws `ERR_FORBIDDEN` unless the login has each of the rights to the key. */
export function mustGrantKey(
  { grants }: Login,
  key: Uint8Array,
  ...rights: readonly Right[]
): void {
  const missing = rights.find(right => !grantsKey(grants, right, key))
  if (missing !== undefined)
    throw new StoreError('ERR_FORBIDDEN', `This login has no grant to ${missing} ${namedKey(key)}.`)
}

/** Throws `ERR_FORBIDDEN` unless the login may read all items of the list. */
export function mustGrantList({ grants }: Login, list: Uint8Array): void {
  if (!grantsList(grants, listPrefix(list)))
    throw new StoreError('ERR_FORBIDDEN', `This login has no grant to read ${namedList(list)}.`)
}

/** @throws `ERR_OPTIONS` */
export function checkedLogin(given: unknown): Login {
  const reader = new OptionReader('the result of login', given, ['user', 'grants', 'limits'])
  const user = reader.get('user')
  const grants = reader.get('grants')
  if (typeof user !== 'string' || user === '')
    reader.problem('ERR_OPTIONS', 'user must be a text that names who asks')
  if (!Array.isArray(grants) || grants.length > grantsMax)
    reader.problem('ERR_OPTIONS', `grants must be an array of at most ${grantsMax}`)
  reader.finish()
  return {
    user: user as string,
    grants: Array.from(grants as unknown[], grantOf),
    limits: limitsIn(reader.get('limits'))
  }
}
