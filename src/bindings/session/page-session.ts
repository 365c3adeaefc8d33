/** The session of whoever is logged in, for as long as a page lives. It follows logins in all tabs. */
import { isStoreError, StoreError } from '../../core/errors.ts'
import { cell, type Cell, type Live } from '../../support/live.ts'
import type { ActionDefinitions } from '../actions/definition.ts'
import { LoginMemory } from './login-memory.ts'
import { pauseAfter } from './session.ts'
import type { LoginState, Session } from './types.ts'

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

export class PageSession {
  readonly view: Live<SessionView>
  readonly #view: Cell<SessionView>
  readonly #open: () => Promise<Session | undefined>
  readonly #memory: LoginMemory
  #lastTurn: Promise<void> = Promise.resolve()
  #closing: Promise<void> | undefined
  #retry: AbortController | undefined
  #failures = 0

  constructor(cluster: string, open: () => Promise<Session | undefined>) {
    this.#open = open
    this.#memory = new LoginMemory(cluster)
    this.view = this.#view = cell<SessionView>({
      session: undefined,
      login: undefined,
      error: undefined,
      refresh: this.#refresh
    })
    // The first call comes at once, and opens the session.
    this.#memory.changes.subscribe(change => {
      const { login } = this.#memory.read()
      if (this.#view.snapshot().session !== undefined) return
      if (change === undefined || login === 'active' || login === 'signing out')
        void this.#refresh()
      else this.#show({ login })
    })
  }

  readonly #refresh = (): Promise<void> => (this.#lastTurn = this.#lastTurn.then(() => this.#ask()))

  async #ask(): Promise<void> {
    this.#retry?.abort()
    // If the answer is that its user has gone, the session ends.
    await this.#view
      .snapshot()
      .session?.peer.renewTicket()
      .catch(() => undefined)
    if (this.#view.snapshot().session !== undefined) return
    await this.#closing
    try {
      const session = await this.#open()
      this.#failures = 0
      if (session === undefined) this.#show({ login: this.#loginWithoutSession() ?? 'ended' })
      else this.#follow(session)
    } catch (cause) {
      this.#failed(cause)
    }
  }

  #follow(session: Session): void {
    const over = new AbortController()
    const unsubscribe = session.login().subscribe(login => {
      if (login === 'active') return this.#show({ session, login })
      if (over.signal.aborted) return
      over.abort()
      this.#closing = session.close().catch(() => undefined)
      const remembered = this.#memory.read()
      const isOtherUser = remembered.login === 'active' && remembered.user !== session.user
      this.#show(isOtherUser ? {} : { login })
      if (isOtherUser || login === 'signing out') void this.#refresh()
    })
    if (over.signal.aborted) unsubscribe()
    else over.signal.addEventListener('abort', unsubscribe)
  }

  #failed(cause: unknown): void {
    const error = isStoreError(cause)
      ? cause
      : new StoreError('ERR_INTERNAL', 'The session could not be opened. See the cause.', { cause })
    // Without the server, a page that has no user does not know whether somebody has logged in.
    const login = this.#loginWithoutSession()
    this.#show({ login: login === 'signing out' ? login : undefined, error })
    if (error.code !== 'ERR_NETWORK') return
    const { signal } = (this.#retry = new AbortController())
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
