/** The back end: the store, sessions, files and actions below `/mesh`, and the app's own routes. */
import { startServer, type AppServer } from 'dynamesh/server'
import { Router } from 'express'
import { openLogin, type Login } from './login.ts'
import { defineActions, grantsOf } from './rules.ts'
import { data, isDevelopment } from './settings.ts'

export async function startApp() {
  const starting: Promise<AppServer> = startServer({
    cluster: 'my-app',
    data,
    async login(request) {
      const user = await (await login).userOf(request)
      return user && { user, grants: grantsOf(user) }
    },
    actions: defineActions,
    // Whoever may write a task may delete its photo, and not only the user who has added it.
    files: { mayDelete: 'writers', fileBytesMax: 20_000_000 },
    // In production, an empty folder may be a lost volume.
    startAnew: isDevelopment || undefined
  })
  // The accounts are in the folder too, which another process may hold until the server has started.
  const login: Promise<Login> = starting.then(({ peer }) => openLogin(peer))
  const routes = Router().use((await login).routes)
  return { mesh: await starting, routes }
}
