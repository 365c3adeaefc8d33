/** A login without passwords. Only `dev.ts` uses it, and it serves only this machine. */
import { Router, type Request } from 'express'
import type { Login } from './app.ts'

const users = ['ada', 'ben', 'guest']

const page = `<!doctype html>
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Log in</title>
<body style="font: 1.1rem/2 system-ui; text-align: center; color-scheme: light dark">
<h1>Sample login</h1>
${users.map(user => `<p><a href="/login/${user}">Log in as ${user}</a>`).join('')}`

/** A proxy or a tunnel connects from this machine too, but it adds a header. */
const isLocal = ({ socket, headers }: Request): boolean =>
  ['127.0.0.1', '::1', '::ffff:127.0.0.1'].includes(socket.remoteAddress ?? '') &&
  !Object.keys(headers).some(name => /forwarded|real-ip/.test(name))

export const createLogin = (): Login => ({
  routes: Router()
    .use((request, response, next) => {
      if (isLocal(request)) next()
      else response.status(403).send('The sample login serves only its own machine.')
    })
    .get('/login', (_request, response) => void response.send(page))
    .get('/login/:user', (request, response) => {
      response.cookie('sample-user', request.params.user, { maxAge: 30 * 86_400_000 }).redirect('/')
    })
    .get('/logout', (_request, response) => response.clearCookie('sample-user').redirect('/login')),
  userOf: request =>
    users.find(user => request.get('cookie')?.split('; ').includes(`sample-user=${user}`))
})
