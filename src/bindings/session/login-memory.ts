/**
 * What the browser remembers of the login, for all tabs. It lets the app open offline, and keeps it
 * shut once the login is known to have ended.
 */
import { live, type Live } from '../../support/live.ts'
import { clusterIn, fieldsOf, type Account } from './app-server.ts'
import { dropPrivatePagesKeptForBack } from './back-forward-cache.ts'
import { noteSigningOut } from './signing-out-cookie.ts'

export type Remembered =
  | ({ readonly login: 'active' } & Account)
  | { readonly login: 'signing out'; readonly user: string }
  | { readonly login: 'ended' | 'signed out' }

/**
 * What the browser's storage has refused, by key, as it does when it is full or blocked. The page's
 * next session must know of a sign-out too.
 */
const unstored = new Map<string, string | undefined>()

export class LoginMemory {
  /** Tells of changes by this object, and by other tabs. */
  readonly changes: Live<unknown>
  readonly #cluster: string
  readonly #key: string
  #tell: ((change: unknown) => void) | undefined

  /** `cluster` is empty for a page that leaves the name to its server. */
  constructor(cluster: string) {
    this.#cluster = cluster
    this.#key = `dynamesh-session:${cluster}`
    this.changes = live<unknown>(undefined, (set, signal) => {
      this.#tell = set
      // The key is `null` when the whole storage was cleared.
      const onStorage = (event: StorageEvent): void =>
        (event.key ?? this.#key) === this.#key ? set(event) : undefined
      addEventListener('storage', onStorage, { signal })
    })
  }

  read(): Remembered {
    const fields = this.#fields()
    const { login, user, authority } = fields
    if (typeof user !== 'string') return { login: login === 'ended' ? login : 'signed out' }
    if (login === 'signing out') return { login, user }
    return login === 'active' && typeof authority === 'string'
      ? { login, user, authority, ...clusterIn(fields) }
      : { login: 'signed out' }
  }

  /** What `startServer` has told. It outlasts a login, as the data on this device does. */
  known(): Partial<Account> {
    const fields = this.#fields()
    const { authority } = fields
    return { ...clusterIn(fields), ...(typeof authority === 'string' && { authority }) }
  }

  isActive(user: string): boolean {
    const remembered = this.read()
    return remembered.login === 'active' && remembered.user === user
  }

  write(remembered: Remembered): void {
    const { login } = remembered
    const known = this.known()
    const { cluster } = login === 'active' ? remembered : known
    const text = JSON.stringify({
      ...(login === 'ended' && cluster ? known : { cluster }),
      ...remembered
    })
    unstored.set(
      this.#key,
      this.#store(login === 'signed out' ? undefined : text) ? undefined : text
    )
    noteSigningOut(
      this.#cluster || (cluster ?? ''),
      login === 'signing out' ? remembered.user : undefined
    )
    if (login !== 'active') dropPrivatePagesKeptForBack()
    this.#tell?.(remembered)
  }

  #fields(): Record<string, unknown> {
    return fieldsOf(unstored.get(this.#key) ?? this.#text() ?? '')
  }

  #store(text: string | undefined): boolean {
    try {
      if (text === undefined) localStorage.removeItem(this.#key)
      else localStorage.setItem(this.#key, text)
      return true
    } catch {
      // A full storage must not go on naming the last user.
      if (this.#text() !== null) localStorage.removeItem(this.#key)
      return false
    }
  }

  #text(): string | null {
    try {
      return localStorage.getItem(this.#key)
    } catch {
      return null
    }
  }
}
