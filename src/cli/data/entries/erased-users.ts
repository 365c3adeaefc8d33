/**
 * Recognises the data of erased users, for `dynamesh undo` and `import`. An older backup or export
 * still has that data, and must not bring it back.
 *
 * `dynamesh erase` leaves a *lockout* for each user, which is a key whose value says what was
 * erased. The value's field `private` lists her private collections that were erased. The field
 * `entries` is true if her *own entries* were erased too, which are those in shared collections
 * whose ids name her as their author.
 *
 * A person can also be a single entry, such as a customer. `eraseEntry` leaves a *lock* for it,
 * which is named by a hash of its key (`app/erasure/entry-locks.ts`).
 */
import { nameOf, userOf } from '../../../files/reference.ts'
import { lockIdOf } from '../../../app/keys/lock-ids.ts'
import { reservedKeys } from '../../../app/keys/reserved-keys.ts'
import { authorOf } from '../../../app/model/ids.ts'
import {
  erasedKey,
  lockoutIn,
  erasedKeyOfHash,
  type Lockout
} from '../../../app/members/erasure-orders.ts'
import type { GetOptions } from '../../../store/api/requests.ts'
import { utf8 } from '../../../store/support/text.ts'
import { userOfKey } from '../../../store/support/user-name.ts'
import type { Access } from '../../access/access.ts'
import { partsOfList } from '../model/list-name.ts'
import { currentItems, currentKeys } from './current-items.ts'
import { valuesOf } from './entry-format.ts'
import { listAndIdOf } from './selection.ts'

const cachedLockoutsMax = 50_000

export class ErasedUsers {
  readonly #access: Access
  readonly #options: GetOptions
  /** The cached lockouts, by their keys. A user who is not erased has `undefined`. */
  readonly #lockouts = new Map<string, Lockout | undefined>()
  #locks: Promise<ReadonlyMap<string, number>> | undefined

  constructor(access: Access, options: GetOptions) {
    this.#access = access
    this.#options = options
  }

  /** True if this user was erased. */
  async has(user: string): Promise<boolean> {
    return (await this.#readLockouts([erasedKey(user)])).size > 0
  }

  /**
   * For each key, whether an erasure has covered it: it is in a private collection of an erased
   * user, or is her own entry.
   */
  async had(keys: readonly Uint8Array[]): Promise<readonly boolean[]> {
    const owners = keys.map(key => {
      const [list = '', id = ''] = listAndIdOf(key)
      const [collection, scope] = partsOfList(list.split('/', 1)[0] ?? '')
      const author = authorOf(id)
      // Two users may own a key: the one whose private scope it is in, and its author. These are
      // the keys of their lockouts.
      return {
        collection,
        ofScope: scope === undefined ? undefined : lockoutKeyOfScope(scope),
        ofAuthor: author === undefined ? undefined : erasedKey(author)
      }
    })
    const lockouts = await this.#readLockouts(
      owners.flatMap(({ ofScope, ofAuthor }) => [ofScope, ofAuthor])
    )
    return owners.map(
      ({ collection, ofScope, ofAuthor }) =>
        lockouts.get(ofScope)?.private.includes(collection) === true ||
        lockouts.get(ofAuthor)?.entries === true
    )
  }

  /** For each key, the time of its last `eraseEntry`, or `undefined` if it has had none. */
  async entriesErasedAtMs(keys: readonly Uint8Array[]): Promise<readonly (number | undefined)[]> {
    const locks = await (this.#locks ??= this.#readLocks())
    return keys.map(key => (locks.size === 0 ? undefined : locks.get(lockIdOf(key))))
  }

  /** For each key, whether it was erased, with its user or by itself. */
  async covers(keys: readonly Uint8Array[]): Promise<readonly boolean[]> {
    const erasedAtMs = await this.entriesErasedAtMs(keys)
    return (await this.had(keys)).map((had, index) => had || erasedAtMs[index] !== undefined)
  }

  /**
   * True if an erasure has covered the file. `dynamesh erase` erases a user's files only with the
   * flag `--entries`. Without that flag her entries stay, and so do the files that they refer to.
   */
  async hadFile(path: string): Promise<boolean> {
    const user = nameOf(userOf(path))
    const key = user === undefined ? undefined : erasedKey(user)
    return (await this.#readLockouts([key])).get(key)?.entries === true
  }

  /** Reads all locks, as each server does, which spares an import a further read for each row. */
  async #readLocks(): Promise<ReadonlyMap<string, number>> {
    const times = new Map<string, number>()
    const locks = currentItems(this.#access, reservedKeys.erasedEntries, this.#options)
    for await (const { key, siblings } of locks)
      if (valuesOf(siblings).length > 0)
        times.set(listAndIdOf(key)[1] ?? '', Math.max(...siblings.map(each => each.wallTimeMs)))
    return times
  }

  async #readLockouts(
    keys: readonly (string | undefined)[]
  ): Promise<ReadonlyMap<string | undefined, Lockout>> {
    if (this.#lockouts.size > cachedLockoutsMax) this.#lockouts.clear()
    const found = new Map<string, Lockout>()
    const uncached: string[] = []
    const remember = (key: string, lockout: Lockout | undefined): void => {
      this.#lockouts.set(key, lockout)
      if (lockout !== undefined) found.set(key, lockout)
    }
    for (const key of new Set(keys.filter(candidate => candidate !== undefined)))
      if (this.#lockouts.has(key)) remember(key, this.#lockouts.get(key))
      else uncached.push(key)
    let index = 0
    for await (const { siblings } of currentKeys(this.#access, uncached.map(utf8), this.#options))
      remember(uncached[index++] as string, lockoutIn(valuesOf(siblings)))
    return found
  }
}

/**
 * Returns the key of the lockout of the user whose private scope this is. `userGroup` names such a
 * scope by her encoded name. For a long name, it uses `=` and the hash of the name instead.
 */
function lockoutKeyOfScope(scope: string): string | undefined {
  if (/^=[\da-z]{19}$/.test(scope)) return erasedKeyOfHash(scope.slice(1))
  const user = userOfKey(scope)
  return user === undefined ? undefined : erasedKey(user)
}
