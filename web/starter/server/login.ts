/** Accounts with passwords, by Better Auth. They are in the store, so a backup has them. */
import { betterAuth, type BetterAuthOptions } from 'better-auth'
import { createAuthMiddleware } from 'better-auth/api'
import { toNodeHandler } from 'better-auth/node'
import { isStoreError } from 'dynamesh'
import { dynameshAdapter } from 'dynamesh/better-auth'
import { collectionsOf } from 'dynamesh/teams'
import { Router, text } from 'express'
import { model, nameLengthMax } from '../model.ts'
import { loginPages } from './login-pages.ts'
import type { Mesh } from './rules.ts'
import { sampleLogin } from './sample-login.ts'
import { isDevelopment, origin } from './settings.ts'

export async function openLogin(mesh: Mesh) {
  const options: BetterAuthOptions = {
    baseURL: origin,
    // Development has accounts of its own, so its sample users never reach production.
    database: dynameshAdapter(mesh, { name: isDevelopment ? 'development' : 'main' }),
    secret: process.env['BETTER_AUTH_SECRET'] || mesh.secretFor('accounts'),
    emailAndPassword: { enabled: true },
    rateLimit: { enabled: true },
    hooks: {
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
    request.headers['x-forwarded-for'] = request.ip ?? ''
    next()
  })
  // Better Auth by itself would read a body of any size.
  routes.all('/api/auth/*route', text({ type: () => true }), toNodeHandler(auth))
  routes.use(loginPages(auth))

  // The page extends a login, because only its own request gets the new cookie.
  const query = { disableRefresh: true }
  return {
    routes,
    userOf: async ({ headers }: Request) =>
      (await auth.api.getSession({ headers, query }))?.user.id,
    /** Deletes the account, with its address, its password and its logins. */
    erase: async (user: string) => (await auth.$context).internalAdapter.deleteUser(user)
  }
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
