/**
 * Reads the scopes of a collection from the names of its stored lists. A *scope* is an argument of
 * `collection.in(scope)`, such as a team's id, and each has a list of its own.
 */
import { isAddressList } from '../../dynamo/core/forwarding-address.ts'
import { isLogName } from '../../dynamo/core/document-log.ts'
import type { Peer } from '../../store/api/peer.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import type { NamesUnder } from '../members/erasing.ts'

export interface Lister {
  readonly peer: Peer
  readonly namesUnder: NamesUnder
}

/** `in` adds a colon and the scope to a list's name, with a backslash before each `:` and `\`. */
const scopeInName = /:((?:[^:\\]|\\[:\\])*)/g
/** Matches the rest of a list's name if it is exactly one scope, as a user's private list has. */
export const oneUserScope: RegExp = /^:[^:/\\]+$/

/** The arguments of the calls of `in` that lead from a collection to this list. */
export function scopesOf(list: string): readonly string[] {
  return Array.from(list.matchAll(scopeInName), ([, scope = '']) =>
    scope.replaceAll(/\\(.)/g, '$1')
  )
}

/**
 * Yields the scopes of each stored list of a collection, such as `['home']` for `tasks:home`. The
 * pattern `rest` selects the lists. It is tested against what follows the collection's name, which
 * here is `:home`.
 */
export async function* storedScopes(
  { peer, namesUnder }: Lister,
  collection: string,
  rest: RegExp,
  signal: AbortSignal
): AsyncGenerator<readonly string[]> {
  for await (const list of namesUnder(peer, 'lists', utf8(collection), signal, rest)) {
    const name = textOf(list) ?? ''
    // The list of edits of an entry's shared text is named like a subscope, but is none. Nor is the
    // list of *forwarding addresses*, which say where moved entries have gone.
    if (!isLogName(name) && !isAddressList(name)) yield scopesOf(name)
  }
}
