/**
 * The routes of the app server: logins, tickets and attachments. All else reaches it as an action.
 */
import type { Peer } from 'dynamesh'
import { filesHandler, folderStorage } from 'dynamesh/files/server'
import { nodejsListener } from 'dynamesh/http'
import { serveUsers } from 'dynamesh/server'
import { sessionHandler } from 'dynamesh/session/server'
import { serveTeams } from 'dynamesh/teams/server'
import express, { type Request } from 'express'
import { fileBytesMax, model } from '../model.ts'
import { loginsWith } from './logins.ts'
import type { Boards } from './rules.ts'

interface AppOptions {
  readonly peer: Peer
  readonly key: string
  /** The addresses of the servers. */
  readonly join: readonly string[]
  readonly pageFolder: string
  readonly fileFolder: string
}

export function createApp({ peer, key, join, pageFolder, fileFolder }: AppOptions) {
  const { logIn, logOut, userOf } = loginsWith(key)
  const sessions = sessionHandler<Request>({
    peer,
    key,
    async login(_fetchRequest, request) {
      const user = userOf(request)
      return user && { user, grants: await teams.grantsOf(user) }
    }
  })
  const files = filesHandler({
    storage: folderStorage(fileFolder),
    login: sessions.login,
    fileBytesMax
  })
  const teams: Boards = serveTeams(peer, model, { renew: sessions.renew, files })
  // It answers `dynamesh erase`.
  serveUsers(peer, { sessions, files, teams })

  // Another site cannot send a PUT or a DELETE without a permission that this server never gives.
  const app = express()
    .get('/dynamesh.json', (_request, response) => void response.json({ join }))
    .put('/api/login/:user', (request, response) => logIn(response, request.params.user))
    .delete('/api/login', (_request, response) => logOut(response))
    .use('/api/mesh', nodejsListener(sessions))
    .use('/files', nodejsListener(files))
    .use(express.static(pageFolder))
  return { app, teams }
}
