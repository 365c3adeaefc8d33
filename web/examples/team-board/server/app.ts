/**
 * The routes of the app server: logins and tickets. All else reaches it as an action.
 */
/* oxlint-disable oxc/no-async-endpoint-handlers -- Express 5 passes a rejection on to the error handler. */
import { authorityOf, isStoreError } from 'dynamesh'
import express, { type ErrorRequestHandler, type Express, type RequestHandler } from 'express'
import { loginsWith } from './logins.ts'
import { Refusal } from './refusal.ts'
import type { Sharing } from './sharing.ts'

interface AppOptions {
  readonly key: string
  readonly sharing: Sharing
  /** The addresses of the servers. */
  readonly join: readonly string[]
  readonly pageFolder: string
  readonly files: RequestHandler
}

export function createApp({ key, sharing, join, pageFolder, files }: AppOptions): Express {
  const { logIn, logOut, userOf } = loginsWith(key)
  const api = express.Router().use(ownPageOnly, express.json({ limit: '2kb' }))

  api.put('/login/:user', (request, response) => {
    logIn(response, request.params.user)
    response.json({ authority: authorityOf(key) })
  })
  api.delete('/login', (_request, response) => {
    logOut(response)
    response.json({})
  })
  api.post('/tickets/:peerId', async (request, response) => {
    response.json({ ticket: await sharing.ticketFor(userOf(request), request.params.peerId) })
  })

  return express()
    .get('/dynamesh.json', (_request, response) => void response.json({ join }))
    .use('/api', api, tellError)
    .use('/files', files)
    .use(express.static(pageFolder))
}

/** Another site cannot send this header without a permission that this server never gives. */
const ownPageOnly: RequestHandler = (request, _response, next) => {
  next(
    request.get('x-user') === undefined
      ? new Refusal(403, 'This route is for the page of the board.')
      : undefined
  )
}

const tellError: ErrorRequestHandler = (error: unknown, _request, response, next) => {
  if (error instanceof Refusal) response.status(error.status).json({ message: error.message })
  else if (isStoreError(error))
    response.status(error.code === 'ERR_OPTIONS' ? 400 : 503).json({ message: error.message })
  else next(error)
}
