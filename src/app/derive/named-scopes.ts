/**
 * The set of *scopes* (lists of a collection) that a materialized view reads or writes. The options
 * `fromGroups` and `intoGroups` give a fixed array, or a list whose ids are the scope names, such
 * as the list of all teams. Such a list is mirrored in memory from its change feed.
 *
 * The list's entry for a scope, such as a team with its members, is an input of the app's function
 * that computes the view. So `onChange` is called not only when a team comes or goes, but also when
 * its entry changes, as when Ben joins it.
 */
import type { CollectionChanges } from '../../store/api/changes.ts'
import { ChangeFeed } from './change-feed.ts'
import type { Lifetime } from './lifetime.ts'
import { Unreadable } from './reads.ts'
import type { ScopeNames } from './types.ts'

export class NamedScopes {
  /**
   * The entry of each scope, by the scope's name. The scopes of a fixed array have `undefined`, and
   * an entry that cannot be decoded is an `Unreadable`.
   */
  readonly entries: Map<string, unknown> = new Map()
  readonly feed: ChangeFeed<unknown> | undefined
  readonly #lifetime: Lifetime
  readonly #onChange: (scope: string) => void
  readonly #changed = new Set<string>()

  /** `onChange` is called for each scope that has come, has gone, or may have another entry. */
  constructor(lifetime: Lifetime, scopes: ScopeNames, onChange: (scope: string) => void) {
    this.#lifetime = lifetime
    this.#onChange = onChange
    if ('changes' in scopes)
      this.feed = new ChangeFeed(lifetime, scopes, undefined, { handle: page => this.#apply(page) })
    else for (const scope of scopes) this.entries.set(scope, undefined)
  }

  /**
   * False until the list of scopes is loaded. Until then, a scope that is missing from `entries`
   * may well exist.
   */
  get isCurrent(): boolean {
    return this.feed?.isCurrent ?? true
  }

  #apply({ reset, changes, unreadable, isCurrent }: CollectionChanges<unknown>): void {
    if (reset) {
      for (const scope of this.entries.keys()) this.#changed.add(scope)
      this.entries.clear()
    }
    for (const { id, value } of changes) {
      this.#changed.add(id)
      if (value === undefined) this.entries.delete(id)
      else this.entries.set(id, value)
    }
    for (const { id, error } of unreadable) {
      this.#changed.add(id)
      this.entries.set(id, new Unreadable(error))
      this.#lifetime.report(error)
    }
    // The changes are reported only once the feed has caught up. After a reset, the list arrives in
    // several pages, and a scope of a later page would seem to be gone meanwhile.
    if (!isCurrent) return
    for (const scope of this.#changed) this.#onChange(scope)
    this.#changed.clear()
  }
}
