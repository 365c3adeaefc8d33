/** The parts of a back end that run the app's code. An edit in development replaces them all. */
import type { Peer } from '../../store/api/peer.ts'
import { serveActions } from '../actions/calls.ts'
import type { ActionServer } from '../actions/types.ts'
import { folderStorage } from '../files/server/folder-storage.ts'
import { filesHandler, type FilesHandler } from '../files/server/handler.ts'
import { sessionHandlerOn, type SessionHandler, type Signer } from '../session/handler.ts'
import { filesPath, sessionPath } from '../session/mesh-paths.ts'
import type { ServerOptions } from './types.ts'

export interface Rules {
  readonly sessions: SessionHandler<unknown>
  readonly files: FilesHandler<unknown>
  readonly actions: ActionServer | undefined
  readonly origins: readonly string[]
  readonly paths: { readonly sessions: string; readonly files: string }
}

export function startRules(
  signer: Signer,
  { peer, key, uploads }: { readonly peer: Peer; readonly key: string; readonly uploads: string },
  options: ServerOptions<unknown>
): Rules {
  const { login, origins, onError } = options
  const paths = {
    sessions: options.session?.path ?? sessionPath,
    files: options.files?.path ?? filesPath
  }
  const shared = { origins, onError }
  const sessions = sessionHandlerOn(signer, {
    ...options.session,
    ...shared,
    path: paths.sessions,
    peer,
    key,
    login
  })
  const files = filesHandler({
    ...options.files,
    ...shared,
    path: paths.files,
    storage: options.files?.storage ?? folderStorage(uploads),
    login: sessions.login
  })
  // The actions come last, so that none is running if an option above is refused.
  const actions = options.actions && serveActions(peer, options.actions(peer), { onError })
  return { sessions, files, actions, paths, origins: origins ?? [] }
}
