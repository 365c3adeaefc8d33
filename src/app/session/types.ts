/** The public types of `dynamesh/session`. */
import type { PeerOptions } from '../../store/api/options.ts'
import type { Problem } from '../../store/api/parts.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { ForgetOptions, ForgetResult } from '../../store/api/device.ts'
import type { RefusedWrite, SyncState } from '../../store/api/sync.ts'
import type { Live } from '../../store/support/live.ts'
import type { ActionDefinitions } from '../actions/definition.ts'
import type { ActionProblem, Actions } from '../actions/types.ts'
import type { FileProblem, Files, FilesOptions } from '../../files/types.ts'
import type { DocumentProblem } from '../runtime/work.ts'

/** The options of `openSession` and `useSession`. With `startServer`, a page needs none of them. */
export interface PageOptions {
  /** The name of the cluster. @default the one that `startServer` tells */
  readonly cluster?: string | undefined
  /** Where your own `sessionHandler` is mounted, such as `'/api/mesh'`. @default `'/mesh/session'` */
  readonly url?: string | undefined
  /** The servers, as for `createPeer`. @default `'/mesh'` */
  readonly join?: PeerOptions['join']
  /**
   * Where `filesHandler` is mounted. To set the limits of `openFiles` too, give an object with that
   * path as its `url`.
   * @default `'/mesh/files'`, or `'/files'` if the session's own option `url` is given
   */
  readonly files?: string | Pick<FilesOptions, 'url' | 'fileBytesMax' | 'cacheBytesMax'> | undefined
  /**
   * Ends your login, after `signOut` has deleted the data. It must throw if it fails. The state
   * then stays `'signing out'`, and this function is called again until it succeeds, also at the
   * next visit. Each open tab may call it. It may lead to another page, but must return.
   * @default none: `signOut` rejects with `ERR_OPTIONS`
   */
  readonly logOut?: (() => unknown) | undefined
  /** Gives headers for each request to both handlers, such as a token. @default only cookies */
  readonly headers?: FilesOptions['headers']
  /**
   * Names the databases of a user. If a second app of this origin has the same cluster name, its
   * default also gets `@` and its `url`.
   * @default the cluster, a hyphen and the user
   */
  readonly storage?: ((user: string) => string) | undefined
  /** Further options of `createPeer`. @default none */
  readonly peer?:
    | Omit<PeerOptions, 'cluster' | 'storage' | 'join' | 'authority' | 'ticket'>
    | undefined
}

/** The options for a back end that mounts `sessionHandler` itself. */
export interface SessionOptions extends PageOptions {
  /** The name of the cluster. */
  readonly cluster: string
  /** Where `sessionHandler` is mounted, such as `'/api/mesh'`. */
  readonly url: string
}

/**
 * `'active'`: the user is logged in, as far as this browser knows. `'ended'`: the app server has
 * said that the user is not logged in any more. Unsent work then waits for that user's next login.
 * `'signing out'`: the data is deleted, and `logOut` has not succeeded yet. `'signed out'`: nobody
 * is logged in.
 */
export type LoginState = 'active' | 'ended' | 'signing out' | 'signed out'

/** A write that the servers have refused. */
export interface WriteProblem extends Problem {
  readonly kind: 'write'
  /** The write, with its key and its value. */
  readonly write: RefusedWrite
}

/**
 * The server has lost the data that this device knows, and keeps the device away until the server's
 * data is restored. `discard` only hides the notice.
 */
export interface ServerProblem extends Problem {
  readonly kind: 'server'
}

/** A problem of any kind. Checking `kind` narrows the type: `'write'`, for example, has `write`. */
export type SessionProblem<Definitions extends ActionDefinitions = ActionDefinitions> =
  | WriteProblem
  | ActionProblem<Definitions>
  | FileProblem
  | DocumentProblem
  | ServerProblem

/** One user's data and work in this browser. */
export interface Session<Definitions extends ActionDefinitions = ActionDefinitions> {
  /** The user, as the handler's `login` names them. */
  readonly user: string
  /** The user's peer. It fetches its tickets by itself. */
  readonly peer: Peer
  /** The user's actions. */
  readonly actions: Actions<Definitions>
  /** The user's files. */
  readonly files: Files
  /**
   * One state for writes, typed text, actions and files. It is `'on the server'` only when all of
   * them are, and all actions have their answers.
   *
   * @example session.sync().subscribe(state => render(state))
   */
  sync(): Live<SyncState>
  /**
   * The refused work of every kind. Each problem stays until it is retried or discarded.
   *
   * A write or a file that lacked only a permission is sent again by itself when the user has that
   * permission. Several offline edits of one entry are one refused write, so `discard` drops them
   * all. A write whose call is still waiting is not listed, and its call rejects instead.
   *
   * @example session.problems().subscribe(problems => render(problems.map(({ reason }) => reason)))
   */
  problems(): Live<readonly SessionProblem<Definitions>[]>
  /**
   * Whether the user is still logged in. All tabs agree.
   *
   * @example session.login().subscribe(login => login === 'ended' && render('Please log in.'))
   */
  login(): Live<LoginState>
  /**
   * Delivers unsent work, deletes the user's data in all tabs, and then calls `logOut`. Like
   * `peer.forget`, it rejects with `ERR_UNSENT_WRITES` and the counts in `details` while work would
   * be lost. Nothing has changed then. With `force` it deletes the unsent work too, and waits for
   * its delivery only if you also give `timeoutMs`.
   *
   * Deleting is not wiping. No page can read the data any more, but somebody who searches the
   * browser's folder may find what has not been overwritten yet. Chromium can keep a file that the
   * page has shown until the site next opens a database.
   *
   * @example await session.signOut({ force: true })
   */
  signOut(options?: Omit<ForgetOptions, 'checkOnly'>): Promise<ForgetResult>
  /**
   * Stops the peer and closes the files in this tab. The data and the login stay.
   *
   * @example await session.close()
   */
  close(): Promise<void>
}
