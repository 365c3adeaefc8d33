/** The back end: the store, sessions, teams, files and actions below `/mesh`, and your own routes. */
import { startServer } from 'dynamesh/server'
import { Router } from 'express'
import { model } from '../model.ts'
import { openLogin } from './login.ts'
import { mailTimeoutMs, sendMail } from './mail.ts'
import { defineActions, type Mesh } from './rules.ts'
import { data, isDevelopment } from './settings.ts'

export async function startApp() {
  const starting: Promise<Mesh> = startServer({
    cluster: 'my-app',
    data,
    async login(request) {
      const user = await (await login).userOf(request)
      return user && { user }
    },
    model,
    actions: defineActions,
    jobs: { mail: { run: sendMail, timeoutMs: mailTimeoutMs } },
    files: { fileBytesMax: 20_000_000 },
    // In production, an empty folder may be a lost volume.
    startAnew: isDevelopment || undefined
  })
  // The accounts are in the store, so the login opens once the server has started.
  const login = starting.then(openLogin)
  const routes = Router().use((await login).routes)
  return { mesh: await starting, routes }
}
