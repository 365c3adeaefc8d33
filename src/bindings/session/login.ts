/** Finds out who is logged in, by the app server's word or else by the browser's memory. */
import { StoreError } from '../../core/errors.ts'
import { AppServer, type Account } from './app-server.ts'
import { LoginMemory } from './login-memory.ts'
import type { SessionOptions } from './types.ts'

/** With a remembered user, a silent network must not keep the app from opening. */
const answerMs = { remembered: 2000, needed: 30_000 } as const

export class Login {
  readonly server: AppServer
  readonly memory: LoginMemory
  readonly #logOut: SessionOptions['logOut']

  constructor(options: SessionOptions) {
    this.server = new AppServer(options)
    this.memory = new LoginMemory(options.cluster)
    this.#logOut = options.logOut
  }

  /**
   * The user whose data the app may show, if there is one.
   *
   * @throws `ERR_NETWORK` if the server cannot be reached, and no user is remembered
   */
  async account(): Promise<Account | undefined> {
    const { memory, server } = this
    let account: Account | undefined
    try {
      account = await server.account(
        memory.read().login === 'active' ? answerMs.remembered : answerMs.needed
      )
    } catch (error) {
      const remembered = memory.read()
      if (remembered.login === 'active') return remembered
      throw error
    }
    const remembered = memory.read()
    if (remembered.login === 'signing out' && remembered.user === account?.user) {
      await this.logOut()
      return undefined
    }
    if (account !== undefined) memory.write({ login: 'active', ...account })
    else if (remembered.login === 'active') memory.write({ login: 'ended' })
    else if (remembered.login === 'signing out') memory.write({ login: 'signed out' })
    return account
  }

  /** The ticket of a peer of that account. Each answer of the server is news of the login. */
  async ticket(account: Account, peerId: string, signal: AbortSignal): Promise<string> {
    const ticket = await this.server.ticket(account.user, peerId, signal)
    if (ticket === undefined) {
      this.#ended(account.user)
      throw new StoreError('ERR_NOT_ADMITTED', 'the login has ended')
    }
    if (this.memory.read().login === 'ended') this.memory.write({ login: 'active', ...account })
    return ticket
  }

  /** Asks whether that user is still logged in. */
  async check(user: string): Promise<void> {
    if ((await this.server.account(answerMs.needed))?.user !== user) this.#ended(user)
  }

  /** The user's data has been deleted. */
  forgotten(user: string): void {
    if (this.memory.read().login === 'active' && !this.memory.isActive(user)) return
    this.memory.write(
      this.#logOut === undefined ? { login: 'signed out' } : { login: 'signing out', user }
    )
  }

  /** Only the server can end a login. Some libraries hide that they have not reached it. */
  async logOut(): Promise<void> {
    try {
      await this.#logOut?.()
    } catch (cause) {
      throw new StoreError('ERR_NETWORK', 'logOut has failed, and is tried again.', { cause })
    }
    await this.server.account(answerMs.needed)
    if (this.memory.read().login === 'signing out') this.memory.write({ login: 'signed out' })
  }

  #ended(user: string): void {
    if (this.memory.isActive(user)) this.memory.write({ login: 'ended' })
  }
}
