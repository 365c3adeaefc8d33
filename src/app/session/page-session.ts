/**
 * The state behind `useSession`: it keeps a session open for whoever is logged in, for as long as a
 * page lives, and follows logins and sign-outs in all tabs.
 *
 * The login is `'active'`, `'ended'` by the server, `'signing out'`, or `'signed out'`.
 * `LoginMemory` has the last known login, and tells of its changes in other tabs. While a session
 * is open, that session reports its own login (`#onLoginChange`). Without a session, each login in
 * any tab opens one (`#openIfNeeded`).
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { cell, until, type Cell, type Live } from '../../store/support/live.ts'
import { Mutex } from '../../store/support/mutex.ts'
import { pause } from '../../store/support/pause.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import type { ActionDefinitions } from '../actions/definition.ts'
import { LoginMemory } from './login-memory.ts'
import { pauseAfter } from './session.ts'
import type { LoginState, PageOptions, Session } from './types.ts'

/** What `useSession` returns. */
export interface SessionView<Definitions extends ActionDefinitions = ActionDefinitions> {
  /** Is there while `login` is `'active'`. */
  readonly session: Session<Definitions> | undefined
  /** `undefined` until it is known, and on a server. */
  readonly login: LoginState | undefined
  /** Why the session has not opened. After `ERR_NETWORK`, it is tried again by itself. */
  readonly error: StoreError | undefined
  /** Asks again who is logged in. Call it after a login that loads no new page. */
  readonly refresh: () => Promise<void>
}

/** The view while it is not known yet who is logged in. */
const unknownLogin = {}

export class PageSession {
  readonly view: Live<SessionView>
  readonly #view: Cell<SessionView>
  readonly #open: () => Promise<Session | undefined>
  readonly #memory: LoginMemory
  readonly #mutex = new Mutex()
  /**
   * The open session. When the server ends its login, it stays open, although the view no longer
   * has it. Closing it could cut the app off between two calls that belong together, as when it
   * adds a photo and then sends the action that needs that photo.
   */
  #session: Session | undefined
  #loginSubscription: AbortController | undefined
  #closing: Promise<void> | undefined
  #retry: AbortController | undefined
  #failures = 0

  constructor(options: PageOptions, open: () => Promise<Session | undefined>) {
    this.#open = open
    this.#memory = new LoginMemory(options)
    this.view = this.#view = cell<SessionView>({
      session: undefined,
      login: undefined,
      error: undefined,
      refresh: this.#refresh
    })
    // `subscribe` calls this listener at once, which opens the first session. Later calls tell of a
    // changed login. While a session of the same user is open, `#onLoginChange` handles those
    // changes. Otherwise `#refresh` opens a session for a new login, or completes a sign-out at the
    // server. A login that has ended or is signed out needs only to be shown.
    this.#memory.changes.subscribe(change => {
      const { login } = this.#memory.read()
      const isFollowed = this.#session !== undefined && !this.#isOfOtherUser(this.#session)
      if (isFollowed) return
      const isFirstCall = change === undefined
      if (isFirstCall || login === 'active' || login === 'signing out') void this.#refresh()
      else this.#show({ login })
    })
  }

  readonly #refresh = (): Promise<void> => this.#mutex.run(() => this.#openIfNeeded())

  async #openIfNeeded(): Promise<void> {
    this.#retry?.abort()
    const before = this.#session
    // The answer to a renewal of the ticket says whether that user is still logged in.
    await before?.peer.renewTicket().catch(() => undefined)
    if (before?.login().snapshot() === 'active') return
    this.#close()
    if (this.#view.snapshot().session !== undefined) this.#show(unknownLogin)
    await this.#closing
    try {
      const session = await this.#open()
      this.#failures = 0
      if (session === undefined) this.#show({ login: this.#loginWithoutSession() ?? 'ended' })
      else this.#follow(session)
    } catch (cause) {
      this.#onOpenFailure(cause)
    }
  }

  #follow(session: Session): void {
    this.#loginSubscription = new AbortController()
    const { signal } = this.#loginSubscription
    this.#session = session
    const unsubscribe = session.login().subscribe(login => {
      if (!signal.aborted) this.#onLoginChange(session, login, signal)
    })
    // The listener's first call comes at once, and may have closed the session.
    if (signal.aborted) unsubscribe()
    else signal.addEventListener('abort', unsubscribe)
  }

  /** Shows an open session's login state, and closes it at a sign-out or a change of the user. */
  #onLoginChange(session: Session, login: LoginState, signal: AbortSignal): void {
    if (login === 'active') return this.#show({ session, login })
    const isOfOtherUser = this.#isOfOtherUser(session)
    if (login === 'ended' && !isOfOtherUser) return void this.#showEnded(session, signal)
    this.#close()
    this.#show(isOfOtherUser ? unknownLogin : { login })
    // Opening a session finds the other user, or completes the sign-out at the server.
    if (isOfOtherUser || login === 'signing out') void this.#refresh()
  }

  /**
   * Shows the login as ended once nothing is being saved. An app that went to its login page at
   * once would cut off the calls that are under way.
   */
  async #showEnded(session: Session, signal: AbortSignal): Promise<void> {
    do {
      await until(session.sync(), state => state !== 'saving', signal)
      // The app may begin another call as soon as its last one has resolved. This pause lets it, so
      // that the loop sees that call too.
      await pause(realEnvironment, 0, signal)
    } while (session.sync().snapshot() === 'saving' && !signal.aborted)
    if (!signal.aborted && session.login().snapshot() === 'ended') this.#show({ login: 'ended' })
  }

  #close(): void {
    this.#loginSubscription?.abort()
    if (this.#session !== undefined) this.#closing = this.#session.close().catch(() => undefined)
    this.#session = undefined
  }

  #isOfOtherUser({ user }: Session): boolean {
    const remembered = this.#memory.read()
    return remembered.login === 'active' && remembered.user !== user
  }

  #onOpenFailure(cause: unknown): void {
    const error = isStoreError(cause)
      ? cause
      : new StoreError('ERR_INTERNAL', 'The session could not be opened. See the cause.', { cause })
    // A browser that remembers nothing, as at a first visit, also reads as 'signed out', although
    // its user may well be logged in. So that state is shown as unknown.
    const login = this.#loginWithoutSession()
    this.#show({ login: login === 'signed out' ? undefined : login, error })
    if (error.code !== 'ERR_NETWORK') return
    this.#retry = new AbortController()
    const { signal } = this.#retry
    void pauseAfter(++this.#failures, signal).then(() =>
      signal.aborted ? undefined : this.#refresh()
    )
  }

  #loginWithoutSession(): LoginState | undefined {
    const { login } = this.#memory.read()
    return login === 'active' ? undefined : login
  }

  #show({ session, login, error }: Partial<SessionView>): void {
    this.#view.set({ session, login, error, refresh: this.#refresh })
  }
}
