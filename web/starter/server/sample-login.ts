/** In development, a link logs you in as a sample user. Unlike real users, these have a name as id. */
import type { Auth } from 'better-auth'
import { Router, type Request } from 'express'

const users = ['ada', 'ben', 'cara']

export const sampleLinks = `<h2><small>Sample login</small></h2>
${users.map(user => `<a href="/login/${user}">Log in as ${user}</a>`).join('')}`

/** A proxy or a tunnel connects from this machine too, but it adds a header or has another name. */
const isLocal = ({ socket, headers, hostname }: Request) =>
  ['127.0.0.1', '::1', '::ffff:127.0.0.1'].includes(socket.remoteAddress ?? '') &&
  hostname === 'localhost' &&
  !Object.keys(headers).some(name => /forwarded|real-ip/.test(name))

export async function sampleLogin(auth: Auth) {
  // Nobody can guess the secret, so the form lets nobody in as a sample user.
  const { internalAdapter: accounts, password, secret } = await auth.$context
  const routes = Router()
  for (const id of users)
    routes.get(`/login/${id}`, async (request, response) => {
      if (!isLocal(request)) return void response.status(403).send('This works only at localhost.')
      const email = `${id}@sample.invalid`
      if (!(await accounts.findUserById(id))) {
        const account = { userId: id, accountId: id, password: await password.hash(secret) }
        await accounts.createUser(
          { id, name: id, email, emailVerified: true },
          { method: 'email-password' }
        )
        await accounts.linkAccount({ ...account, providerId: 'credential' })
      }
      const body = { email, password: secret }
      const { headers } = await auth.api.signInEmail({ body, returnHeaders: true })
      response.append('set-cookie', headers.getSetCookie()).redirect('/')
    })
  return routes
}
