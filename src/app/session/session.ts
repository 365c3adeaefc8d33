/**
 * Opens a *session* in a page: the peer, the actions and the files of whoever is logged in. It also
 * signs that user out. `login.ts` finds out who is logged in, and fetches her tickets.
 *
 * A sign-out has two steps. First the user's data is deleted from the browser, which is called
 * *forgetting* the peer. The login's state is then `'signing out'`, until the app's `logOut` has
 * ended the login at the server. Offline, that second step is retried later.
 */
import { jitteredBackoffMs } from '../../dynamo/core/backoff.ts'
import { hooksOf } from '../../store/extension/hooks.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { ForgetResult } from '../../store/api/device.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SyncState } from '../../store/api/sync.ts'
import type { Live } from '../../store/support/live.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { pause } from '../../store/support/pause.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { actionsOf } from '../actions/calls.ts'
import type { Actions } from '../actions/types.ts'
import { failureListeners } from '../files/handler-remote.ts'
import type { Files, FilesOptions } from '../../files/types.ts'
import { following } from '../runtime/work.ts'
import { makeWaitingEdits } from '../rendered/waiting-edits.ts'
import { problemsOfDevice, stateOfDevice } from './all-work.ts'
import { Login } from './login.ts'
import { filesPath, meshPath } from './mesh-paths.ts'
import { storageOf } from './app-namespaces.ts'
import { withServerProblem } from './server-problem.ts'
import type { LoginState, Session, PageOptions, SessionProblem } from './types.ts'
import { checkBrowser } from '../../store/support/browser-check.ts'

/** What a session needs of its platform. */
export interface Openers {
  readonly createPeer: (options: PeerOptions) => Promise<Peer>
  readonly openFiles: (options: FilesOptions) => Promise<Files>
}

/** Waits after the failure with this number, from 1, before the app server is asked again. */
export function pauseAfter(failures: number, signal: AbortSignal): Promise<void> {
  const waitMs = jitteredBackoffMs(realEnvironment, failures, { firstMs: 1000, longestMs: 5000 })
  return pause(realEnvironment, waitMs, signal)
}

export async function openSessionOn(
  { createPeer, openFiles }: Openers,
  options: PageOptions
): Promise<Session | undefined> {
  checkBrowser()
  mustBeValid(options)
  const login = new Login(options)
  const account = await login.account()
  // Rows that the server has rendered for any other user leave the screen.
  login.tellRenderedRows(account?.user)
  if (account === undefined) return undefined
  const { cluster = account.cluster, url, join = meshPath } = options
  const { files: filesOptions = url === undefined ? filesPath : '/files' } = options
  const { user, authority } = account
  if (cluster === undefined)
    throw new StoreError('ERR_OPTIONS', 'With your own sessionHandler, give the option cluster.')
  const usualStorage = await storageOf(login.memory.url, cluster, account)
  const storage = options.storage?.(user) ?? usualStorage
  const peer = await createPeer({
    ...options.peer,
    cluster,
    authority,
    storage,
    join,
    ticket: ({ peerId, signal }) => login.ticket(account, peerId, signal)
  })
  // A ticket stays valid after its login has ended, so a request for a file may be the first to
  // fail for that reason. So after such a failure, `login.explained` asks the server whether the
  // user is still logged in.
  failureListeners.set(peer, error => login.explained(user, error))
  try {
    const files = await openFiles({
      ...(typeof filesOptions === 'string' ? { url: filesOptions } : filesOptions),
      storage,
      user,
      peer,
      headers: () => login.server.headers(user)
    })
    hooksOf(peer).user = user
    // Writes the edits that the user has made on a server-rendered page before the peer was open.
    makeWaitingEdits(peer)
    return new UserSession(login, user, peer, files)
  } catch (error) {
    await peer.stop()
    throw error
  }
}

export function mustBeValid(options: PageOptions): void {
  const functions = ['logOut', 'headers', 'storage']
  const names = ['cluster', 'url', 'join', 'files', 'peer', ...functions]
  const reader = new OptionReader('session options', options, names)
  for (const name of ['cluster', 'url']) reader.text(name, '', 4096)
  for (const name of functions)
    if (!['undefined', 'function'].includes(typeof reader.get(name)))
      reader.problem('ERR_OPTIONS', `${name} must be a function`)
  reader.finish()
  if (typeof addEventListener !== 'function')
    throw new StoreError('ERR_USAGE', 'A session needs a page. On a server, use createPeer.')
}

class UserSession implements Session {
  readonly user: string
  readonly peer: Peer
  readonly actions: Actions
  readonly files: Files
  readonly #login: Login
  readonly #state: Live<SyncState>
  readonly #problems: Live<readonly SessionProblem[]>
  readonly #loginState: Live<LoginState>
  readonly #closed = new AbortController()
  /** The calls of `signOut` in this tab that have not deleted the data yet. */
  #signOuts = 0

  constructor(login: Login, user: string, peer: Peer, files: Files) {
    this.user = user
    this.peer = peer
    this.actions = actionsOf(peer, user)
    this.files = files
    this.#login = login
    this.#state = stateOfDevice(peer)
    this.#problems = withServerProblem(
      problemsOfDevice(peer) as Live<readonly SessionProblem[]>,
      login.server.lostData,
      peer
    )
    this.#loginState = following([login.memory.changes, peer.stopped()], () => this.#readLogin())
    const { signal } = this.#closed
    // This subscribes to the peer's stop before anything else does, so that `#peerStopped` records
    // the state 'signing out' first. Otherwise the screen would say 'signed out' for a moment,
    // although the login has not ended at the server.
    signal.addEventListener('abort', peer.stopped().subscribe(this.#peerStopped))
    signal.addEventListener('abort', this.#followLogin())
  }

  sync(): Live<SyncState> {
    return this.#state
  }

  problems(): Live<readonly SessionProblem[]> {
    return this.#problems
  }

  login(): Live<LoginState> {
    return this.#loginState
  }

  async signOut(options?: Parameters<Session['signOut']>[0]): Promise<ForgetResult> {
    new OptionReader('signOut options', options, ['force', 'timeoutMs']).finish()
    this.#login.mustHaveLogOut()
    this.#signOuts += 1
    // A forced sign-out does not wait by default. The user has agreed to lose the work that is
    // unsent now. During a wait she could make further edits, which might be lost too, and she has
    // not agreed to that.
    const timeoutMs = options?.timeoutMs ?? (options?.force === true ? 0 : undefined)
    const result = await this.peer
      .forget({ ...options, timeoutMs })
      .finally(() => (this.#signOuts -= 1))
    if (await this.#logOut(() => this.#login.logOut())) await this.#login.mustHaveEnded(this.user)
    else void this.#logOutLater()
    return result
  }

  async close(): Promise<void> {
    this.#closed.abort()
    await Promise.all([this.files.close(), this.peer.stop()])
  }

  /**
   * Calls `attempt`, which tries to end the login at the app server, unless that is done already.
   * Resolves to true if the login has ended.
   */
  async #logOut(attempt: () => Promise<unknown>): Promise<boolean> {
    const isDue = (): boolean => this.#login.memory.read().login === 'signing out'
    if (isDue()) await attempt().catch(() => undefined)
    return !isDue()
  }

  /**
   * Retries the `logOut` until it succeeds. Somebody else may have logged in meanwhile, and must
   * not be logged out. So each attempt goes through `account`, which asks the server who is logged
   * in, and calls `logOut` only if that is still the user who has signed out.
   */
  async #logOutLater(): Promise<void> {
    const { signal } = this.#closed
    for (let failures = 1; ; failures++) {
      await pauseAfter(failures, signal)
      if (signal.aborted || (await this.#logOut(() => this.#login.account()))) return
    }
  }

  /** True if the peer has stopped because its data was deleted, as by a sign-out in any tab. */
  get #isForgotten(): boolean {
    return this.peer.stopped().snapshot()?.details['isForgotten'] === true
  }

  #readLogin(): LoginState {
    const { memory } = this.#login
    const { login } = memory.read()
    if (login === 'signing out') return login
    if (this.#isForgotten) return 'signed out'
    return memory.isActive(this.user) ? 'active' : 'ended'
  }

  readonly #peerStopped = (reason: StoreError | undefined): void => {
    if (reason === undefined) return
    // The peer stops in every tab, but only a tab that has called `signOut` records the sign-out.
    if (this.#isForgotten && this.#signOuts > 0) this.#login.forgotten(this.user)
    void this.files.close()
  }

  /**
   * Renews the ticket when the user has logged in again in another tab, so that her unsent work
   * need not wait any longer.
   */
  #followLogin(): () => void {
    let before = this.#readLogin()
    return this.#loginState.subscribe(login => {
      // The peer tries again by itself if this fails.
      if (login === 'active' && before === 'ended') this.peer.renewTicket().catch(() => undefined)
      before = login
      this.#login.tellRenderedRows(login === 'active' ? this.user : undefined)
    })
  }
}
