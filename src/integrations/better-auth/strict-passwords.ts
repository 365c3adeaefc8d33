/**
 * Two Better Auth plugins for recovery from an account takeover. They revoke the sessions, links
 * and codes that Better Auth leaves valid after a password reset. `dynameshAdapter` adds the first
 * to every app. `strictPasswords` has two more rules, which an app must choose.
 */
import { APIError, BASE_ERROR_CODES } from 'better-auth'
import type { AuthContext, BetterAuthOptions, BetterAuthPlugin } from 'better-auth'
import { createAuthMiddleware, getSessionFromCtx, isAPIError } from 'better-auth/api'

type Fields = Partial<Record<'token' | 'password' | 'email' | 'phoneNumber' | 'userId', string>>

interface User {
  readonly id: string
  readonly email: string
  readonly phoneNumber?: string | null
}

/**
 * `afterLogin` checks a password again if it has changed within this time. That is longer than a
 * login takes, with a margin for clock skew.
 */
const recentChangeMs = 600_000
/**
 * The user whose password a request resets, by the request's context. She is looked up before the
 * reset, because its token is gone afterwards.
 */
const resetUsers = new WeakMap<object, string>()

const fieldsOf = (input: unknown): Fields => Object(input) as Fields

const beforeReset = createAuthMiddleware(async ({ context, body, query }) => {
  const token = [body, query].map(input => fieldsOf(input).token).find(Boolean)
  if (typeof token !== 'string') return
  const link = await context.internalAdapter.findVerificationValue(`reset-password:${token}`)
  if (link) resetUsers.set(context, link.value)
})

const afterReset = createAuthMiddleware(async ({ context }) => {
  const user = resetUsers.get(context)
  if (user !== undefined && !isAPIError(context.returned))
    await revokeEarlierAccess(context, 'id', user)
})

/** The link of a reset came by mail, so its use confirms the user's address. */
const confirmAddress = createAuthMiddleware(async ({ context }) => {
  const user = resetUsers.get(context)
  if (user === undefined || isAPIError(context.returned)) return
  await context.internalAdapter.updateUser(user, { emailVerified: true })
})

/** For a reset whose request names the user by this field. */
const afterResetOf = (field: keyof User, valueIn: (body: Fields) => string | undefined) =>
  createAuthMiddleware(async ({ context, body }) => {
    const value = valueIn(fieldsOf(body))
    if (value !== undefined && !isAPIError(context.returned))
      await revokeEarlierAccess(context, field, value)
  })

/**
 * Ends the links, codes and logins of the user who has `value` in `field`. The links and codes go
 * first, because each of them could make a new login.
 */
async function revokeEarlierAccess(
  { adapter, internalAdapter, tables }: Pick<AuthContext, 'adapter' | 'internalAdapter' | 'tables'>,
  field: keyof User,
  value: string
): Promise<void> {
  const user = await adapter.findOne<User>({ model: 'user', where: [{ field, value }] })
  if (user === null) return
  const { id, email, phoneNumber } = user
  const model = 'verification'
  // With the option `secondaryStorage` there may be no such table, and links cannot be searched.
  if (model in tables) {
    // Links such as that of a password reset are stored with the user's id as their value.
    await adapter.deleteMany({ model, where: [{ field: 'value', value: id }] })
    // A magic link is stored as JSON, with the address as it was typed and perhaps a `name` field
    // after it. So the match is on a prefix, without the closing brace, and is case-insensitive.
    const magicLink = JSON.stringify({ type: 'magic-link', email }).slice(0, -1)
    await adapter.deleteMany({
      model,
      where: [{ field: 'value', operator: 'starts_with', value: magicLink, mode: 'insensitive' }]
    })
  }
  const codes = [
    ...['sign-in', 'forget-password', 'email-verification'].map(type => `${type}-otp-${email}`),
    ...(phoneNumber ? ['otp', 'reset'].map(type => `phone-number-${type}-${phoneNumber}`) : [])
  ]
  for (const code of codes) await internalAdapter.deleteVerificationByIdentifier(code)
  await internalAdapter.deleteUserSessions(id)
}

/**
 * Checks the password again after a login, if it has changed lately. A reset writes the password
 * and then ends the logins. A login stores its session, and then reads the password here. So if Eve
 * logs in with the old password while Ada resets it, either the reset ends Eve's session, or this
 * check sees the new password.
 */
const afterLogin = createAuthMiddleware(async ({ context, body }) => {
  const { newSession, internalAdapter } = context
  const account = newSession && (await internalAdapter.findCredentialAccount(newSession.user.id))
  if (!newSession || !account || Date.now() - account.updatedAt.getTime() > recentChangeMs) return
  const { password = '' } = fieldsOf(body)
  if (await context.password.verify({ hash: account.password ?? '', password })) return
  await internalAdapter.deleteSession(newSession.session.token)
  throw APIError.from('UNAUTHORIZED', BASE_ERROR_CODES.INVALID_EMAIL_OR_PASSWORD)
})

/**
 * Better Auth's "revoke other sessions" ends only the first hundred of them. This ends the rest.
 */
const afterRevokingOthers = createAuthMiddleware(async request => {
  const login = isAPIError(request.context.returned) ? null : await getSessionFromCtx(request)
  if (login === null || !('session' in request.context.tables)) return
  await request.context.adapter.deleteMany({
    model: 'session',
    where: [
      { field: 'userId', value: login.user.id },
      { field: 'id', operator: 'ne', value: login.session.id }
    ]
  })
})

/** Refuses to delete an account that has a password, if the request gives none. */
const beforeDeletion = createAuthMiddleware(async request => {
  const { password = '' } = fieldsOf(request.body)
  const login = password === '' ? await getSessionFromCtx(request) : null
  if (login && (await request.context.internalAdapter.findCredentialAccount(login.user.id)))
    throw APIError.from('BAD_REQUEST', BASE_ERROR_CODES.INVALID_PASSWORD)
})

/**
 * Makes a sign-out fail if its session cannot be read. Better Auth would clear the cookie and
 * report success all the same. The login would then stay valid, and without its cookie the page
 * could not try again.
 */
const beforeSignOut = createAuthMiddleware(async request => {
  const { authCookies, secret, internalAdapter } = request.context
  const token = await request.getSignedCookie(authCookies.sessionToken.name, secret)
  try {
    if (typeof token === 'string') await internalAdapter.findSession(token)
  } catch {
    throw new APIError('SERVICE_UNAVAILABLE', {
      message: 'The accounts cannot be reached, so you are still signed in. Try again.'
    })
  }
})

const pathIs =
  (...paths: readonly string[]) =>
  ({ path = '' }: { readonly path?: string | undefined }): boolean =>
    paths.includes(path)

type Hooks = Required<NonNullable<BetterAuthPlugin['hooks']>>

const signOutHooks: Hooks = {
  before: [{ matcher: pathIs('/sign-out'), handler: beforeSignOut }],
  after: [{ matcher: pathIs('/revoke-other-sessions'), handler: afterRevokingOthers }]
}

const resetHooks: Hooks = {
  before: [{ matcher: pathIs('/reset-password'), handler: beforeReset }],
  after: [
    { matcher: pathIs('/reset-password'), handler: afterReset },
    {
      matcher: pathIs('/email-otp/reset-password'),
      handler: afterResetOf('email', ({ email }) => email?.toLowerCase())
    },
    {
      matcher: pathIs('/phone-number/reset-password'),
      handler: afterResetOf('phoneNumber', ({ phoneNumber }) => phoneNumber)
    },
    {
      matcher: pathIs('/admin/set-user-password'),
      handler: afterResetOf('id', ({ userId }) => userId)
    },
    {
      matcher: pathIs('/sign-in/email', '/sign-in/username', '/sign-in/phone-number'),
      handler: afterLogin
    }
  ]
}

const strictHooks: Hooks = {
  before: [{ matcher: pathIs('/delete-user'), handler: beforeDeletion }],
  after: [{ matcher: pathIs('/reset-password'), handler: confirmAddress }]
}

const pluginIds = { safe: 'dynamesh-safe-logins', strict: 'dynamesh-strict-passwords' }

const pluginOf = (id: string, ...all: readonly Hooks[]): BetterAuthPlugin => ({
  id,
  hooks: { before: all.flatMap(({ before }) => before), after: all.flatMap(({ after }) => after) }
})

/**
 * Adds the hooks by which a sign-out and a reset really end access, unless the app has them. Better
 * Auth reads the hooks of its plugins only after it has opened its database, so an adapter can add
 * some. They come first, because a plugin such as `nextCookies` must be the last.
 */
export function addSafeLogins(options: BetterAuthOptions): void {
  const { plugins = [], emailAndPassword } = options
  if (plugins.some(({ id }) => Object.values(pluginIds).includes(id))) return
  const keepsLogins = emailAndPassword?.revokeSessionsOnPasswordReset === false
  const hooks = keepsLogins ? [signOutHooks] : [signOutHooks, resetHooks]
  options.plugins = [pluginOf(pluginIds.safe, ...hooks), ...plugins]
}

/**
 * A plugin for Better Auth with two rules. A user who has a password must give it to delete her
 * account, and a reset by mail confirms her address. It also has the rules for resets and sign-outs
 * that `dynameshAdapter` adds by itself, so another database gets those too.
 *
 * @example const plugins = [strictPasswords()]
 */
export function strictPasswords(): BetterAuthPlugin {
  return pluginOf(pluginIds.strict, signOutHooks, resetHooks, strictHooks)
}
