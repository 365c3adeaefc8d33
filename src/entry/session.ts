/**
 * `dynamesh/session`: the peer, the actions and the files of whoever is logged in, in a page.
 *
 * @packageDocumentation
 */
import type { ActionDefinitions } from '../app/actions/definition.ts'
import { openSessionOn } from '../app/session/session.ts'
import type { PageOptions, Session } from '../app/session/types.ts'
import { createPeer } from './browser-split.ts'
import { openFiles } from './files.ts'

export type { ActionProblem } from '../app/actions/types.ts'
export type { FileProblem } from '../files/types.ts'
export type { DocumentProblem } from '../app/runtime/work.ts'
export type {
  LoginState,
  PageOptions,
  Session,
  SessionOptions,
  SessionProblem,
  ServerProblem,
  WriteProblem
} from '../app/session/types.ts'

/**
 * Opens the data of the user who is logged in, and resolves to `undefined` if nobody is. Offline it
 * opens the data of the last user, unless the device has learned that this user's login has ended.
 * If there is no such user and the app server cannot be reached, it rejects with `ERR_NETWORK`. The
 * type argument is the type of the back end's actions. Sessions open only in a page.
 *
 * For several apps on one origin, give each page its own `url`, `join` and `files`, such as
 * `/shop/mesh/session`, `/shop/mesh` and `/shop/mesh/files`. Each app then has its own login and
 * databases, even with the same `cluster`. But scripts of one origin can read each other's storage,
 * and a copy of an app that you restore from its backup counts as the same app. So give an
 * untrusted app, or a copy for testing, an origin of its own.
 *
 * @example const opened = await openSession()
 */
export function openSession<Definitions extends ActionDefinitions = ActionDefinitions>(
  options: PageOptions = {}
): Promise<Session<Definitions> | undefined> {
  return openSessionOn({ createPeer, openFiles }, options) as Promise<
    Session<Definitions> | undefined
  >
}
