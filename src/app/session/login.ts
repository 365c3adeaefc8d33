/**
 * Finds out who is logged in: asks the app server, and falls back to the state that the browser
 * remembers for all tabs (`login-memory.ts`). That state is one of four:
 *
 * - `'active'`: a user is logged in.
 * - `'ended'`: the server has said that she no longer is. Her data stays on the device.
 * - `'signing out'`: her data is deleted here, and the app's `logOut` has not succeeded yet.
 * - `'signed out'`: nobody is logged in.
 *
 * Another tab may change the state during any request, so it is read again after each answer.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { pause } from '../../store/support/pause.ts'
import { recordLogin, renderedUsers } from '../rendered/page-logins.ts'
import { AppServer, type Account } from './app-server.ts'
import { dropPrivatePagesKeptForBack } from './back-forward-cache.ts'
import { LoginMemory, type Remembered } from './login-memory.ts'
import type { PageOptions } from './types.ts'

/**
 * The timeouts for asking the server. With a remembered user it is short, because a silent network
 * must not keep the app from opening.
 */
const timeoutMs = { remembered: 2000, needed: 30_000 } as const

const logOutDelayMsMax = 2000

export class Login {
  readonly server: AppServer
  readonly memory: LoginMemory
  readonly #cluster: string | undefined
  readonly #logOut: PageOptions['logOut']
  /**
   * The running check of the login. Requests that fail at the same time all share this one check.
   * It resolves to the error of the check itself, if that fails.
   */
  #checking: Promise<StoreError | void> | undefined

  constructor(options: PageOptions) {
    this.memory = new LoginMemory(options)
    this.server = new AppServer(options, () => this.memory.known())
    this.#cluster = options.cluster
    this.#logOut = options.logOut
  }

  /**
   * The user whose data the app may show, if there is one.
   *
   * @throws `ERR_NETWORK` if the server cannot be reached, and no user is remembered
   */
  async account(): Promise<Account | undefined> {
    const { memory, server } = this
    const before = memory.read()
    // If a user is remembered, the app waits only briefly for the server, and then opens with her
    // data. But if the server has rendered this page for somebody else, the app waits the full
    // time: Ben's page should not open Ada's data just because the answer is slow.
    const renderedUser = renderedUsers.get(this.#cluster ?? memory.known().cluster ?? '')
    // True if a user is remembered, and the page was rendered for her or for nobody in particular.
    const isRemembered = before.login === 'active' && before.user === (renderedUser ?? before.user)

    let account: Account | undefined
    try {
      account = await server.account(isRemembered ? timeoutMs.remembered : timeoutMs.needed)
    } catch (error) {
      const remembered = memory.read()
      if (remembered.login === 'active') return remembered
      throw error
    }

    const remembered = memory.read()
    // Another tab has completed Ada's sign-out while this request ran, and yet the answer names
    // Ada. The answer may have renewed her session cookie, and that login must then be ended too.
    // Otherwise the answer is just old, and the server is asked again.
    if (remembered.login === 'signed out' && isSigningOut(before, account))
      return (await this.#endRevivedLogin(before)) ? undefined : this.account()
    // The user has signed out here, and the server has yet to end her login.
    if (isSigningOut(remembered, account)) {
      await this.#endLogin(true)
      return undefined
    }
    // Ben has logged in or out in another tab while this request ran, and the answer disagrees.
    const userNow = userOf(remembered)
    const mayBeStale = userNow !== userOf(before) && userNow !== account?.user
    if (mayBeStale) return this.account()
    this.#recordAnswer(account, remembered)
    return account
  }

  /** Moves the remembered state on, now that the server has said who is logged in. */
  #recordAnswer(account: Account | undefined, { login }: Remembered): void {
    if (account !== undefined) this.memory.write({ login: 'active', ...account })
    else if (login === 'active') this.memory.write({ login: 'ended' })
    else if (login === 'signing out') this.memory.write({ login: 'signed out' })
  }

  /**
   * Fetches the access token (*ticket*) for a peer of that account. Each answer of the server
   * updates the remembered state.
   */
  async ticket(account: Account, peerId: string, signal: AbortSignal): Promise<string> {
    const ticket = await this.server
      .ticket(account.user, peerId, signal)
      .catch(async (error: unknown) => {
        // An authentication middleware may have turned the request away because the login has
        // ended. But a filter that refuses each POST looks the same, so a GET checks the login.
        if (!signal.aborted) await this.#checkLogin(account.user).catch(() => undefined)
        throw error
      })
    if (ticket === undefined) {
      // The server says that this user is not logged in. That need not be final: the request may
      // have carried a token that the app has just replaced. Or somebody else may be logged in
      // instead. So the server is asked who is logged in. If that request fails, the login counts
      // as ended.
      await this.#checkLogin(account.user).catch(() => this.#recordEnd(account.user, undefined))
      throw new StoreError('ERR_NOT_ADMITTED', 'the login has ended')
    }
    dropPrivatePagesKeptForBack()
    if (this.memory.read().login === 'ended') this.memory.write({ login: 'active', ...account })
    return ticket
  }

  /**
   * Refines the error of a failed request for a file, by asking whether the user is still logged
   * in. Usually that check runs in the background. But a 403 from an authentication middleware
   * (`isOfGuard`) may mean "not logged in" as well as "forbidden", so then this waits for the
   * check. If the login has merely ended, the error says so, and the file waits for the next login
   * instead of counting as refused.
   */
  async explained(user: string, error: StoreError): Promise<StoreError> {
    const { code, details } = error
    if (!['ERR_NOT_ADMITTED', 'ERR_FORBIDDEN', 'ERR_NETWORK'].includes(code)) return error
    if (this.memory.isActive(user))
      this.#checking ??= this.#checkLogin(user)
        .catch((failure: unknown) => failure as StoreError)
        .finally(() => (this.#checking = undefined))
    const isOfMiddleware = code === 'ERR_FORBIDDEN' && details['isOfGuard'] === true
    if (!isOfMiddleware) return error
    const failure = await this.#checking
    if (this.memory.isActive(user)) return failure ?? error
    return new StoreError('ERR_NOT_ADMITTED', 'The login has ended.', { cause: error })
  }

  /**
   * A server-rendered page comes with rows of data for one user. This says who is logged in, so
   * that rows which were rendered for anybody else leave the screen.
   */
  tellRenderedRows(user: string | undefined): void {
    recordLogin(this.#cluster ?? '', user)
  }

  /** Called when the user's data has been deleted from this browser. */
  forgotten(user: string): void {
    const isOtherUserActive = this.memory.read().login === 'active' && !this.memory.isActive(user)
    if (isOtherUserActive) return
    this.memory.write({ login: 'signing out', user })
  }

  /** Without `logOut`, the next visitor of this browser would be let in as the user who has left. */
  mustHaveLogOut(): void {
    if (this.#logOut !== undefined) return
    throw new StoreError(
      'ERR_OPTIONS',
      'signOut must end the login, so nothing was deleted. Give the session the option logOut.'
    )
  }

  /**
   * Throws if the server still names `user` after a `logOut` that has resolved, as a `fetch` does
   * that gets a 500. A `logOut` that leads to another page, or clears a token at the next render,
   * takes a moment, so the server is asked twice. A failed request proves nothing.
   */
  async mustHaveEnded(user: string): Promise<void> {
    for (const waitMs of [0, logOutDelayMsMax]) {
      if (waitMs > 0) await pause(realEnvironment, waitMs)
      const account = await this.server.account(timeoutMs.remembered).catch(() => undefined)
      if (account?.user !== user || this.memory.read().login !== 'signed out') return
    }
    throw new StoreError(
      'ERR_NETWORK',
      'The data is deleted, but the user is still logged in, although logOut has resolved. Let logOut throw if it fails, and it is tried again.'
    )
  }

  /**
   * Calls the app's `logOut`. Only the server can end a login, but some login libraries resolve
   * even if they have not reached it. So this method makes a request of its own, and the sign-out
   * counts as complete only if that request has reached the server. The request comes first,
   * because some libraries navigate away from the page in `logOut`, which would abort the request.
   */
  async logOut(): Promise<void> {
    const before = this.memory.read()
    const [asked] = await Promise.allSettled([this.server.account(timeoutMs.needed)])
    const isReached = asked.status === 'fulfilled'
    if (this.memory.read().login === 'signing out') await this.#endLogin(isReached)
    else if (isReached && isSigningOut(before, asked.value)) await this.#endRevivedLogin(before)
  }

  /**
   * Ends a login that a late answer has revived. Say that Ada signs out while a request of hers is
   * under way. Its answer renews her session cookie, so she is logged in again. But Ben may have
   * logged in since, so the server is asked anew. Resolves to true if it was still her login.
   */
  async #endRevivedLogin(before: Remembered): Promise<boolean> {
    const account = await this.server.account(timeoutMs.needed)
    const isRevived = isSigningOut(before, account) && this.memory.read().login === 'signed out'
    if (isRevived) await this.#endLogin(true)
    return isRevived
  }

  /** Asks the server who is logged in, and records it if that is no longer `user`. */
  async #checkLogin(user: string): Promise<void> {
    const account = await this.server.account(timeoutMs.needed)
    if (account?.user !== user) this.#recordEnd(user, account)
  }

  /**
   * Calls the app's `logOut`. With `isServerReached`, which says that the server has just answered
   * a request, the sign-out is then recorded as complete. Otherwise the state stays
   * `'signing out'`, and `logOut` is called again later.
   */
  async #endLogin(isServerReached: boolean): Promise<void> {
    try {
      await this.#logOut?.()
    } catch (cause) {
      throw new StoreError('ERR_NETWORK', 'logOut has failed, and is tried again.', { cause })
    }
    if (isServerReached && this.memory.read().login === 'signing out')
      this.memory.write({ login: 'signed out' })
  }

  /** Records that a user's login has ended. `next` is whoever is logged in instead. */
  #recordEnd(user: string, next: Account | undefined): void {
    if (this.memory.isActive(user))
      this.memory.write(next === undefined ? { login: 'ended' } : { login: 'active', ...next })
  }
}

/** True if the server still names the user whose sign-out this browser remembers as unfinished. */
function isSigningOut(remembered: Remembered, account: Account | undefined): boolean {
  return remembered.login === 'signing out' && remembered.user === account?.user
}

function userOf(remembered: Remembered): string | undefined {
  return remembered.login === 'active' ? remembered.user : undefined
}
