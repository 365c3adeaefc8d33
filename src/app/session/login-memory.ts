/**
 * Caches the login state in `localStorage`, for all tabs. So the app can open offline while the
 * login is active, and does not open once the login is known to have ended. `LoginState` in
 * `types.ts` explains the states.
 *
 * One origin may have several apps whose clusters have the same name, and they must not share a
 * login. Say that Ada logs in at `/shop/` first, and then at `/club/`. The shop gets the *plain
 * key*, `dynamesh-session:CLUSTER`, and lists its URLs in the value. The club finds that key taken,
 * and gets a *URL key*, which ends in its own URL.
 *
 * A value that an earlier release has stored lists no URLs, so any app may take it over.
 */
import { live, type Live } from '../../store/support/live.ts'
import { serverIn, fieldsOf, type Account } from './app-server.ts'
import { dropPrivatePagesKeptForBack } from './back-forward-cache.ts'
import { readItem, writeItem } from './local-items.ts'
import { appUrlOf, forgetLoneApp } from './app-namespaces.ts'
import { markSigningOut } from './signing-out-cookie.ts'
import type { PageOptions } from './types.ts'

export type Remembered =
  | ({ readonly login: 'active' } & Account)
  | { readonly login: 'signing out'; readonly user: string }
  | { readonly login: 'ended' | 'signed out' }

const urlsMax = 64

export class LoginMemory {
  /** Notifies of changes by this object, and by other tabs. */
  readonly changes: Live<unknown>
  readonly url: string
  /** The cluster's name. It is empty for a page that leaves the name to its server. */
  readonly #cluster: string
  readonly #plainKey: string
  readonly #urlKey: string
  #notify: ((change: unknown) => void) | undefined

  constructor({ cluster = '', url }: Pick<PageOptions, 'cluster' | 'url'>) {
    this.url = appUrlOf(url)
    this.#cluster = cluster
    this.#plainKey = `dynamesh-session:${cluster}`
    this.#urlKey = `${this.#plainKey}@${this.url}`
    this.changes = live<unknown>(undefined, (set, signal) => {
      this.#notify = set
      // The key is `null` when the whole storage was cleared.
      const onStorage = (event: StorageEvent): void =>
        event.key === null || event.key === this.#key() ? set(event) : undefined
      addEventListener('storage', onStorage, { signal })
    })
  }

  read(): Remembered {
    const fields = this.#fields()
    const { login, user, authority } = fields
    if (typeof user !== 'string') return { login: login === 'ended' ? login : 'signed out' }
    if (login === 'signing out') return { login, user }
    return login === 'active' && typeof authority === 'string'
      ? { login, user, authority, ...serverIn(fields) }
      : { login: 'signed out' }
  }

  /**
   * Returns what the app's server (`startServer`) has reported of itself: its cluster's name and
   * its public key. These outlast a login that has ended, as the data on this device does.
   */
  known(): Partial<Account> {
    const fields = this.#fields()
    const { authority } = fields
    return { ...serverIn(fields), ...(typeof authority === 'string' && { authority }) }
  }

  isActive(user: string): boolean {
    const remembered = this.read()
    return remembered.login === 'active' && remembered.user === user
  }

  write(remembered: Remembered): void {
    const { login } = remembered
    const { url } = this
    const server = this.known()
    const account = login === 'active' ? remembered : undefined
    const { cluster } = account ?? server
    const key = this.#key(account)
    const otherUrls = urlsIn(fieldsOf(readItem(key) ?? '')).filter(other => other !== url)
    // A login that has ended, unlike a sign-out, leaves the user's data on the device. So what is
    // known of the server, such as its public key, is stored again with it.
    const serverFields = login === 'ended' && cluster ? server : { cluster }
    const urls = [...otherUrls.slice(1 - urlsMax), url].sort()
    const text = JSON.stringify({ ...serverFields, ...remembered, urls })
    // A sign-out deletes the item under the plain key, but leaves an empty item under a URL key.
    // Without that item, `#key` could choose the plain key for this app the next time.
    const signedOutText = key === this.#urlKey ? '{}' : undefined
    writeItem(key, login === 'signed out' ? signedOutText : text)

    // Three other things follow the new state: the cookie that tells the server of an unfinished
    // sign-out, the list of this origin's apps, and the private pages in the back/forward cache.
    const name = this.#cluster || (cluster ?? '')
    markSigningOut(url, name, login === 'signing out' ? remembered.user : undefined)
    if (login === 'signed out') forgetLoneApp(url, name)
    if (login !== 'active') dropPrivatePagesKeptForBack()
    this.#notify?.(remembered)
  }

  /** Chooses this app's key in `localStorage`. `reported` is what the server has just said. */
  #key(reported?: Account): string {
    const hasUrlKey = readItem(this.#urlKey) !== undefined
    return !hasUrlKey && this.#ownsPlainKey(reported) ? this.#plainKey : this.#urlKey
  }

  #ownsPlainKey(reported: Account | undefined): boolean {
    const plain = fieldsOf(readItem(this.#plainKey) ?? '')
    const urls = urlsIn(plain)
    // The clusters count as the same if either the stored value or the server has not named one.
    const { cluster = reported?.cluster, authority } = plain
    const isOfCluster = cluster === (reported?.cluster ?? cluster)
    // Without URLs, the key is unused or has a value of an earlier release.
    if (urls.length === 0) return isOfCluster
    // One app may answer at several URLs, or move to another. Its authority (its public key)
    // identifies it.
    const isSameApp = reported !== undefined && isOfCluster && authority === reported.authority
    return urls.includes(this.url) || isSameApp
  }

  #fields(): Record<string, unknown> {
    return fieldsOf(readItem(this.#key()) ?? '')
  }
}

const urlsIn = ({ urls }: Record<string, unknown>): readonly string[] =>
  Array.isArray(urls) ? (urls as string[]) : []
