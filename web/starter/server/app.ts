/** The app server, in development and in production: tickets, files and actions. */
import { authorityOf, isStoreError, issueTicket, type Peer } from 'dynamesh'
import { actionGrants, serveActions } from 'dynamesh/actions'
import { filesHandler, folderStorage } from 'dynamesh/files/server'
import { nodejsListener } from 'dynamesh/http'
import express, { type Request, type Router } from 'express'
import { cluster } from '../model.ts'
import { defineActions, grantsOf } from './rules.ts'

export interface Login {
  /** Serves `/login`, which leads back to `/`, and `/logout`. */
  routes: Router
  /** The id of the user who is logged in, if there is one. */
  userOf(request: Request): string | undefined
}

export function startApp(peer: Peer, key: string, login: Login, uploadFolder: string) {
  // The page names its user in a header, because another tab may have logged in as somebody else.
  // Other sites cannot send that header, so they cannot act for the user.
  function callerOf(request: Request) {
    const user = login.userOf(request)
    if (user === undefined || encodeURIComponent(user) !== request.get('x-user')) return undefined
    return { user, grants: grantsOf(user) }
  }

  const files = filesHandler<Request>({
    path: '/files',
    storage: folderStorage(uploadFolder),
    fileBytesMax: 20_000_000,
    login: (_fetchRequest, request) => callerOf(request)
  })

  const routes = express()
    .use(login.routes)
    .get('/api/session', (request, response) => {
      const user = login.userOf(request)
      if (user === undefined) response.sendStatus(401)
      else response.set('cache-control', 'no-store').json({ user, authority: authorityOf(key) })
    })
    .post('/api/ticket/:peerId', (request, response) => {
      const caller = callerOf(request)
      if (caller === undefined) return void response.sendStatus(401)
      const { peerId } = request.params
      try {
        const grants = [...caller.grants, ...actionGrants(caller.user, peerId)]
        response.type('text').send(issueTicket(key, { cluster, peerId, grants }))
      } catch (error) {
        if (!isStoreError(error) || error.code !== 'ERR_OPTIONS') throw error
        response.status(400).type('text').send(error.message)
      }
    })
    .all('/files/*path', nodejsListener(files))

  return { routes, actions: serveActions(peer, defineActions(peer)) }
}
