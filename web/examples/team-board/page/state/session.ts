/** The session of the user who is logged in, for all components below `App`. */
import type { Session, SessionOptions } from 'dynamesh/session'
import { createContext, use } from 'react'
import { cluster, fileBytesMax } from '../../model.ts'
import type { BoardActions } from '../../server/rules.ts'

export type BoardSession = Session<BoardActions>

export const SessionContext = createContext<BoardSession | undefined>(undefined)

export const useBoardSession = (): BoardSession => use(SessionContext) as BoardSession

export const sessionOptions = (): SessionOptions => ({
  cluster,
  url: '/api/mesh',
  // The app server names the servers in its dynamesh.json.
  join: location.origin,
  files: { url: '/files', fileBytesMax },
  logOut: () => ask('DELETE', 'login')
})

export async function ask(method: string, route: string): Promise<void> {
  const response = await fetch(`/api/${route}`, { method }).catch(() => undefined)
  if (response?.status !== 204)
    throw new Error('This needs the app server, which cannot be reached.')
}
