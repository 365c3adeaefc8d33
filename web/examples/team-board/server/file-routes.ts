/** Takes and serves attachments. Whoever shares a board may read and add its files. */
import type { Peer } from 'dynamesh'
import { filesHandler, folderStorage } from 'dynamesh/files/server'
import { nodejsListener } from 'dynamesh/http'
import type { Request, RequestHandler } from 'express'
import { fileBytesMax } from '../attachments.ts'
import { boardsOf, grantsOf } from '../model.ts'
import { loginsWith } from './logins.ts'
import { Refusal } from './refusal.ts'

export function fileRoutes(peer: Peer, key: string, folder: string): RequestHandler {
  const { userOf } = loginsWith(key)
  const login = async (_request: unknown, incoming: Request) => {
    try {
      const user = userOf(incoming)
      return { user, grants: grantsOf(user, (await boardsOf(peer, user).entries()).entries) }
    } catch (error) {
      if (error instanceof Refusal) return undefined
      throw error
    }
  }
  return nodejsListener(filesHandler({ storage: folderStorage(folder), login, fileBytesMax }))
}
