/** The app server, in development and in production: tickets, files and actions. */
import type { Peer } from 'dynamesh'
import { serveActions } from 'dynamesh/actions'
import { filesHandler, folderStorage } from 'dynamesh/files/server'
import { nodejsListener } from 'dynamesh/http'
import { sessionHandler } from 'dynamesh/session/server'
import express, { type Request, type Router } from 'express'
import { defineActions, grantsOf } from './rules.ts'

export interface Login {
  /** Serves `/login`, which leads back to `/`, and `/logout`. */
  routes: Router
  /** The id of the user who is logged in, if there is one. */
  userOf(request: Request): string | undefined | Promise<string | undefined>
}

export function startApp(peer: Peer, key: string, login: Login, uploadFolder: string) {
  const sessions = sessionHandler<Request>({
    peer,
    key,
    async login(_fetchRequest, request) {
      const user = await login.userOf(request)
      return user && { user, grants: grantsOf(user) }
    }
  })
  const files = filesHandler({
    storage: folderStorage(uploadFolder),
    fileBytesMax: 20_000_000,
    mayDelete: 'writers', // and not only the user who has added the file
    login: sessions.login
  })
  const routes = express()
    .use(login.routes)
    .use('/api/mesh', nodejsListener(sessions))
    .use('/files', nodejsListener(files))

  return { routes, sessions, actions: serveActions(peer, defineActions(peer)) }
}
