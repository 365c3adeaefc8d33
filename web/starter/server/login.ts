/** Accounts with passwords, by Better Auth. They are in the store, so a backup has them. */
import { betterAuth, type BetterAuthOptions, type GenericEndpointContext } from 'better-auth'
import { APIError, createAuthMiddleware } from 'better-auth/api'
import { toNodeHandler } from 'better-auth/node'
import { isStoreError } from 'dynamesh'
import { dynameshAdapter, strictPasswords } from 'dynamesh/better-auth'
import { collectionsOf } from 'dynamesh/teams'
import { Router, text } from 'express'
import { model, nameLengthMax } from '../model.ts'
import { loginPages } from './login-pages.ts'
import type { Mail } from './mail.ts'
import type { Mesh } from './rules.ts'
import { sampleLogin } from './sample-login.ts'
import { founders, isDevelopment, origin, smtpUrl } from './settings.ts'

export async function openLogin(mesh: Mesh) {
  const hasMail = smtpUrl !== undefined || isDevelopment
  const mail = ({ email }: { email: string }, subject: string, text: string) =>
    mesh.jobs.start('mail', { to: email, subject, text } satisfies Mail)
  const options: BetterAuthOptions = {
    baseURL: origin,
    // Development has accounts of its own, so its sample users never reach production.
    database: dynameshAdapter(mesh, { name: isDevelopment ? 'development' : 'main' }),
    secret: process.env['BETTER_AUTH_SECRET'] || mesh.secretFor('accounts'),
    emailAndPassword: {
      enabled: true,
      requireEmailVerification: smtpUrl !== undefined,
      revokeSessionsOnPasswordReset: true,
      ...(hasMail && {
        sendResetPassword: ({ user, token }) =>
          mail(
            user,
            'Reset your password',
            `Set a new one at ${origin}/new-password?token=${token}`
          ),
        // Only the owner of an address learns why its sign-up has made no account.
        onExistingUserSignUp: ({ user }) =>
          mail(
            user,
            'You have an account',
            `Log in, or choose a password at ${origin}/forgot-password`
          )
      })
    },
    ...(hasMail && {
      emailVerification: {
        sendOnSignUp: true,
        sendVerificationEmail: ({ user, token }) =>
          mail(
            user,
            'Confirm your address',
            `To confirm it, log in at ${origin}/login?token=${token}`
          )
      }
    }),
    user: {
      deleteUser: {
        enabled: true,
        beforeDelete: ({ id }) => eraseUser(mesh, id)
      }
    },
    rateLimit: { enabled: true, customRules: { '/delete-user': { window: 10, max: 3 } } },
    plugins: [strictPasswords()],
    // Every way to sign up passes here, also one that you add later.
    databaseHooks: {
      user: { create: { before: ({ email }, request) => admit(mesh, email, request) } }
    },
    hooks: {
      // This comes before the search for the address, so a stranger learns of no account.
      before: createAuthMiddleware(async request => {
        const { email } = Object(request.body) as { email?: string }
        if (request.path === '/sign-up/email') await admit(mesh, String(email), request)
      }),
      after: createAuthMiddleware(async ({ context }) => {
        const user = context.newSession?.user
        if (user)
          await welcome(mesh, user.id, user.name.slice(0, nameLengthMax)).catch(console.error)
      })
    }
  }
  const auth = betterAuth(options)

  const routes = Router()
  if (isDevelopment) routes.use(await sampleLogin(auth))
  routes.use((request, _response, next) => {
    // The rate limit counts by this header. A visitor may send one too, and only proxies may.
    // Azure's proxy adds the visitor's port.
    request.headers['x-forwarded-for'] = request.ip?.replace(/^([\d.]+):\d+$/, '$1') ?? ''
    next()
  })
  // Better Auth by itself would read a body of any size.
  routes.all('/api/auth/*route', text({ type: () => true }), toNodeHandler(auth))
  routes.use(loginPages(auth))

  // The page extends a login, because only its own request gets the new cookie.
  const query = { disableRefresh: true }
  return {
    routes,
    userOf: async ({ headers }: Request) => (await auth.api.getSession({ headers, query }))?.user.id
  }
}

/** Nobody becomes an admin unasked, so the last one must choose her successor first. */
async function eraseUser({ users }: Mesh, user: string) {
  const { teams } = await users.erase(user, { dryRun: true })
  const team = teams.find(({ newAdmin }) => newAdmin !== undefined)
  if (team) {
    const message = `${team.name} needs an admin. Make another member an admin first.`
    throw new APIError('CONFLICT', { message })
  }
  await users.erase(user).catch((error: unknown) => {
    const isLastAdmin = isStoreError(error) && error.details['refusal'] === 'last admin'
    throw isLastAdmin ? new APIError('CONFLICT', { message: error.message }) : error
  })
}

/** Refuses a sign-up. Only the sample users come without a request. */
async function admit({ teams }: Mesh, email: string, request: GenericEndpointContext | null) {
  if (!request || founders === undefined || founders.includes(email.toLowerCase())) return
  if (await teams.isGuestPass(request.getCookie('guest'))) return
  throw new APIError('BAD_REQUEST', {
    message: 'To sign up, first open the link of an invitation.'
  })
}

/** Gives a user her name and a first team. That has her id, so two devices cannot make two. */
async function welcome({ peer, teams }: Mesh, user: string, name: string) {
  await collectionsOf(peer, model).user(user).account.put('name', name)
  if ((await teams.teamsOf(user)).length > 0) return
  await teams.found(user, `${name}'s team`, { id: user }).catch((error: unknown) => {
    const isDeleted = isStoreError(error) && error.code === 'ERR_NOT_FOUND'
    if (!isDeleted) throw error
  })
}
