/**
 * Names the scopes of `peer.sync()`, which tells an app whether its writes are saved. In this file,
 * a *scope* is what the app asks about: one key, one list, or the whole peer. It is not the scope
 * of `collection.in(name)`.
 *
 * A write counts in every scope that contains it. While Ada's write of `['tasks', 'milk']` is being
 * saved, that key, the list `tasks` and the whole peer are all `'saving'`.
 *
 * The tab that runs the peer computes the states (`sync-state.ts`), and sends them to the other
 * tabs (`peer/tabs/followed-sync.ts`). Both sides identify a scope by the strings made here: `*`
 * for the whole peer, `*` and the list's prefix for a list, and `=` and the key for a key.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { documentNamed } from '../../../dynamo/core/document-log.ts'
import { listNameOf, listPrefix, prefixName } from '../../../dynamo/core/ring/two-part-key.ts'
import type { SyncState } from '../../api/sync.ts'
import type { CheckedScope } from '../../engine/input/call-input.ts'

export const wholePeer = '*'

/**
 * A message with the scopes whose state has changed. Most scopes have the same state, which is sent
 * once, as `rest`. The first update names every scope whose state differs from it.
 */
export interface SyncUpdate {
  /** The state of every scope that has none of its own. */
  readonly rest: SyncState
  /** Pairs of a scope's name and its new state. `undefined` means that it has `rest` again. */
  readonly states: readonly (readonly [name: string, state: SyncState | undefined])[]
}

/** The name of a scope, followed by those of all scopes in which its writes count too. */
export function scopesOf({ key, list }: CheckedScope): readonly [own: string, ...others: string[]] {
  if (key === undefined)
    return list === undefined ? [wholePeer] : [`*${toMapKey(listPrefix(list))}`, wholePeer]
  const name = toMapKey(key)
  return [`=${name}`, ...sharedScopesOf(name), wholePeer]
}

/** The scopes in which any of these keys counts, each once. The keys' own scopes come first. */
export function scopesOfKeys(keys: readonly Uint8Array[]): readonly string[] {
  const names = keys.map(toMapKey)
  const scopes = new Set(names.map(name => `=${name}`))
  for (const name of names) for (const scope of sharedScopesOf(name)) scopes.add(scope)
  return [...scopes, wholePeer]
}

/**
 * Returns the scopes that contain a key, apart from the key's own and the whole peer. Usually that
 * is just the key's list. `name` is the key by `toMapKey`.
 *
 * A Yjs document stores each edit as an item of a hidden list, but the app asks about the
 * document's key. So such an edit also counts in the scope of the document's key, and in the scopes
 * that contain that key.
 */
export function sharedScopesOf(name: string): readonly string[] {
  const list = listNameOf(name)
  if (list === undefined) return []
  const listScope = `*${prefixName(list)}`
  const document = documentNamed(name)
  return document === undefined
    ? [listScope]
    : [listScope, `=${document}`, ...sharedScopesOf(document)]
}

/**
 * Returns the name of a pseudo-scope that is `'saving'` while the scope `name` is being cleared.
 *
 * While Ada clears the list `tasks`, each of its keys must show `'saving'` too, but marking them
 * one by one would take a name for each key. So only this one name is marked. A tab that is asked
 * for a key's state also looks up `clearOf` for each scope that encloses the key.
 */
export function clearOf(name: string): string {
  return `!${name}`
}

/** The names that are `'saving'` during a clear. */
export function scopesOfClear(lists: readonly Uint8Array[]): readonly string[] {
  return lists.map(list => scopesOf({ list })).flatMap(names => [...names, clearOf(names[0])])
}
